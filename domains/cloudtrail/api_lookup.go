package cloudtrail

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// mostEvents is the largest page, and what a call gets that does not say.
const mostEvents = 50

// LookupEvents answers the account's changes of the last 90 days, the latest first. A page may have fewer events
// than there are, or none, and still a token for the next.
func (s *Service) LookupEvents(ctx context.Context, call *aws.Call, in *api.LookupEventsRequest) (*api.LookupEventsResponse, error) {
	if len(in.LookupAttributes) > 1 {
		return nil, aws.Errorf(api.CodeInvalidLookupAttributesException, "You can only use one lookup attribute at a time.")
	}
	if in.StartTime != nil && in.EndTime != nil && in.EndTime.Before(*in.StartTime) {
		return nil, aws.Errorf(api.CodeInvalidTimeRangeException, "The start time must be before the end time.")
	}
	out := &api.LookupEventsResponse{Events: []api.Event{}}
	if in.EventCategory != nil { // there are no insights
		return out, nil
	}
	back := auditlog.Back{Account: call.Account, Most: mostEvents, Match: matcher(in)}
	if in.StartTime != nil {
		back.Since = *in.StartTime
	}
	if in.MaxResults != nil {
		back.Most = int(*in.MaxResults)
	}
	binding, err := bindingOf(call, in)
	if err != nil {
		return nil, err
	}
	if in.NextToken != nil {
		text, err := s.deps.Sealer.Open(*in.NextToken, binding)
		if err == nil {
			back.Before, err = strconv.ParseUint(string(text), 10, 64)
		}
		if err != nil {
			return nil, aws.Errorf(api.CodeInvalidNextTokenException, "The token is not valid for this request: it must be one that LookupEvents returned for the same parameters.")
		}
	}
	events, next, err := s.deps.Look(ctx, back)
	if err != nil {
		return nil, aws.Unavailable("The events cannot be read now; try again.").WithCause(err)
	}
	for _, e := range events {
		one, err := eventOf(e)
		if err != nil {
			return nil, err
		}
		out.Events = append(out.Events, one)
	}
	if next > 0 {
		token, err := s.deps.Sealer.Seal(strconv.AppendUint(nil, next, 10), binding)
		if err != nil {
			return nil, err
		}
		out.NextToken = &token
	}
	return out, nil
}

// bindingOf is what a token is good for: the account and what the call asks for, but for the size of the page.
func bindingOf(call *aws.Call, in *api.LookupEventsRequest) (string, error) {
	filters := *in
	filters.NextToken, filters.MaxResults = nil, nil
	text, err := json.Marshal(filters)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(text)
	return "cloudtrail LookupEvents\x00" + call.Account + "\x00" + hex.EncodeToString(sum[:]), nil
}

// matcher says whether an event is asked for, but for the start time.
func matcher(in *api.LookupEventsRequest) func(auditlog.Event) bool {
	has := func(auditlog.Event) bool { return true }
	if len(in.LookupAttributes) == 1 {
		want := *in.LookupAttributes[0].AttributeValue
		get := attribute(*in.LookupAttributes[0].AttributeKey)
		has = func(e auditlog.Event) bool { return slices.Contains(get(e), want) }
	}
	return func(e auditlog.Event) bool {
		return (in.EndTime == nil || !e.Time.After(in.EndTime.Add(time.Second-1))) && has(e) // clients say whole seconds
	}
}

// attribute returns what an event has of a lookup attribute.
func attribute(key string) func(auditlog.Event) []string {
	one := func(get func(auditlog.Event) string) func(auditlog.Event) []string {
		return func(e auditlog.Event) []string { return []string{get(e)} }
	}
	switch key {
	case api.LookupAttributeKeyEventId:
		return one(func(e auditlog.Event) string { return e.ID })
	case api.LookupAttributeKeyEventName:
		return func(e auditlog.Event) []string { return []string{eventNameOf(e), e.Action} }
	case api.LookupAttributeKeyReadOnly:
		return one(func(e auditlog.Event) string { return strconv.FormatBool(e.ReadOnly) })
	case api.LookupAttributeKeyUsername:
		return one(func(e auditlog.Event) string { return identityOf(e).name() })
	case api.LookupAttributeKeyEventSource:
		return one(sourceOf)
	case api.LookupAttributeKeyAccessKeyId:
		return one(func(e auditlog.Event) string { return e.AccessKeyID })
	}
	return func(e auditlog.Event) []string {
		var out []string
		for _, arn := range e.Resources {
			typ, name := resourceOf(arn)
			if key == api.LookupAttributeKeyResourceType {
				out = append(out, typ)
			} else {
				out = append(out, name, arn)
			}
		}
		return out
	}
}
