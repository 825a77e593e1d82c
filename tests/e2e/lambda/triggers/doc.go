// Package triggers tests asynchronous invocations, event source mappings, and the services that send events to
// functions.
package triggers
