package telemetry

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// otlpTimeout bounds one request to the collector.
const otlpTimeout = 10 * time.Second

// otlpExporter sends spans to a collector by OTLP over HTTP, in its JSON encoding. The exporter of OpenTelemetry
// would bring gRPC and make the binary a quarter larger, for what is one request. Spans that the collector does
// not take are lost.
type otlpExporter struct {
	url    string
	client *http.Client
}

func newOTLPExporter(base string) *otlpExporter {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConns: 1, IdleConnTimeout: time.Minute}
	return &otlpExporter{
		url:    strings.TrimSuffix(base, "/") + "/v1/traces",
		client: &http.Client{Timeout: otlpTimeout, Transport: transport},
	}
}

// ExportSpans implements sdktrace.SpanExporter.
func (e *otlpExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	if len(spans) == 0 {
		return nil
	}
	body, err := json.Marshal(otlpRequest(spans))
	if err != nil {
		return fmt.Errorf("telemetry: encode spans: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("telemetry: send spans: %w", err)
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := e.client.Do(request)
	if err != nil {
		return fmt.Errorf("telemetry: %d spans lost: %w", len(spans), err)
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, 1<<16)) // so that the connection is used again
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("telemetry: %d spans lost: %s returned %s", len(spans), e.url, answer.Status)
	}
	return nil
}

// Shutdown implements sdktrace.SpanExporter.
func (e *otlpExporter) Shutdown(context.Context) error {
	e.client.CloseIdleConnections()
	return nil
}

// object is a JSON object of OTLP: ids are in hexadecimal, integers of 64 bits are strings.
type object map[string]any

// otlpRequest is the ExportTraceServiceRequest of spans of one process.
func otlpRequest(spans []sdktrace.ReadOnlySpan) object {
	scopes := map[string][]object{}
	for _, s := range spans {
		name := s.InstrumentationScope().Name
		scopes[name] = append(scopes[name], otlpSpan(s))
	}
	var all []object
	for name, encoded := range scopes {
		all = append(all, object{"scope": object{"name": name}, "spans": encoded})
	}
	about := object{"attributes": otlpAttributes(spans[0].Resource().Attributes())}
	return object{"resourceSpans": []object{{"resource": about, "scopeSpans": all}}}
}

func otlpSpan(s sdktrace.ReadOnlySpan) object {
	o := otlpContext(s.SpanContext())
	o["name"] = s.Name()
	o["kind"] = int(s.SpanKind()) // the numbers are those of OTLP
	o["startTimeUnixNano"], o["endTimeUnixNano"] = otlpTime(s.StartTime()), otlpTime(s.EndTime())
	o["attributes"] = otlpAttributes(s.Attributes())
	if s.Parent().SpanID().IsValid() {
		o["parentSpanId"] = s.Parent().SpanID().String()
	}
	var events, links []object
	for _, e := range s.Events() {
		events = append(events, object{"name": e.Name, "timeUnixNano": otlpTime(e.Time), "attributes": otlpAttributes(e.Attributes)})
	}
	for _, l := range s.Links() {
		link := otlpContext(l.SpanContext)
		link["attributes"] = otlpAttributes(l.Attributes)
		links = append(links, link)
	}
	o["events"], o["links"] = events, links
	switch s.Status().Code {
	case codes.Ok:
		o["status"] = object{"code": 1}
	case codes.Error:
		o["status"] = object{"code": 2, "message": s.Status().Description}
	}
	return o
}

func otlpContext(c trace.SpanContext) object {
	return object{"traceId": c.TraceID().String(), "spanId": c.SpanID().String()}
}

func otlpTime(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }

func otlpAttributes(attributes []attribute.KeyValue) []object {
	encoded := make([]object, 0, len(attributes))
	for _, a := range attributes {
		value := object{"stringValue": a.Value.String()} // lists too
		switch a.Value.Type() {
		case attribute.BOOL:
			value = object{"boolValue": a.Value.AsBool()}
		case attribute.INT64:
			value = object{"intValue": strconv.FormatInt(a.Value.AsInt64(), 10)}
		case attribute.FLOAT64:
			value = object{"doubleValue": a.Value.AsFloat64()}
		}
		encoded = append(encoded, object{"key": string(a.Key), "value": value})
	}
	return encoded
}
