package sns

import (
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/mail"
	"net/textproto"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

type submission struct {
	recipients []string
	data       string
}

// mailServer accepts every e-mail.
type mailServer struct {
	addr     string
	received chan submission
}

func startMailServer(t *testing.T) *mailServer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	server := &mailServer{addr: listener.Addr().String(), received: make(chan submission, 100)}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go server.serve(textproto.NewConn(conn))
		}
	}()
	return server
}

func (m *mailServer) serve(conn *textproto.Conn) {
	defer conn.Close()
	var recipients []string
	for reply := "220 ready"; conn.PrintfLine("%s", reply) == nil; {
		line, err := conn.ReadLine()
		if err != nil {
			return
		}
		reply = "250 ok"
		switch verb, argument, _ := strings.Cut(line, " "); verb {
		case "RCPT":
			recipients = append(recipients, argument)
		case "QUIT":
			reply = "221 bye"
		case "DATA":
			if conn.PrintfLine("354 continue") != nil {
				return
			}
			data, err := conn.ReadDotBytes()
			if err != nil {
				return
			}
			m.received <- submission{recipients: recipients, data: string(data)}
		}
	}
}

// read waits for the next e-mail, which must go to one address only.
func (m *mailServer) read(t *testing.T, to string) (mail.Header, string) {
	t.Helper()
	got := next(t, m.received)
	require.Equal(t, []string{"TO:<" + to + ">"}, got.recipients)
	message, err := mail.ReadMessage(strings.NewReader(got.data))
	require.NoError(t, err)
	body, err := io.ReadAll(quotedprintable.NewReader(message.Body))
	require.NoError(t, err)
	return message.Header, string(body)
}

func email(t *testing.T, node *cloud.Node, server *mailServer) {
	const address = "ops@example.test"
	link := regexp.MustCompile(`http://\S+`)
	a := clients(t, node)
	topic := a.topic("alarms", attributes{"DisplayName": `Ops "A", <b@example.test>`})
	for _, bad := range []string{
		address + "\r\nBcc: b@example.test", address + ",b@example.test", "Ops <" + address + ">",
	} {
		a.trySubscribe(topic, "email", bad, nil).fails(t, "Email address")
	}
	a.setTopic(topic, "DisplayName", "x\r\nBcc: b@example.test").fails(t, "control characters")
	a.subscribe(topic, "email", address, nil)
	_, body := server.read(t, address)
	open(t, link.FindString(body), http.StatusOK)

	in := &sns.PublishInput{TopicArn: topic, Subject: new("x\r\nBcc: b@example.test"), Message: new("voll\n.\nQUIT\nü")}
	call(a.Publish(in)).fails(t, "Subject")
	subject := strings.Repeat("€", 100)
	call(a.Publish(in.SetSubject(subject))).ok(t)
	header, body := server.read(t, address)
	assert.Equal(t, subject, call(new(mime.WordDecoder).DecodeHeader(header.Get("Subject"))).ok(t))
	assert.Equal(t, []*mail.Address{{Name: `Ops "A", <b@example.test>`, Address: "cloud@example.test"}},
		call(header.AddressList("From")).ok(t))
	assert.True(t, strings.HasPrefix(body, *in.Message), body)
	open(t, link.FindString(body), http.StatusOK)
	header, _ = server.read(t, address)
	assert.Contains(t, header.Get("Subject"), "unsubscribed")

	a.subscribe(topic, "email-json", address, nil)
	_, body = server.read(t, address)
	open(t, parse(t, body).SubscribeURL, http.StatusOK)
	a.publish(topic, "as JSON").ok(t)
	_, body = server.read(t, address)
	assert.Equal(t, "as JSON", parse(t, body).Message)
	assert.True(t, verifies(t, parse(t, body)))
}
