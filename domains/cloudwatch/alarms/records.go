package alarms

import (
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// Bucket has the alarms, their unfinished work and the dashboards. Every daemon keeps it in memory.
	Bucket = "spinifex-alarms"
	// HistoryBucket has the history of alarms, which is read only on request.
	HistoryBucket = "spinifex-alarm-history"
)

const (
	version       = 1
	kindAlarm     = "alarm"
	kindAction    = "action"
	kindJournal   = "journal"
	kindDelay     = "delay"
	kindDashboard = "dashboard"

	byChild records.Field = "child"
	byType  records.Field = "type"

	stateOK           = cloudwatchapi.StateOK
	stateAlarm        = cloudwatchapi.StateAlarm
	stateInsufficient = cloudwatchapi.StateInsufficientData
)

func kinds() records.Kinds {
	return records.NewKinds(
		records.Of[alarm](version),
		records.Of[pendingAction](version),
		records.Of[journal](version),
		records.Of[delay](version),
		records.Of[dashboard](version),
	)
}

// alarm is a metric alarm or a composite alarm. Its ID is the resource.NameID of its name.
type alarm struct {
	resource.Head
	Name string `json:"name"`
	ARN  string `json:"arn"`
	configuration
	State       state       `json:"state"`
	Suppression suppression `json:"suppression,omitzero"`
	// Fault is the latest failure of an action, until that action succeeds or the alarm is updated.
	Fault fault `json:"fault,omitzero"`
}

// configuration is the part of an alarm that an update replaces. It has either Metric or Composite.
type configuration struct {
	Configured          time.Time `json:"configured"`
	Description         *string   `json:"description,omitzero"`
	ActionsEnabled      bool      `json:"actions_enabled"`
	OKActions           []string  `json:"ok_actions,omitzero"`
	AlarmActions        []string  `json:"alarm_actions,omitzero"`
	InsufficientActions []string  `json:"insufficient_actions,omitzero"`

	// Metric has only the members that say what is evaluated.
	Metric    *api.MetricAlarm `json:"metric,omitzero"`
	Composite *composite       `json:"composite,omitzero"`
}

type composite struct {
	Rule string `json:"rule"`
	// Children are the sorted names of the alarms in Rule.
	Children []string `json:"children,omitzero"`
	// Suppressor is a name or an ARN, as the user gave it.
	Suppressor       string `json:"suppressor,omitzero"`
	WaitSeconds      int32  `json:"wait_seconds,omitzero"`
	ExtensionSeconds int32  `json:"extension_seconds,omitzero"`
}

type state struct {
	Value      string `json:"value"`
	Reason     string `json:"reason"`
	ReasonData string `json:"reason_data,omitzero"`
	// Since is the time of the transition. It is later than that of the previous one, whatever the nodes' clocks say.
	Since time.Time `json:"since"`
	// Forced is the time of SetAlarmState, or zero for a state that was evaluated.
	Forced time.Time `json:"forced,omitzero"`
	// ForcedInputs identifies the inputs of a composite alarm at that time. The state lasts until they change.
	ForcedInputs uint64 `json:"forced_inputs,omitzero"`
}

// suppression says why a composite alarm does not execute actions.
type suppression struct {
	// By is a value of ActionsSuppressedBy, or empty.
	By string `json:"by,omitzero"`
	// Until ends a wait period or an extension period.
	Until time.Time `json:"until,omitzero"`
	// HeldFrom is the previous state, if the actions of the current one have not been executed yet.
	HeldFrom string `json:"held_from,omitzero"`
}

type fault struct {
	Action string    `json:"action"`
	Reason string    `json:"reason"`
	At     time.Time `json:"at"`
}

// Kind implements records.Record.
func (*alarm) Kind() string { return kindAlarm }

// IndexTerms implements records.Indexed.
func (a *alarm) IndexTerms() []records.Term {
	terms := []records.Term{byType.Is(a.alarmType())}
	if a.Composite != nil {
		for _, child := range a.Composite.Children {
			terms = append(terms, byChild.Is(child))
		}
	}
	return terms
}

func (c *configuration) alarmType() string {
	if c.Composite != nil {
		return api.AlarmTypeCompositeAlarm
	}
	return api.AlarmTypeMetricAlarm
}

// actionsOf returns the actions of a state, whether or not they are enabled.
func (c *configuration) actionsOf(value string) []string {
	switch value {
	case stateOK:
		return c.OKActions
	case stateAlarm:
		return c.AlarmActions
	}
	return c.InsufficientActions
}

func (c *configuration) allActions() []string {
	return slices.Concat(c.OKActions, c.AlarmActions, c.InsufficientActions)
}

func findAlarm(snap *records.Snapshot, name string) *alarm {
	return records.Find[alarm](snap, resource.NameID(name))
}

// head begins the records that are not resources.
type head struct {
	Version int    `json:"version"`
	Account string `json:"account"`
	ID      string `json:"id"`
}

// Owner implements records.Record.
func (h *head) Owner() (account, id string) { return h.Account, h.ID }

// pendingAction is an action of a state change that has not been executed yet. IDs sort by time.
type pendingAction struct {
	head
	Created   time.Time `json:"created"`
	AlarmName string    `json:"alarm_name"`
	AlarmARN  string    `json:"alarm_arn"`
	AlarmType string    `json:"alarm_type"`
	// Target is the action's ARN.
	Target string `json:"target"`
	State  string `json:"state"`

	// Subject and Message are for a topic, Message also for a function, and Instance for an EC2 action.
	Subject  string `json:"subject,omitzero"`
	Message  string `json:"message,omitzero"`
	Instance string `json:"instance,omitzero"`
	// Threshold, Values and PeriodEnd are for a scaling policy.
	Threshold float64   `json:"threshold,omitzero"`
	Values    []float64 `json:"values,omitzero"`
	PeriodEnd time.Time `json:"period_end,omitzero"`
}

// Kind implements records.Record.
func (*pendingAction) Kind() string { return kindAction }

// journal has the history of one transaction, until the worker has moved it to HistoryBucket.
type journal struct {
	head
	Items []historyItem `json:"items"`
}

// Kind implements records.Record.
func (*journal) Kind() string { return kindJournal }

// delayID is the ID of an account's only delay.
const delayID = "late"

// delay exists while evaluations are late. It is stored, because the doctor may ask another node than the leader.
type delay struct {
	head
	Count int `json:"count"`
	// AlarmIDs is sorted, and has the first maxDelayedIDs of them.
	AlarmIDs []string `json:"alarm_ids"`
	Reason   string   `json:"reason"`
}

// Kind implements records.Record.
func (*delay) Kind() string { return kindDelay }

// dashboard is a dashboard. Its ID is the resource.NameID of its name.
type dashboard struct {
	resource.Head
	Name     string    `json:"name"`
	Modified time.Time `json:"modified"`
	// Body is compressed with gzip. Size is its original length.
	Body []byte `json:"body"`
	Size int    `json:"size"`
}

// Kind implements records.Record.
func (*dashboard) Kind() string { return kindDashboard }
