package tasks

import (
	"fmt"
	"net/http"
)

// MaxResultBytes is the limit of a task's result.
const MaxResultBytes = 256 << 10

// maxCauseBytes is the limit of a failure's cause.
const maxCauseBytes = 32 << 10

const (
	errTaskFailed = "States.TaskFailed"
	errRuntime    = "States.Runtime"
	errDataLimit  = "States.DataLimitExceeded"
)

// Caller says on whose behalf a task runs.
type Caller struct {
	// StateMachineARN has no qualifier. It is the aws:SourceArn of the role's trust policy, and is required.
	StateMachineARN string `json:"machine"`
	ExecutionARN    string `json:"execution,omitzero"`
	// Role is the state machine's role. TaskRole is the state's Credentials.RoleArn, or empty.
	Role     string `json:"role"`
	TaskRole string `json:"task_role,omitzero"`
	// TraceHeader is the aws.Call.TraceHeader that started the execution. Lambda detects loops with it.
	TraceHeader string `json:"trace,omitzero"`
}

// Call is one attempt of a Task state that is not an activity.
type Call struct {
	Caller Caller
	// Resource is the state's whole Resource field.
	Resource string
	// Parameters is the state's effective input, as JSON.
	Parameters string
	// AttemptID is unique in the cloud for each attempt, and stays the same when a new owner repeats the call.
	AttemptID string
	// Repeated must be true if an earlier owner may have run this attempt.
	Repeated bool
	// Inspect requests Result.HTTP. RevealSecrets adds what the connection contributes to the request.
	Inspect, RevealSecrets bool
}

// Result is the outcome of a call or a job.
type Result struct {
	// Output is JSON of at most MaxResultBytes. It is set unless Failure is. After Run with .sync or
	// .waitForTaskToken, it belongs in the TaskSubmitted event.
	Output  string
	Failure *Failure
	// NotStarted is set with a Failure if an outage or the end of Run's context came before any effect. See
	// Postponement.
	NotStarted bool
	// Job is set after a successful Run with .sync, unless the work has already ended. Then Final has its outcome.
	Job   *Job
	Final *Result
	// HTTP is set for an HTTP task with Call.Inspect, even after a Failure, once the request has been built.
	HTTP *HTTPExchange
}

// Failure is a task's error as Retry, Catch and the history see it.
type Failure struct {
	Name, Cause string
}

// Error returns only the name, because the cause may quote a payload.
func (f *Failure) Error() string { return f.Name }

func failf(name, format string, args ...any) *Failure {
	return &Failure{Name: name, Cause: fmt.Sprintf(format, args...)}
}

// Job is the work that a .sync task waits for. It is stored as JSON, and contains no payload.
type Job struct {
	Caller   Caller `json:"caller"`
	Resource string `json:"resource"`
	// Key is the ARN of the awaited resource. See WakeKey.
	Key string `json:"key"`
	// Cluster and Name identify the resource in its API, where the ARN does not.
	Cluster string `json:"cluster,omitzero"`
	Name    string `json:"name,omitzero"`
	// Encrypted is true if the result is under a KMS key, so that only the role itself may read it.
	Encrypted bool `json:"encrypted,omitzero"`
}

// HTTPExchange is TestState's inspection data of an HTTP task.
type HTTPExchange struct {
	Method, URL   string
	RequestHeader http.Header
	RequestBody   string
	// StatusCode is zero if no response has arrived.
	StatusCode     int
	Protocol       string
	ResponseHeader http.Header
	ResponseBody   string
}
