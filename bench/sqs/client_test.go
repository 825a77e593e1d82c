package sqs

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// sqsClient speaks SQS's JSON protocol on one connection. It does as little as it can, because it shares the machine
// with the server. Like AWS's SDKs, it keeps the derived key and signs each request.
type sqsClient struct {
	addr, accessKey, secret, queueURL string

	conn      net.Conn
	responses *bufio.Reader
	scope     string
	key       []byte
}

// sqsResponse has the members of all responses that the benchmark reads.
type sqsResponse struct {
	QueueURL string
	Messages []struct{ ReceiptHandle string }
	Failed   []any
}

type object = map[string]any

func (c *sqsClient) call(action string, input object) (*sqsResponse, error) {
	if c.conn == nil {
		conn, err := net.Dial("tcp", c.addr)
		if err != nil {
			return nil, err
		}
		c.conn = conn
		c.responses = bufio.NewReader(conn)
	}
	body, err := json.Marshal(input)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(c.conn, c.request(action, string(body))); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.Close {
		c.close()
	}
	var out sqsResponse
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &out)
	}
	if err != nil || response.StatusCode != http.StatusOK || len(out.Failed) > 0 {
		return nil, fmt.Errorf("%s: %s: %s: %v", action, response.Status, text, err)
	}
	return &out, nil
}

func (c *sqsClient) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// request returns a signed request as text.
func (c *sqsClient) request(action, body string) string {
	const signed = "content-type;host;x-amz-date;x-amz-target"
	stamp := time.Now().UTC().Format("20060102T150405Z")
	if scope := stamp[:8] + "/us-east-1/sqs/aws4_request"; scope != c.scope {
		c.scope = scope
		c.key = []byte("AWS4" + c.secret)
		for part := range strings.SplitSeq(scope, "/") {
			c.key = hmacOf(c.key, part)
		}
	}
	headers := []string{
		"content-type:application/x-amz-json-1.0",
		"host:" + c.addr,
		"x-amz-date:" + stamp,
		"x-amz-target:AmazonSQS." + action,
	}
	canonical := "POST\n/\n\n" + strings.Join(headers, "\n") + "\n\n" + signed + "\n" + hashOf(body)
	signature := hmacOf(c.key, "AWS4-HMAC-SHA256\n"+stamp+"\n"+c.scope+"\n"+hashOf(canonical))
	return "POST / HTTP/1.1\r\n" + strings.Join(headers, "\r\n") +
		"\r\ncontent-length:" + strconv.Itoa(len(body)) +
		"\r\nauthorization:AWS4-HMAC-SHA256 Credential=" + c.accessKey + "/" + c.scope +
		", SignedHeaders=" + signed + ", Signature=" + hex.EncodeToString(signature) + "\r\n\r\n" + body
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func hmacOf(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func (c *sqsClient) send(batch int) error {
	if batch == 1 {
		_, err := c.call("SendMessage", object{"QueueUrl": c.queueURL, "MessageBody": messageBody})
		return err
	}
	var entries []object
	for n := range batch {
		entries = append(entries, object{"Id": strconv.Itoa(n), "MessageBody": messageBody})
	}
	_, err := c.call("SendMessageBatch", object{"QueueUrl": c.queueURL, "Entries": entries})
	return err
}

func (c *sqsClient) receive(batch int, wait time.Duration) (n int, remove func() error, err error) {
	out, err := c.call("ReceiveMessage",
		object{"QueueUrl": c.queueURL, "MaxNumberOfMessages": batch, "WaitTimeSeconds": int(wait.Seconds())})
	if err != nil {
		return 0, nil, err
	}
	return len(out.Messages), func() error {
		if batch == 1 {
			_, err := c.call("DeleteMessage",
				object{"QueueUrl": c.queueURL, "ReceiptHandle": out.Messages[0].ReceiptHandle})
			return err
		}
		var entries []object
		for n, m := range out.Messages {
			entries = append(entries, object{"Id": strconv.Itoa(n), "ReceiptHandle": m.ReceiptHandle})
		}
		_, err := c.call("DeleteMessageBatch", object{"QueueUrl": c.queueURL, "Entries": entries})
		return err
	}, nil
}
