// Package httpevent converts between HTTP and the JSON of Lambda's proxy integrations: a request to an event of
// payload format 2.0 or 1.0, and a function's result to a response. Function URLs, HTTP APIs and load balancers use it.
package httpevent
