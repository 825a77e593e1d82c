package aws

import (
	"errors"
	"fmt"
)

// ErrNotDispatched marks the error of a call that failed before its service received it, and so had no effect. Only
// the gateway's InvokeAsClient and InvokeAPI mark their errors. A handler must not return it.
var ErrNotDispatched = errors.New("the call was not dispatched")

// Error is an error that a client may see. The client gets Code and Message, and nothing of the cause.
type Error struct {
	// Code is the error code in the API model, such as "NoSuchHostedZone".
	Code string
	// Message says what is wrong and what is allowed.
	Message string
	// Status is the HTTP status. Zero selects the model's status, or 400.
	Status int
	// Detail points to the modelled exception's struct, if that has members besides the message.
	Detail any
	cause  error
}

// Errorf returns an Error with a formatted message.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// InternalFailure returns the error for a fault in the cloud itself. Attach the details with WithCause.
func InternalFailure() *Error {
	return &Error{
		Code:    "InternalFailure",
		Status:  500,
		Message: "The request processing has failed because of an unknown error.",
	}
}

// Unavailable returns an error that clients retry.
func Unavailable(message string) *Error {
	return &Error{Code: "ServiceUnavailable", Status: 503, Message: message}
}

// WithCause returns a copy of e with an internal cause, which is logged and never sent to the client.
func (e *Error) WithCause(err error) *Error {
	withCause := *e
	withCause.cause = err
	return &withCause
}

// Error formats the code, the message and the cause for logs.
func (e *Error) Error() string {
	if e.cause != nil {
		return e.Code + ": " + e.Message + ": " + e.cause.Error()
	}
	return e.Code + ": " + e.Message
}

// Unwrap returns the internal cause.
func (e *Error) Unwrap() error { return e.cause }
