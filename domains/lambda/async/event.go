package async

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// invoked names a function as its caller did.
type invoked struct {
	Account   string `json:"account"`
	Function  string `json:"function"`
	Qualifier string `json:"qualifier,omitzero"`
}

// event is an item of eventQueue.
type event struct {
	invoked
	RequestID string    `json:"request_id"`
	TraceID   string    `json:"trace_id,omitzero"`
	Received  time.Time `json:"received"`
	// Failures counts the invocations that ended in a function error.
	Failures int `json:"failures,omitzero"`

	payload []byte
}

// pack returns an item's body: a line of JSON, and then the payload without escaping.
func pack(header any, payload []byte) []byte { return append(append(encode(header), '\n'), payload...) }

func unpack(body []byte, header any) (payload []byte, err error) {
	line, payload, _ := bytes.Cut(body, []byte("\n"))
	if err := json.Unmarshal(line, header); err != nil {
		return nil, fmt.Errorf("decode the header: %w", err)
	}
	return payload, nil
}

func decodeEvent(body []byte) (e event, err error) {
	e.payload, err = unpack(body, &e)
	return e, err
}

// encode returns compact JSON without HTML escapes, which could make a payload six times as long.
func encode(value any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // this package's types always have a JSON form
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}
