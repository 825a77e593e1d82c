// Package proxy is the data plane of HTTP APIs. It takes a request through route selection, throttling and
// authorization to its integration, and reports it in metrics and access logs. It stores nothing.
package proxy
