package dataplane

import (
	"encoding/json"
	"slices"
)

// An appliance may have no route to the cloud's APIs, so the control plane invokes functions for it. HAProxy passes a
// request to the supervisor, which keeps it as an Invocation until the control plane fetches it.
const (
	// InvocationsPath returns the next Invocation for a GET, or nothing after Heartbeat. Followed by an Invocation's
	// ID, it takes a POST of the function's response, which is empty if the invocation has failed.
	InvocationsPath = "/invocations/"
	// GroupHeader tells the supervisor the ID of the target group that a request is for.
	GroupHeader = "X-Elb-Target-Group"
	// MaxFunctionPayload bounds the body of a request for a function, and the function's response.
	MaxFunctionPayload = 1 << 20
	// MaxInvocations is how many requests of one appliance may be waiting for functions.
	MaxInvocations = 128
	// LevelFunctions is the Report.Level of supervisors that also serve Group.Function.
	LevelFunctions = 2
)

// Function is the target of a group of the type lambda.
type Function struct {
	// ID is that of the registration, as in Target.
	ID  string `json:"id"`
	ARN string `json:"arn"`
	// MultiValue selects the event format that has lists of header and query values.
	MultiValue bool `json:"multi_value,omitzero"`
}

// Invocation is an event for the function of a group.
type Invocation struct {
	ID    string          `json:"id"`
	Group string          `json:"group"`
	Event json.RawMessage `json:"event"`
}

// HasFunctions reports whether any group has a function.
func (c *Config) HasFunctions() bool {
	return slices.ContainsFunc(c.Groups, func(g Group) bool { return g.Function != nil })
}

// FunctionGroup returns the group with an ID, or nil if there is no such group or it has no function. c may be nil.
func (c *Config) FunctionGroup(id string) *Group {
	if c == nil {
		return nil
	}
	for i := range c.Groups {
		if g := &c.Groups[i]; g.ID == id && g.Function != nil {
			return g
		}
	}
	return nil
}

// CheckedTargets returns the targets whose health an appliance reports, including a function that has health checks.
func (g *Group) CheckedTargets() []Target {
	if g.Function != nil && !g.Check.Disabled {
		return []Target{{ID: g.Function.ID}}
	}
	return g.Targets
}

// functionBackend ignores the function's health, because a group whose only target is unhealthy fails open.
func (r *renderer) functionBackend(g *Group, socket string) {
	r.section("backend " + g.ID)
	r.line("timeout server %ds", g.IdleTimeout)
	r.line("errorfile 503 " + failureFile)
	r.forwardedFor()
	r.line("http-request set-header %s %s", GroupHeader, g.ID)
	r.line("server function abns@%s", socket)
}
