package functions

import (
	"encoding/json"
	"fmt"
	"time"
)

// AWS's error types.
const (
	errorTimeout          = "Sandbox.Timedout"
	errorOutOfMemory      = "Runtime.OutOfMemory"
	errorExit             = "Runtime.ExitError"
	errorEntrypoint       = "Runtime.InvalidEntrypoint"
	errorWorkingDir       = "Runtime.InvalidWorkingDir"
	errorUnknown          = "Runtime.Unknown"
	errorTruncated        = "Runtime.TruncatedResponse"
	errorResponseTooLarge = "Function.ResponseSizeTooLarge"
	errorExtensionCrash   = "Extension.Crash"
	errorExtensionLaunch  = "Extension.LaunchError"
	errorExtensionCount   = "Extension.TooManyExtensions"
)

// errorImageTooLarge has no counterpart on AWS, which checks the size when it creates the function.
const errorImageTooLarge = "Sandbox.ImageTooLarge"

// Failure is a fault of a function that ends its sandbox.
type Failure struct {
	Type, Message string
	// Body, if set, is the runtime's own description.
	Body []byte
}

func (f *Failure) Error() string { return f.Type + ": " + f.Message }

// payload returns the error as the invocation's caller gets it.
func (f *Failure) payload(requestID string) []byte {
	if len(f.Body) > 0 {
		return f.Body
	}
	return errorBody(f.Type, fmt.Sprintf("RequestId: %s Error: %s", requestID, f.Message))
}

func errorBody(errorType, message string) []byte {
	body, _ := json.Marshal(struct {
		Type    string `json:"errorType"`
		Message string `json:"errorMessage"`
	}{errorType, message})
	return body
}

func timedOut(after time.Duration) *Failure {
	return &Failure{Type: errorTimeout, Message: fmt.Sprintf("Task timed out after %.2f seconds", after.Seconds())}
}

// asError returns a *Failure, unless the node could not start the container.
func (e Exit) asError() error {
	if e.Err != nil {
		return e.Err
	}
	reason := fmt.Sprint("exit status ", e.Status.ExitStatus())
	if e.Status.Signaled() {
		reason = "signal: " + e.Status.Signal().String()
	}
	switch {
	case e.OOM:
		return &Failure{Type: errorOutOfMemory, Message: "Runtime exited with error: " + reason}
	case e.Extension != "":
		return &Failure{Type: errorExtensionCrash, Message: fmt.Sprintf("extension %s: %s", e.Extension, reason)}
	case e.Status == 0:
		return &Failure{Type: errorExit, Message: "Runtime exited without providing a reason"}
	}
	return &Failure{Type: errorExit, Message: "Runtime exited with error: " + reason}
}
