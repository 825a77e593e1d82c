// Package behavior has the types that tests share with the test function of lambdalab.
package behavior

import (
	"encoding/json"
	"time"
)

const (
	// Variable names the function's default Behavior, as JSON.
	Variable = "BEHAVIOR"
	// InitVariable names a Behavior that runs before the first event. Its Fail reports an initialization error.
	InitVariable = "INIT_BEHAVIOR"
	// EventPrefix starts the line that is logged for each event. The request ID and the event follow.
	EventPrefix = "EVENT "
	// ErrorType is that of the errors that the function reports.
	ErrorType = "TestError"
)

// Event selects a Behavior for one invocation, in place of the function's default.
type Event struct {
	Behavior *Behavior `json:"behavior"`
}

// Behavior says what the test function does, in the order of the fields. The zero value logs the event and responds
// with an Echo.
type Behavior struct {
	// Quiet does not log the event.
	Quiet bool `json:",omitzero"`
	// Log is written to standard output.
	Log   string        `json:",omitzero"`
	Sleep time.Duration `json:",omitzero"`
	// AllocateMiB is the memory to fill and keep.
	AllocateMiB int `json:",omitzero"`
	// Fork starts up to that many processes that sleep, and stops at the first failure.
	Fork int `json:",omitzero"`
	// Shell is a script for /bin/sh.
	Shell string `json:",omitzero"`
	// Get is a URL to request, and Dial a TCP address to connect to.
	Get  string `json:",omitzero"`
	Dial string `json:",omitzero"`

	// If limits Exit and Fail to events that contain the text.
	If string `json:",omitzero"`
	// Exit ends the process with that status.
	Exit *int `json:",omitzero"`
	// Fail is the message of an error to report. With Stream, the error follows the chunks.
	Fail string `json:",omitzero"`

	// Stream are the chunks of a streamed response, with Pause between them.
	Stream      []string      `json:",omitzero"`
	Pause       time.Duration `json:",omitzero"`
	ContentType string        `json:",omitzero"`
	// Response is a fixed response, and ResponseBytes the length of one that is a JSON string.
	Response      json.RawMessage `json:",omitzero"`
	ResponseBytes int             `json:",omitzero"`
	// RespondWithBody responds with the body of an HTTP event, so that an HTTP client chooses the response.
	RespondWithBody bool `json:",omitzero"`
	// FailRecords reports the SQS messages whose body contains the text as batch item failures.
	FailRecords string `json:",omitzero"`
	// HTTP wraps the Echo in the response of a proxy integration, with status 200.
	HTTP bool `json:",omitzero"`
}

// Echo is the default response.
type Echo struct {
	Event         json.RawMessage
	RequestID     string
	ARN           string
	Deadline      time.Time
	ClientContext string
	TraceID       string
	Env           map[string]string
	// Sandbox is random for each process, and Count is the number of its invocations, including this one.
	Sandbox string
	Count   int
	// Forked is the result of Fork.
	Forked int
	// Output is that of Shell, or the body of Get. Status is the HTTP status of Get.
	Output string
	Status int
	// Error is the failure of Fork, Shell, Get or Dial.
	Error string
}
