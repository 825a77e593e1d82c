package wire

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

// matchREST finds the operation of a REST protocol.
func matchREST(s *Service, r *http.Request, body []byte) (*Request, error) {
	query, err := parseQuery(r.URL.RawQuery, s.limits.Members)
	if err != nil {
		return nil, err
	}
	op, labels, err := s.routes.match(r.Method, r.URL.EscapedPath(), query)
	if err != nil {
		return nil, err
	}
	return &Request{Operation: op, http: r, body: body, labels: labels}, nil
}

// maxQueryParameters is the limit of url.ParseQuery.
const maxQueryParameters = 10_000

// parseQuery reads a query string of at most most parameters, strictly.
func parseQuery(raw string, most int) (url.Values, error) {
	most = min(most, maxQueryParameters)
	if strings.Count(raw, "&") >= most {
		return nil, malformedf("The request has more than %d parameters.", most)
	}
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, malformedf("The query string contains a syntax error.")
	}
	for k, vs := range values {
		if !utf8.ValidString(k) || slices.ContainsFunc(vs, func(v string) bool { return !utf8.ValidString(v) }) {
			return nil, malformedf("The query string is not valid UTF-8.")
		}
	}
	return values, nil
}

// decodeREST reads the members that are not in the body into out.
func decodeREST(s *Service, req *Request, sh *models.Shape, out map[string]any) error {
	query, err := parseQuery(req.http.URL.RawQuery, s.limits.Members)
	if err != nil {
		return err
	}
	for _, name := range sh.MemberNames {
		m := sh.Members[name]
		switch m.Location {
		case "uri":
			if v, ok := req.labels[wireName(name, m)]; ok {
				out[name] = parseScalar(m.Shape, formatOr(m, "iso8601"), v)
			}
		case "querystring":
			v, err := queryMember(sh, name, m, query)
			if err != nil {
				return err
			}
			if v != nil {
				out[name] = v
			}
		case "header":
			if vs := req.http.Header[s.headerKeys[m]]; len(vs) > 0 {
				text := strings.Join(vs, ",")
				if !utf8.ValidString(text) {
					return malformedf("The header %s is not valid UTF-8.", wireName(name, m))
				}
				v, err := headerMember(m, text)
				if err != nil {
					return err
				}
				out[name] = v
			}
		case "headers":
			if v := headerMap(m, req.http.Header); len(v) > 0 {
				out[name] = v
			}
		}
	}
	return nil
}

// headerMember reads a header's text. A list stands in one header with commas between.
func headerMember(m *models.Ref, text string) (any, error) {
	switch {
	case m.JSONValue:
		b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
		if err != nil {
			return nil, malformedf("The header %s is not base64 text.", m.LocationName)
		}
		return parseFree(string(b), "The header "+m.LocationName)
	case m.Shape.Type == "list":
		list := []any{}
		for part := range strings.SplitSeq(text, ",") {
			list = append(list, parseScalar(m.Shape.Member.Shape, formatOr(m.Shape.Member, "rfc822"), strings.TrimSpace(part)))
		}
		return list, nil
	}
	if m.Shape.Type == "boolean" && (text == "True" || text == "False") {
		text = strings.ToLower(text) // older versions of botocore, such as Debian 12's, send Python's spelling
	}
	return parseScalar(m.Shape, formatOr(m, "rfc822"), strings.TrimSpace(text)), nil
}

// wireName returns the name of a member that is not in the body.
func wireName(name string, m *models.Ref) string {
	if m.LocationName != "" {
		return m.LocationName
	}
	return name
}

// formatOr returns the timestamp format of a member, or that of its place.
func formatOr(m *models.Ref, place string) string {
	if m.TimestampFormat != "" {
		return m.TimestampFormat
	}
	return place
}

// queryMember reads one member from the query string: a scalar, a list by repetition, or a map of
// all parameters that no other member claims.
func queryMember(sh *models.Shape, name string, m *models.Ref, query url.Values) (any, error) {
	switch m.Shape.Type {
	case "map":
		out := map[string]any{}
		for k, vs := range query {
			if !claimed(sh, k) {
				if m.Shape.Value.Shape.Type == "list" {
					out[k] = queryList(m.Shape.Value.Shape, vs)
				} else {
					out[k] = parseScalar(m.Shape.Value.Shape, formatOr(m.Shape.Value, "iso8601"), vs[0])
				}
			}
		}
		if len(out) == 0 {
			return nil, nil
		}
		return out, nil
	case "list":
		if vs := query[wireName(name, m)]; len(vs) > 0 {
			return queryList(m.Shape, vs), nil
		}
		return nil, nil
	}
	vs := query[wireName(name, m)]
	switch len(vs) {
	case 0:
		return nil, nil
	case 1:
		if m.JSONValue {
			return parseFree(vs[0], "The parameter "+wireName(name, m))
		}
		return parseScalar(m.Shape, formatOr(m, "iso8601"), vs[0]), nil
	}
	return nil, malformedf("The parameter %s is given more than once.", wireName(name, m))
}

func queryList(sh *models.Shape, vs []string) []any {
	list := make([]any, len(vs))
	for i, v := range vs {
		list[i] = parseScalar(sh.Member.Shape, formatOr(sh.Member, "iso8601"), v)
	}
	return list
}

// claimed reports whether a query parameter belongs to a member of its own.
func claimed(sh *models.Shape, param string) bool {
	for name, m := range sh.Members {
		if m.Location == "querystring" && m.Shape.Type != "map" && wireName(name, m) == param {
			return true
		}
	}
	return false
}

// headerMap collects the headers with a prefix. Header names have no case; the keys are lower case.
func headerMap(m *models.Ref, h http.Header) map[string]any {
	out := map[string]any{}
	prefix := m.LocationName
	for k, vs := range h {
		if len(k) >= len(prefix) && strings.EqualFold(k[:len(prefix)], prefix) {
			name := strings.ToLower(k[len(prefix):])
			out[name] = strings.ToValidUTF8(strings.TrimSpace(strings.Join(vs, ",")), "\ufffd")
		}
	}
	return out
}

// encodeREST writes the members that are not in the body: headers, and the status where the output
// has one. It returns the status of the answer.
func encodeREST(s *Service, op *models.Operation, out reflect.Value, h http.Header) (int, error) {
	status := op.HTTP.ResponseCode
	if status == 0 {
		status = http.StatusOK
	}
	if op.Output == nil {
		return status, nil
	}
	members, err := s.layout(op.Output.Shape, out.Type())
	if err != nil {
		return 0, err
	}
	for i := range members {
		m := &members[i]
		if m.Location == "" {
			continue
		}
		v := m.of(out)
		if !v.IsValid() {
			continue
		}
		switch m.Location {
		case "header":
			text, err := formatHeader(m.Ref, v)
			if err != nil {
				return 0, err
			}
			h[s.headerKeys[m.Ref]] = []string{text}
		case "headers":
			err := eachEntry(m.Shape, v, func(key string, e reflect.Value) error {
				text, err := formatScalar(m.Shape.Value.Shape, "", e)
				h.Set(m.LocationName+key, text)
				return err
			})
			if err != nil {
				return 0, err
			}
		case "statusCode":
			text, err := formatScalar(m.Shape, "", v)
			if err != nil {
				return 0, err
			}
			if status, err = strconv.Atoi(text); err != nil || status < 100 || status > 599 {
				return 0, fmt.Errorf("%s cannot be the status %s", m.name, text)
			}
		}
	}
	return status, nil
}

// formatHeader writes a header's text.
func formatHeader(m *models.Ref, v reflect.Value) (string, error) {
	if m.JSONValue {
		b, err := json.Marshal(v.Interface())
		return base64.StdEncoding.EncodeToString(b), err
	}
	if m.Shape.Type != "list" {
		return formatScalar(m.Shape, formatOr(m, "rfc822"), v)
	}
	var parts []string
	err := eachElement(m.Shape, v, func(_ int, e reflect.Value) error {
		text, err := formatScalar(m.Shape.Member.Shape, formatOr(m.Shape.Member, "rfc822"), e)
		parts = append(parts, text)
		return err
	})
	return strings.Join(parts, ","), err
}

// payload finds the one member that is the whole body, and takes it as the answer's when it is a blob or text. Else it
// returns the document to be written, invalid where there is none.
func (a *answer) payload(s *Service, sh *models.Shape, name string, out reflect.Value) (document reflect.Value, err error) {
	v, err := s.memberOf(sh, name, out)
	if err != nil || !v.IsValid() {
		return v, err
	}
	media := ""
	switch sh.Members[name].Shape.Type {
	case "blob":
		media = "application/octet-stream"
	case "string":
		media = "text/plain; charset=utf-8"
	default:
		return v, nil
	}
	var ok bool
	if a.body, ok = blob(v); !ok {
		return v, fmt.Errorf("%s cannot be a %s", name, v.Type())
	}
	a.contentType(media)
	return reflect.Value{}, nil
}

// contentType says what the body is, unless a member of the output has done so.
func (a *answer) contentType(media string) {
	if a.header.Get("Content-Type") == "" {
		a.header.Set("Content-Type", media)
	}
}
