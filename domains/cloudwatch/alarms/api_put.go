package alarms

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// maxParents bounds the composite alarms that refer to one alarm.
	maxParents = 150
	// maxConfigurationBytes keeps every event and message of an alarm within the limits of EventBridge and SNS.
	maxConfigurationBytes = 64 << 10

	initialReason = "Unchecked: Initial alarm creation"
)

// PutMetricAlarm creates a metric alarm, or replaces its configuration and keeps its state and tags.
func (s *Service) PutMetricAlarm(ctx context.Context, call *aws.Call, in *api.PutMetricAlarmInput) (*none, error) {
	definition, err := s.parseDefinition(ctx, call, in)
	if err != nil {
		return nil, err
	}
	config := configuration{
		Description:         in.AlarmDescription,
		ActionsEnabled:      in.ActionsEnabled == nil || *in.ActionsEnabled,
		OKActions:           in.OKActions,
		AlarmActions:        in.AlarmActions,
		InsufficientActions: in.InsufficientDataActions,
		Metric:              definition,
	}
	return &none{}, s.putAlarm(ctx, call, *in.AlarmName, config, in.Tags)
}

// PutCompositeAlarm creates a composite alarm, or replaces its configuration and keeps its state and tags.
func (s *Service) PutCompositeAlarm(
	ctx context.Context, call *aws.Call, in *api.PutCompositeAlarmInput,
) (*none, error) {
	parsed, err := parseRule(*in.AlarmRule, alarmARN(s.host.Region, call.Account, ""))
	if err != nil {
		return nil, err
	}
	definition := &composite{
		Rule:             *in.AlarmRule,
		Children:         parsed.children,
		Suppressor:       resource.Value(in.ActionsSuppressor),
		WaitSeconds:      resource.Value(in.ActionsSuppressorWaitPeriod),
		ExtensionSeconds: resource.Value(in.ActionsSuppressorExtensionPeriod),
	}
	hasSuppressor := definition.Suppressor != ""
	hasWait := in.ActionsSuppressorWaitPeriod != nil
	hasExtension := in.ActionsSuppressorExtensionPeriod != nil
	if hasWait != hasSuppressor || hasExtension != hasSuppressor {
		return nil, invalid("ActionsSuppressor, ActionsSuppressorWaitPeriod and ActionsSuppressorExtensionPeriod " +
			"must be specified together.")
	}
	if definition.WaitSeconds < 0 || definition.ExtensionSeconds < 0 {
		return nil, invalid("ActionsSuppressorWaitPeriod and ActionsSuppressorExtensionPeriod must not be negative.")
	}
	config := configuration{
		Description:         in.AlarmDescription,
		ActionsEnabled:      in.ActionsEnabled == nil || *in.ActionsEnabled,
		OKActions:           in.OKActions,
		AlarmActions:        in.AlarmActions,
		InsufficientActions: in.InsufficientDataActions,
		Composite:           definition,
	}
	return &none{}, s.putAlarm(ctx, call, *in.AlarmName, config, in.Tags)
}

func (s *Service) putAlarm(
	ctx context.Context, call *aws.Call, name string, config configuration, given []api.Tag,
) error {
	if strings.TrimSpace(name) == "" || strings.ContainsFunc(name, unicode.IsControl) {
		return invalid("AlarmName must not be blank or contain control characters.")
	}
	if err := validateActions(call, &config); err != nil {
		return err
	}
	if slices.ContainsFunc(config.allActions(), isFunctionAction) && !s.host.FormatEnabled(formats.Functions) {
		return invalid(formats.NotEnabled, "Functions as actions")
	}
	if err := s.authorizeInstanceActions(ctx, call, &config); err != nil {
		return err
	}
	encoded, err := json.Marshal(config)
	if err != nil || len(encoded) > maxConfigurationBytes {
		return invalid("The configuration of an alarm can have at most %d KiB.", maxConfigurationBytes>>10)
	}
	tags, err := s.alarms().Tags.Add(nil, resource.TagsFrom(given))
	if err != nil {
		return err
	}
	return s.put(ctx, call, kindAlarm, name, s.alarms().Use(), func(c *change) error {
		if err := c.checkBacklog(); err != nil {
			return err
		}
		before := findAlarm(c.snapshot(), name)
		if before != nil && before.alarmType() != config.alarmType() {
			return invalid("The alarm %s is a %s, and its type cannot be changed.", name, before.alarmType())
		}
		grows := before == nil || len(encoded) > len(encode(before.configuration))
		if err := c.checkSize(); grows && err != nil {
			return err
		}
		var a alarm
		if before != nil {
			a = *before
		} else {
			a = alarm{
				Head:  resource.Head{Account: call.Account, ID: resource.NameID(name), Created: c.now, Tags: tags},
				Name:  name,
				ARN:   alarmARN(c.region, call.Account, name),
				State: state{Value: stateInsufficient, Reason: initialReason, Since: c.now},
			}
		}
		a.configuration = config
		a.Fault = fault{}
		if config.Composite != nil {
			if err := checkReferences(c, &a); err != nil {
				return err
			}
			a.State.ForcedInputs = 0
			if before != nil && before.Composite.Suppressor != config.Composite.Suppressor {
				a.Suppression = suppression{HeldFrom: a.Suppression.HeldFrom}
			}
		}
		c.configure(before, &a)
		return nil
	})
}

// checkReferences checks that the children and the suppressor of a composite alarm exist.
func checkReferences(c *change, a *alarm) error {
	snap := c.snapshot()
	var missing []string
	for _, name := range a.Composite.Children {
		if findAlarm(snap, name) == nil {
			missing = append(missing, resource.Clip(name))
		}
		others := 0
		for parent := range records.Where[alarm](snap, byChild.Is(name)) {
			if parent.ID != a.ID {
				others++
			}
		}
		if others >= maxParents {
			return aws.Errorf(api.CodeLimitExceededFault,
				"At most %d composite alarms can refer to the alarm %s.", maxParents, name)
		}
	}
	if len(missing) > 0 {
		return invalid("Could not save the composite alarm as alarms [%s] in the alarm rule do not exist.",
			strings.Join(missing, ", "))
	}
	if a.Composite.Suppressor == "" {
		return nil
	}
	suppressor := findAlarm(snap, nameOf(c.region, c.account, a.Composite.Suppressor))
	if suppressor == nil {
		return invalid("The ActionsSuppressor %s does not exist.", resource.Clip(a.Composite.Suppressor))
	}
	if suppressor.ID == a.ID {
		return invalid("A composite alarm cannot be its own ActionsSuppressor.")
	}
	return nil
}
