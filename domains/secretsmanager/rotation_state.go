package secretsmanager

import (
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	// maxAttempts is how often a rotation may fail before it waits for the next scheduled time or request.
	maxAttempts = 5
	// firstRetry is the pause after the first failure. Each later one is four times as long.
	firstRetry = 5 * time.Second
	// managedRotationDays is the default schedule of a managed secret, as on AWS.
	managedRotationDays = 7
)

// rotation is a secret's rotation settings and progress. It is written only behind formats.Functions.
type rotation struct {
	Enabled bool `json:"enabled,omitzero"`
	// Function is an ARN. A managed secret has none.
	Function string        `json:"function,omitzero"`
	Rules    rotationRules `json:"rules,omitzero"`
	Last     time.Time     `json:"last,omitzero"`
	Next     time.Time     `json:"next,omitzero"`
	Run      rotationRun   `json:"run,omitzero"`
}

// rotationRun is a rotation that has started and not finished. It is zero if there is none.
type rotationRun struct {
	// Token is the ID of the new version.
	Token string `json:"token"`
	// Step is the number of steps that have succeeded.
	Step     int `json:"step,omitzero"`
	Attempts int `json:"attempts,omitzero"`
	// Due is when to run the step. It is zero after maxAttempts, and while a service rotates its managed secret.
	Due time.Time `json:"due,omitzero"`
	// Failure describes the last failed attempt.
	Failure string `json:"failure,omitzero"`
}

// rotationDue returns when the rotation loop next has work for a secret, or the zero time.
func (c *secret) rotationDue() time.Time {
	switch r := c.Rotation; {
	case !r.Enabled || !c.Deleted.IsZero():
		return time.Time{}
	case !r.Run.Due.IsZero():
		return r.Run.Due
	default:
		return r.Next
	}
}

// unfinishedVersion returns the ID of the version that an earlier rotation has not made current, or "".
func (c *secret) unfinishedVersion() string {
	if c.manager() != "" {
		return c.Rotation.Run.Token
	}
	if pending := c.Stages[stagePending]; pending != c.Stages[stageCurrent] {
		return pending
	}
	return ""
}

// startRotation starts a rotation to a new version, or to the unfinished one. An empty token is generated.
func (c *secret) startRotation(token string, now time.Time) error {
	if unfinished := c.unfinishedVersion(); unfinished != "" {
		token = unfinished
	} else if token == "" {
		token = resource.NewUUID()
	}
	c.Rotation.Run = rotationRun{Token: token, Due: now}
	c.Rotation.Next = c.Rotation.Rules.next(now)
	if c.manager() != "" {
		return nil
	}
	// Rotation functions expect the label before they have stored a value.
	return c.label(stagePending, token)
}

// finishRotation records that the run's version has become current.
func (c *secret) finishRotation(now time.Time) {
	if c.Stages[stagePending] == c.Rotation.Run.Token {
		delete(c.Stages, stagePending)
	}
	c.Rotation.Run = rotationRun{}
	c.Rotation.Last = now
	if c.Rotation.Enabled {
		c.Rotation.Next = c.Rotation.Rules.next(now)
	}
}

// fail records a failed attempt, and schedules the next one.
func (r *rotationRun) fail(reason string, now time.Time) {
	r.Due = now.Add(firstRetry << (2 * r.Attempts))
	r.Attempts++
	r.Failure = reason
	if r.Attempts >= maxAttempts {
		r.Due = time.Time{}
	}
}
