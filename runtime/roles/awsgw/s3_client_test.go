package awsgw

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/credentials"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

const s3KeyID, s3Secret, s3Account = "AKIAS3RIG", "secret", "000000000001"

// lookupS3Key knows the one access key of an s3Rig.
func lookupS3Key(_ context.Context, id, _ string) (*sigv4.Credentials, error) {
	if id != s3KeyID {
		return nil, sigv4.ErrUnknownKey
	}
	who := sigv4.Identity{Account: s3Account, Principal: "arn:aws:iam::" + s3Account + ":user/tester"}
	return &sigv4.Credentials{AccessKeyID: id, Secret: s3Secret, Identity: who}, nil
}

// s3Client sends signed requests to a bucket of its own and returns the raw responses.
type s3Client struct {
	t      *testing.T
	addr   string
	bucket string
	signer *v4.Signer
}

// client creates a bucket and returns its client.
func (r *s3Rig) client(t *testing.T, bucket string) *s3Client {
	signer := v4.NewSigner(credentials.NewStaticCredentials(s3KeyID, s3Secret, ""))
	signer.DisableURIPathEscaping = true
	c := &s3Client{t: t, addr: r.addr, bucket: bucket, signer: signer}
	c.do("PUT /", "").is(200)
	return c
}

// request builds a request from "METHOD TARGET". The target is relative to the bucket, or to the root after "//".
func (c *s3Client) request(line, body string, headers ...string) *http.Request {
	method, target, _ := strings.Cut(line, " ")
	url := "http://" + c.addr + "/" + c.bucket + target
	if rest, ok := strings.CutPrefix(target, "//"); ok {
		url = "http://" + c.addr + "/" + rest
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader(body))
	require.NoError(c.t, err)
	addHeaders(r, headers)
	return r
}

func addHeaders(r *http.Request, headers []string) {
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
}

// do sends a request that is signed in its header.
func (c *s3Client) do(line, body string, headers ...string) s3Response {
	r := c.request(line, body, headers...)
	original := r.Body
	_, err := c.signer.Sign(r, strings.NewReader(body), "s3", "us-east-1", time.Now())
	require.NoError(c.t, err)
	r.Body = original
	return c.send(r)
}

// presign returns a request whose URL was signed at some time, for a minute. The headers are not signed.
func (c *s3Client) presign(at time.Time, line, body string, headers ...string) *http.Request {
	r := c.request(line, body)
	_, err := c.signer.Presign(r, nil, "s3", "us-east-1", time.Minute, at)
	require.NoError(c.t, err)
	addHeaders(r, headers)
	return r
}

func (c *s3Client) presigned(line, body string, headers ...string) s3Response {
	return c.send(c.presign(time.Now(), line, body, headers...))
}

// form posts an anonymous form of names and values. disposition follows the name of the file's field.
func (c *s3Client) form(disposition string, fields ...string) s3Response {
	const field = "--b\r\nContent-Disposition: form-data; name=%s\r\n\r\n%s\r\n"
	var body strings.Builder
	for i := 0; i < len(fields); i += 2 {
		fmt.Fprintf(&body, field, fields[i], fields[i+1])
	}
	fmt.Fprintf(&body, field+"--b--\r\n", "file"+disposition, "123456789")
	return c.send(c.request("POST /", body.String(), "Content-Type: multipart/form-data; boundary=b"))
}

func (c *s3Client) send(r *http.Request) s3Response {
	r.Close = true
	response, err := http.DefaultTransport.RoundTrip(r)
	require.NoError(c.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(c.t, err)
	var text strings.Builder
	require.NoError(c.t, response.Header.Write(&text))
	return s3Response{t: c.t, status: response.StatusCode, header: response.Header, text: text.String() + string(body)}
}

// s3Response has the headers and the body of a response as one text.
type s3Response struct {
	t      *testing.T
	status int
	header http.Header
	text   string
}

// is checks the status, and that the response contains some texts.
func (r s3Response) is(status int, texts ...string) s3Response {
	r.t.Helper()
	assert.Equal(r.t, status, r.status, r.text)
	for _, text := range texts {
		assert.Contains(r.t, r.text, text)
	}
	return r
}

// fails checks the status and the code of an error, and its elements, each given as NAME=VALUE or as NAME.
func (r s3Response) fails(status int, code string, elements ...string) s3Response {
	r.t.Helper()
	r.is(status, "<Code>"+code+"</Code>")
	for _, element := range elements {
		name, value, exact := strings.Cut(element, "=")
		if exact {
			assert.Equal(r.t, value, r.element(name))
		} else {
			assert.NotEmpty(r.t, r.element(name))
		}
	}
	return r
}

func (r s3Response) lacks(texts ...string) s3Response {
	r.t.Helper()
	for _, text := range texts {
		assert.NotContains(r.t, r.text, text)
	}
	return r
}

// element returns the text of the first XML element with a name.
func (r s3Response) element(name string) string {
	r.t.Helper()
	match := regexp.MustCompile("<" + name + ">([^<]*)<").FindStringSubmatch(r.text)
	require.NotNil(r.t, match, "no <%s> in %s", name, r.text)
	return match[1]
}

// s3Upload is a multipart upload of the key "k".
type s3Upload struct {
	*s3Client
	id    string
	etags []string
}

// upload starts an upload and sends "123456789" as its first part, with a CRC32 as boto3 does.
func (c *s3Client) upload(headers ...string) *s3Upload {
	u := &s3Upload{s3Client: c, id: c.do("POST /k?uploads", "", headers...).is(200).element("UploadId")}
	u.addPart()
	return u
}

func (u *s3Upload) addPart() {
	const checksum = "X-Amz-Checksum-Crc32: " + checkCRC32
	line := fmt.Sprintf("PUT /k?uploadId=%s&partNumber=%d", u.id, len(u.etags)+1)
	u.etags = append(u.etags, u.do(line, "123456789", checksum).is(200, checksum).header.Get("ETag"))
}

// complete lists all parts, each with some more XML.
func (u *s3Upload) complete(more string, headers ...string) s3Response {
	var parts strings.Builder
	for i, etag := range u.etags {
		fmt.Fprintf(&parts, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag>%s</Part>", i+1, etag, more)
	}
	body := "<CompleteMultipartUpload>" + parts.String() + "</CompleteMultipartUpload>"
	return u.do("POST /k?uploadId="+u.id, body, headers...)
}
