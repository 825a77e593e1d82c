package lambdaapi

import (
	"context"
	"time"
)

// Runtimes provides the runtimes of one node. It is safe for concurrent use.
type Runtimes interface {
	// Prepare starts the builds that are due, and does not wait. It is called repeatedly while the cloud has functions.
	Prepare(ctx context.Context, wanted RuntimeDemand)
	// States returns a non-nil map by name. It leaves out runtimes that are neither ready nor failed.
	States() map[string]RuntimeState
}

// RuntimeDemand has, for each runtime in use, the time of the last change to a function that uses it.
type RuntimeDemand map[string]time.Time

// RuntimeState is the state of a runtime. The zero value means that it is not built yet.
type RuntimeState struct {
	Ready bool `json:"ready,omitzero"`
	// Failure is why the last build failed. A function's owner may see it.
	Failure string `json:"failure,omitzero"`
	// Demand is the entry of RuntimeDemand when that build began. A function that is newer gets another attempt.
	Demand time.Time `json:"demand,omitzero"`
}

// RuntimeError means that an invocation has not started because its runtime cannot be built.
type RuntimeError struct {
	// Reason may be shown to the caller.
	Reason string
}

// Error implements error.
func (e *RuntimeError) Error() string { return e.Reason }
