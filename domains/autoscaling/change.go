package autoscaling

import (
	"fmt"
	"slices"
	"strings"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	// maxEffects bounds the activities and events of one decision, which must fit into one atomic batch.
	maxEffects = 30
	maxCause   = 1023
	maxMessage = 255

	minBackoff = 5 * time.Second
	maxBackoff = 5 * time.Minute

	statusSuccessful = api.ScalingActivityStatusCodeSuccessful
	statusFailed     = api.ScalingActivityStatusCodeFailed
	statusCancelled  = api.ScalingActivityStatusCodeCancelled
)

// change is a modification of one group, with everything that is stored in the same batch. Its methods do no I/O.
type change struct {
	group *group
	arn   string
	now   time.Time
	// stored returns an activity that an earlier change has written, or nil.
	stored func(id string) *activity
	// elapsed replaces the difference to now in a change that decides by delays. See futureStarts.
	elapsed func(start time.Time) time.Duration

	activities []*activity
	events     []events.Event
	notices    []notice
}

// full reports whether the remaining work must wait for the next change.
func (c *change) full() bool { return len(c.activities)+len(c.events) >= maxEffects }

// since returns how long ago a delay started.
func (c *change) since(start time.Time) time.Duration {
	if c.elapsed != nil {
		return c.elapsed(start)
	}
	return c.now.Sub(start)
}

// at begins a sentence of an activity's cause.
func (c *change) at(format string, args ...any) string {
	return "At " + c.now.UTC().Format(time.RFC3339) + " " + fmt.Sprintf(format, args...)
}

func (c *change) enter(m *member, state string) {
	m.State = state
	m.Since = c.now
	m.Actions = nil
}

// begin moves a member into a state and starts its activity. An activity that is still in progress is cancelled.
func (c *change) begin(m *member, state, description, cause string) *activity {
	c.end(m, statusCancelled, "Another activity of the instance has started.")
	c.enter(m, state)
	a := &activity{
		Head:        resource.Head{Account: c.group.Account, ID: resource.NewUUID(), Created: c.now},
		Group:       c.group.ID,
		Description: description,
		Cause:       clip(cause, maxCause),
		Zone:        m.Zone,
		Subnet:      m.Subnet,
	}
	m.Activity = a.ID
	c.activities = append(c.activities, a)
	return a
}

// editActivity returns the member's activity for modification, or nil if it has none.
func (c *change) editActivity(m *member) *activity {
	if m.Activity == "" {
		return nil
	}
	if a := first(c.activities, func(a *activity) bool { return a.ID == m.Activity }); a != nil {
		return a
	}
	stored := c.stored(m.Activity)
	if stored == nil {
		return nil
	}
	edited := *stored
	c.activities = append(c.activities, &edited)
	return &edited
}

// end finishes the member's activity and returns it, or nil if it has none.
func (c *change) end(m *member, status, message string) *activity {
	a := c.editActivity(m)
	m.Activity = ""
	if a != nil {
		a.Status = status
		a.Message = clip(message, maxMessage)
		a.Ended = c.now
	}
	return a
}

func (c *change) remove(m *member) {
	c.group.Members = slices.DeleteFunc(c.group.Members, func(other *member) bool { return other == m })
}

// terminate starts to take a member out of service for good.
func (c *change) terminate(m *member, cause string) *activity {
	return c.begin(m, stateTerminating, "Terminating EC2 instance: "+m.ID, cause)
}

// setDesired changes the desired capacity. who completes "At <time>", as in "a user request update".
func (c *change) setDesired(desired int, who string) {
	g := c.group
	if desired != g.Desired {
		g.Cause = c.at("%s changing the desired capacity from %d to %d.", clip(who, maxCause/2), g.Desired, desired)
		g.Desired = desired
	}
}

// launchFailed gives up on a pending member, terminates its instance if it has one, and delays further launches. code
// is set if EC2 has refused the launch.
func (c *change) launchFailed(m *member, status, code, reason string) {
	g := c.group
	c.announce(m, c.end(m, status, reason), launchError)
	if m.ID == "" {
		c.remove(m)
	} else {
		c.terminate(m, c.at("an instance was taken out of service in response to a launch failure."))
	}
	if dependsOnLocation(code) {
		g.setLocationFailed(m, c.now)
	}
	for _, other := range g.Members {
		other.Misplaced = false // its replacement would go to a zone that has enough instances
	}
	g.LaunchFailed = c.now
	g.Backoff.Code = code
	g.Backoff.Reason = clip(reason, maxMessage)
	if !g.Backoff.lasts(c.now) { // launches that were started together count once
		g.Backoff.Until = c.now.Add(retry.Backoff{Min: minBackoff, Max: maxBackoff}.Delay(g.Backoff.Failures))
		g.Backoff.Failures++
	}
}

// dependsOnLocation reports whether a launch that EC2 has refused with a code may succeed in another subnet.
func dependsOnLocation(code string) bool {
	return strings.HasPrefix(code, "Insufficient") || strings.Contains(code, "Subnet") || code == "MissingInput"
}

func (g *group) setLocationFailed(m *member, at time.Time) {
	for i, l := range g.Locations {
		if l.Zone == m.Zone && (l.Subnet == "" || l.Subnet == m.Subnet) {
			g.Locations[i].Failed = at
		}
	}
}

// handBack gives up on a pending member that a user has brought in, without terminating it.
func (c *change) handBack(m *member, state, reason string) {
	description := "Detaching EC2 instance: "
	if state == stateEnteringStandby {
		description = "Moving EC2 instance to Standby: "
	}
	c.end(m, statusFailed, reason)
	c.begin(m, state, description+m.ID, c.at("instance %s could not be put into service.", m.ID))
	c.setDesired(max(c.group.Min, c.group.Desired-1), "an instance could not be put into service,")
}

// clip cuts a text to a number of characters.
func clip(text string, limit int) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit])
	}
	return text
}
