package store

// MaxSubscriptions is how many subscription filters a group can have.
const MaxSubscriptions = 2

// Subscription sends a group's matching events to a Lambda function.
type Subscription struct {
	Name    string `json:"name"`
	Pattern string `json:"pattern,omitzero"`
	// Function is an ARN.
	Function string `json:"function"`
	Created  int64  `json:"created"`
	// Regional is set if the function's policy named the service's regional principal and not its global one.
	Regional bool `json:"regional,omitzero"`
	// Distribution concerns only Kinesis, and no group has a transformer. Both are only reported.
	Distribution  string `json:"distribution"`
	OnTransformed bool   `json:"on_transformed,omitzero"`
}
