package rpc

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
)

// None is the input or output of a call that has none.
type None struct{}

// Codec converts between a value and a message body.
type Codec[T any] interface {
	Encode(T) ([]byte, error)
	Decode([]byte) (T, error)
}

// ResultCodec converts between a handler's result and the body of its response.
type ResultCodec[T any] interface {
	// EncodeResult returns an error if the result cannot be sent. The caller then gets no response.
	EncodeResult(value T, failure error) ([]byte, error)
	DecodeResult([]byte) (T, error)
}

// JSON is the Codec for new calls.
type JSON[T any] struct{}

// Encode implements Codec.
func (JSON[T]) Encode(value T) ([]byte, error) { return json.Marshal(value) }

// Decode implements Codec.
func (JSON[T]) Decode(body []byte) (T, error) {
	var value T
	err := json.Unmarshal(body, &value)
	return value, err
}

// Gob is a Codec for arbitrary text, which JSON's escapes can make six times as long.
type Gob[T any] struct{}

// Encode implements Codec.
func (Gob[T]) Encode(value T) ([]byte, error) {
	var body bytes.Buffer
	err := gob.NewEncoder(&body).Encode(value)
	return body.Bytes(), err
}

// Decode implements Codec.
func (Gob[T]) Decode(body []byte) (T, error) {
	var value T
	err := gob.NewDecoder(bytes.NewReader(body)).Decode(&value)
	return value, err
}

// Raw is the Codec that sends a string or bytes unchanged.
type Raw[T string | []byte] struct{}

// Encode implements Codec.
func (Raw[T]) Encode(value T) ([]byte, error) { return []byte(value), nil }

// Decode implements Codec.
func (Raw[T]) Decode(body []byte) (T, error) { return T(body), nil }

// Empty is the Codec of None.
type Empty struct{}

// Encode implements Codec.
func (Empty) Encode(None) ([]byte, error) { return nil, nil }

// Decode implements Codec.
func (Empty) Decode([]byte) (None, error) { return None{}, nil }

// ValueOnly is the ResultCodec that cannot carry an error: a daemon whose handler fails does not respond. It suits the
// route AllDaemons, where another daemon may succeed.
type ValueOnly[T any] struct{ Codec Codec[T] }

// EncodeResult implements ResultCodec.
func (c ValueOnly[T]) EncodeResult(value T, failure error) ([]byte, error) {
	if failure != nil {
		return nil, failure
	}
	return c.Codec.Encode(value)
}

// DecodeResult implements ResultCodec.
func (c ValueOnly[T]) DecodeResult(body []byte) (T, error) { return c.Codec.Decode(body) }

// ErrorText is the ResultCodec that sends an empty body for success, and otherwise the error's text.
type ErrorText struct{}

// EncodeResult implements ResultCodec.
func (ErrorText) EncodeResult(_ None, failure error) ([]byte, error) {
	if failure != nil {
		return []byte(failure.Error()), nil
	}
	return nil, nil
}

// DecodeResult implements ResultCodec.
func (ErrorText) DecodeResult(body []byte) (None, error) {
	if len(body) > 0 {
		return None{}, errors.New(string(body))
	}
	return None{}, nil
}

// Envelope is the ResultCodec for new calls. It sends {"<Field>": value} or {"error": "<text>"}.
type Envelope[T any] struct{ Field string }

const errorField = "error"

// EncodeResult implements ResultCodec.
func (c Envelope[T]) EncodeResult(value T, failure error) ([]byte, error) {
	if failure != nil {
		return json.Marshal(map[string]string{errorField: failure.Error()})
	}
	return json.Marshal(map[string]T{c.Field: value})
}

// DecodeResult implements ResultCodec.
func (c Envelope[T]) DecodeResult(body []byte) (T, error) {
	var zero T
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		return zero, fmt.Errorf("decode %s: %w", c.Field, err)
	}
	if encoded, failed := fields[errorField]; failed {
		var text string
		if err := json.Unmarshal(encoded, &text); err != nil {
			return zero, fmt.Errorf("decode %s: %w", c.Field, err)
		}
		return zero, errors.New(text)
	}
	encoded, ok := fields[c.Field]
	if !ok {
		return zero, fmt.Errorf("the response has no %s", c.Field)
	}
	return JSON[T]{}.Decode(encoded)
}
