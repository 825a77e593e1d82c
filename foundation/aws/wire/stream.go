package wire

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/wire/eventstream"
)

// EventWriter writes the events of an answer that is a stream. It is for one goroutine. After an error
// of it the stream is over.
type EventWriter struct {
	service *Service
	op      *models.Operation
	events  *models.Shape
	w       http.ResponseWriter
	buf     []byte
}

// StreamMember returns the name of the output's member that is a stream of events, "" where the
// operation has none.
func StreamMember(op *models.Operation) string {
	if op.Output == nil {
		return ""
	}
	for name, m := range op.Output.Shape.Members {
		if m.Shape.EventStream {
			return name
		}
	}
	return ""
}

// EncodeStream begins the answer of an operation whose output is a stream of events: it writes the
// status, and the headers that the output has. out is as for Encode, without the stream's member.
// Nothing is written when it returns an error, save one of the connection.
func (s *Service) EncodeStream(w http.ResponseWriter, op string, out any, requestID string) (*EventWriter, error) {
	o := s.model.Operations[op]
	if o == nil || StreamMember(o) == "" {
		return nil, fmt.Errorf("wire: stream: the model has no operation %q that returns a stream", op)
	}
	member := StreamMember(o)
	h := http.Header{}
	status, err := encodeREST(s, o, structure(out), h)
	if err != nil {
		return nil, fmt.Errorf("wire: stream %s: %w", op, err)
	}
	first := jsonBuffer{new(bytes.Buffer), s}
	initial := s.model.Metadata.Protocol == "json" // whose members beside the stream have no other place
	if initial {
		if err := first.structure(o.Output.Shape, structure(out)); err != nil {
			return nil, fmt.Errorf("wire: stream %s: %w", op, err)
		}
	}
	for k, v := range h {
		w.Header()[k] = v
	}
	w.Header().Set("Content-Type", "application/vnd.amazon.eventstream")
	w.Header().Set("X-Amzn-Requestid", requestID)
	w.WriteHeader(status)
	e := &EventWriter{service: s, op: o, events: o.Output.Shape.Members[member].Shape, w: w}
	if initial {
		return e, e.send(message("event", "initial-response", "application/json"), first.Bytes())
	}
	return e, e.flush()
}

// message makes the headers that say what an event is.
func message(kind, name, contentType string) []eventstream.Header {
	headers := []eventstream.Header{{Name: ":message-type", Value: kind}, {Name: ":" + kind + "-type", Value: name}}
	if contentType != "" {
		headers = append(headers, eventstream.Header{Name: ":content-type", Value: contentType})
	}
	return headers
}

// Send writes one event: name is the stream's member, v a pointer to its type or a map[string]any. The
// client has it when Send returns.
func (e *EventWriter) Send(name string, v any) error {
	m := e.events.Members[name]
	if m == nil || m.Shape.Exception {
		return fmt.Errorf("wire: stream %s: %s has no event %q", e.op.Name, e.events.Name, name)
	}
	headers, payload, err := e.event(name, m.Shape, structure(v))
	if err != nil {
		return fmt.Errorf("wire: event %s: %w", name, err)
	}
	return e.send(headers, payload)
}

// event writes an event's headers and its body: the member that is marked as the payload, or else all members that are
// not headers.
func (e *EventWriter) event(name string, sh *models.Shape, v reflect.Value) ([]eventstream.Header, []byte, error) {
	members, err := e.service.layout(sh, v.Type())
	if err != nil {
		return nil, nil, err
	}
	var headers []eventstream.Header
	var payload *member
	for i := range members {
		m := &members[i]
		if m.EventPayload {
			payload = m
		}
		if given := m.of(v); m.EventHeader && given.IsValid() {
			text, err := formatScalar(m.Shape, "", given)
			if err != nil {
				return nil, nil, fmt.Errorf("%s: %w", m.name, err)
			}
			value := parseScalar(m.Shape, "", text)
			if n, ok := value.(int64); ok && m.Shape.Type == "integer" {
				value = int32(n)
			}
			headers = append(headers, eventstream.Header{Name: m.name, Value: value})
		}
	}
	b := jsonBuffer{new(bytes.Buffer), e.service}
	if payload == nil {
		err = b.structure(sh, v)
		return append(message("event", name, "application/json"), headers...), b.Bytes(), err
	}
	a := answer{header: http.Header{}}
	document, err := a.payload(e.service, sh, payload.name, v)
	if err == nil && document.IsValid() {
		err = b.value(payload.Ref, document)
		a.contentType("application/json")
		a.body = b.Bytes()
	}
	media, _, _ := strings.Cut(a.header.Get("Content-Type"), ";")
	return append(message("event", name, media), headers...), a.body, err
}

// Fail ends the stream with an error: the status is sent already, so the client learns of it from a
// message. It is an exception of the stream's where the model has one for the code.
func (e *EventWriter) Fail(failed *aws.Error) error {
	f := e.service.failure(e.op.Name, failed)
	for _, name := range e.events.MemberNames {
		sh := e.events.Members[name].Shape
		if !sh.Exception || sh.ErrorCode() != f.code {
			continue
		}
		tree := map[string]any{}
		for k, v := range f.detail {
			tree[k] = v
		}
		for _, spelling := range []string{"message", "Message"} {
			if sh.Members[spelling] != nil {
				tree[spelling] = f.message
			}
		}
		b := jsonBuffer{new(bytes.Buffer), e.service}
		if err := b.structure(sh, reflect.ValueOf(tree)); err != nil {
			return fmt.Errorf("wire: exception %s: %w", name, err)
		}
		return e.send(message("exception", name, "application/json"), b.Bytes())
	}
	return e.send([]eventstream.Header{
		{Name: ":message-type", Value: "error"}, {Name: ":error-code", Value: f.code}, {Name: ":error-message", Value: clip(f.message)},
	}, nil)
}

func (e *EventWriter) send(headers []eventstream.Header, payload []byte) error {
	var err error
	if e.buf, err = eventstream.Append(e.buf[:0], eventstream.Message{Headers: headers, Payload: payload}); err != nil {
		return fmt.Errorf("wire: stream %s: %w", e.op.Name, err)
	}
	if _, err := e.w.Write(e.buf); err != nil {
		return fmt.Errorf("wire: stream %s: %w", e.op.Name, err)
	}
	return e.flush()
}

func (e *EventWriter) flush() error {
	err := http.NewResponseController(e.w).Flush()
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("wire: stream %s: %w", e.op.Name, err)
	}
	return nil
}
