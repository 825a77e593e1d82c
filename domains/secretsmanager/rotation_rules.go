package secretsmanager

import (
	"strconv"
	"strings"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/schedule"
)

const (
	minRotationInterval = 4 * time.Hour
	maxRotationInterval = 1000 * 24 * time.Hour
)

// rotationRules say when a secret is rotated. With the zero value it is rotated only on request.
type rotationRules struct {
	Days       int64  `json:"days,omitzero"`
	Expression string `json:"expression,omitzero"`
	// Window is only reported. A rotation starts at the beginning of its window.
	Window string `json:"window,omitzero"`
}

func parseRules(in *api.RotationRulesType, now time.Time) (rotationRules, error) {
	rules := rotationRules{
		Days:       resource.Value(in.AutomaticallyAfterDays),
		Expression: resource.Value(in.ScheduleExpression),
		Window:     resource.Value(in.Duration),
	}
	if (rules.Days == 0) == (rules.Expression == "") {
		return rules, invalid("RotationRules must have either AutomaticallyAfterDays or ScheduleExpression.")
	}
	if rules.Window != "" {
		number, inHours := strings.CutSuffix(rules.Window, "h")
		hours, err := strconv.Atoi(number)
		if !inHours || err != nil || hours < 1 || hours > 24 {
			return rules, invalid("The Duration of the rotation window must be from 1h to 24h.")
		}
	}
	if rules.Expression == "" {
		return rules, nil
	}
	return rules, checkExpression(rules.Expression, now)
}

func checkExpression(text string, now time.Time) error {
	expression, err := schedule.Parse(text, "")
	if err != nil {
		return invalid("The ScheduleExpression is not valid: %s", err)
	}
	if period := expression.Period(); period != 0 {
		if strings.Contains(text, "minute") || period < minRotationInterval || period > maxRotationInterval {
			return invalid("The rate of a rotation must be in hours or days, from 4 hours to 1000 days.")
		}
		return nil
	}
	if !strings.HasPrefix(text, "cron(0 ") || !strings.HasSuffix(text, " *)") {
		return invalid("The ScheduleExpression must be a rate, or a cron expression with minute 0 and year *.")
	}
	previous, occurs := expression.Next(now, now)
	if !occurs {
		return invalid("The ScheduleExpression never occurs.")
	}
	const samples = 12 // more than the rotations of two days
	for range samples {
		next, occurs := expression.Next(now, previous)
		if !occurs {
			break
		}
		if next.Sub(previous) < minRotationInterval {
			return invalid("Rotations must be at least 4 hours apart.")
		}
		previous = next
	}
	return nil
}

// next returns the time of the rotation that follows one at the given time, or the zero time.
func (r rotationRules) next(after time.Time) time.Time {
	if r.Days != 0 {
		return after.AddDate(0, 0, int(r.Days))
	}
	expression, err := schedule.Parse(r.Expression, "")
	if err != nil { // there are no rules
		return time.Time{}
	}
	next, _ := expression.Next(after, after) // zero if there is none
	return next
}

func (r rotationRules) view() *api.RotationRulesType {
	if r == (rotationRules{}) {
		return nil
	}
	return &api.RotationRulesType{
		AutomaticallyAfterDays: resource.Optional(r.Days),
		ScheduleExpression:     resource.Optional(r.Expression),
		Duration:               resource.Optional(r.Window),
	}
}
