package httpevent

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"golang.org/x/net/http/httpguts"
)

// Response is the HTTP response that a function's result describes.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// result is the JSON of both payload formats.
type result struct {
	StatusCode        *scalar             `json:"statusCode"`
	Headers           map[string]*scalar  `json:"headers"`
	MultiValueHeaders map[string][]scalar `json:"multiValueHeaders"`
	Cookies           []string            `json:"cookies"`
	Body              json.RawMessage     `json:"body"`
	IsBase64Encoded   scalar              `json:"isBase64Encoded"`
}

// scalar is a string, number or boolean. Handlers commonly return any of them, and AWS accepts that.
type scalar string

// UnmarshalJSON implements json.Unmarshaler.
func (s *scalar) UnmarshalJSON(text []byte) error {
	switch text[0] {
	case '"', 'n':
		return json.Unmarshal(text, (*string)(s))
	case '{', '[':
		return errors.New("expected a string, a number or a boolean")
	}
	*s = scalar(text)
	return nil
}

// ParseV2 reads a result in payload format 2.0. A result without statusCode is the JSON body of a 200 response.
func ParseV2(payload []byte) (*Response, error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(payload, &members) != nil || members["statusCode"] == nil {
		var text string
		if bytes.HasPrefix(payload, []byte(`"`)) && json.Unmarshal(payload, &text) == nil {
			payload = []byte(text)
		}
		header := http.Header{"Content-Type": {"application/json"}}
		return &Response{Status: http.StatusOK, Header: header, Body: payload}, nil
	}
	var r result
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, fmt.Errorf("malformed function response: %w", err)
	}
	r.MultiValueHeaders = nil
	return r.response()
}

// ParsePrelude reads the JSON that precedes the body of a streamed response. Its statusCode is optional.
func ParsePrelude(prelude []byte) (*Response, error) {
	r := result{StatusCode: new(scalar("200"))}
	if err := json.Unmarshal(prelude, &r); err != nil {
		return nil, fmt.Errorf("malformed response prelude: %w", err)
	}
	r.Body = nil
	return r.response()
}

// ParseV1 reads a result in payload format 1.0. It merges headers and multiValueHeaders.
func ParseV1(payload []byte) (*Response, error) {
	return parseV1(payload, func(*result) {})
}

// ParseBalancer reads the result of a load balancer's target, of which either headers or multiValueHeaders counts.
func ParseBalancer(payload []byte, multiValue bool) (*Response, error) {
	return parseV1(payload, func(r *result) {
		if multiValue {
			r.Headers = nil
		} else {
			r.MultiValueHeaders = nil
		}
	})
}

func parseV1(payload []byte, adjust func(*result)) (*Response, error) {
	var r result
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, fmt.Errorf("malformed function response: %w", err)
	}
	r.Cookies = nil
	adjust(&r)
	return r.response()
}

func (r *result) response() (*Response, error) {
	if r.StatusCode == nil {
		return nil, errors.New("malformed function response: statusCode is missing")
	}
	status, err := strconv.Atoi(string(*r.StatusCode))
	if err != nil || status < 200 || status > 599 {
		return nil, errors.New("malformed function response: statusCode must be between 200 and 599")
	}
	header, err := r.header()
	if err != nil {
		return nil, err
	}
	body := []byte(r.Body) // a body that is not a string is sent as JSON
	var text string
	if json.Unmarshal(r.Body, &text) == nil {
		body = []byte(text)
	}
	if r.IsBase64Encoded == "true" {
		body, err = base64.StdEncoding.AppendDecode(nil, body)
		if err != nil {
			return nil, fmt.Errorf("malformed function response: body: %w", err)
		}
	}
	return &Response{Status: status, Header: header, Body: body}, nil
}

func (r *result) header() (http.Header, error) {
	header := http.Header{}
	for name, values := range r.MultiValueHeaders {
		for _, value := range values {
			header.Add(name, string(value))
		}
	}
	for name, value := range r.Headers {
		if value != nil && !slices.Contains(header.Values(name), string(*value)) {
			header.Add(name, string(*value))
		}
	}
	for _, cookie := range r.Cookies {
		header.Add("Set-Cookie", cookie)
	}
	invalid := func(value string) bool { return !httpguts.ValidHeaderFieldValue(value) }
	for name, values := range header {
		if !httpguts.ValidHeaderFieldName(name) || slices.ContainsFunc(values, invalid) {
			return nil, fmt.Errorf("malformed function response: invalid header %.100q", name)
		}
		if isHopByHop(name) || name == "Content-Length" {
			delete(header, name)
		}
	}
	return header, nil
}

// isHopByHop reports whether a canonical header name belongs to one connection.
func isHopByHop(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade":
		return true
	}
	return false
}

// WriteHeader sends the status and the header. Fields that w already has are kept instead of the function's.
func (r *Response) WriteHeader(w http.ResponseWriter) {
	header := w.Header()
	for name, values := range r.Header {
		if _, taken := header[name]; !taken {
			header[name] = values
		} else if name == "Vary" {
			header[name] = append(header[name], values...)
		}
	}
	if _, typed := header["Content-Type"]; !typed { // net/http would guess, and might make a page of a text
		header.Set("Content-Type", "text/plain; charset=utf-8")
	}
	w.WriteHeader(r.Status)
}

// Write sends the whole response. It reports no error, because it fails only if the client has left.
func (r *Response) Write(w http.ResponseWriter) {
	if r.Status != http.StatusNoContent && r.Status != http.StatusNotModified {
		w.Header().Set("Content-Length", strconv.Itoa(len(r.Body)))
	}
	r.WriteHeader(w)
	_, _ = w.Write(r.Body)
}
