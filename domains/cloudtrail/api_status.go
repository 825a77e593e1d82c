package cloudtrail

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// lossMemory is how long a trail reports that it may have missed events.
const lossMemory = 24 * time.Hour

// StartLogging makes a trail deliver the events from now on.
func (s *Service) StartLogging(
	ctx context.Context, call *aws.Call, in *api.StartLoggingRequest,
) (*api.StartLoggingResponse, error) {
	return &api.StartLoggingResponse{}, s.edit(ctx, call, *in.Name, (*trail).start)
}

// StopLogging makes a trail deliver only the events up to this call.
func (s *Service) StopLogging(
	ctx context.Context, call *aws.Call, in *api.StopLoggingRequest,
) (*api.StopLoggingResponse, error) {
	return &api.StopLoggingResponse{}, s.edit(ctx, call, *in.Name, (*trail).stop)
}

// GetTrailStatus returns the results of a trail's latest deliveries.
func (s *Service) GetTrailStatus(
	ctx context.Context, call *aws.Call, in *api.GetTrailStatusRequest,
) (*api.GetTrailStatusResponse, error) {
	t, err := s.trails().Get(ctx, call, *in.Name)
	if err != nil {
		return nil, err
	}
	p := progressOf(s.records.Snapshot(t.Account), t)
	out := &api.GetTrailStatusResponse{
		IsLogging:                         new(t.logging()),
		StartLoggingTime:                  resource.Optional(t.latest().Start),
		LatestDeliveryTime:                resource.Optional(p.Files.Outcome.Succeeded),
		LatestDeliveryError:               resource.Optional(p.Files.Outcome.Error),
		LatestCloudWatchLogsDeliveryTime:  resource.Optional(p.Logs.Outcome.Succeeded),
		LatestCloudWatchLogsDeliveryError: resource.Optional(p.Logs.Outcome.Error),
		LatestDigestDeliveryTime:          resource.Optional(p.Digest.Succeeded),
		LatestDigestDeliveryError:         resource.Optional(p.Digest.Error),
		LatestNotificationTime:            resource.Optional(p.Notification.Succeeded),
		LatestNotificationError:           resource.Optional(p.Notification.Error),
	}
	for _, logged := range t.Periods {
		if !logged.Stop.IsZero() {
			out.StopLoggingTime = &logged.Stop
		}
	}
	if out.LatestDeliveryError == nil && time.Since(p.Lost) < lossMemory {
		out.LatestDeliveryError = new("EventsTrimmed")
	}
	return out, nil
}

// findProblems reports the trails whose deliveries fail. It does no I/O.
func (s *Service) findProblems(context.Context) (problems []domainapi.Problem, err error) {
	for _, now := range s.records.Snapshots() {
		err = errors.Join(err, now.Fault())
		for _, t := range liveTrails(now) {
			if faults := faultsOf(progressOf(now, t)); len(faults) > 0 {
				problems = append(problems, domainapi.Problem{
					Account:  t.Account,
					Resource: "trail " + t.Name,
					Severity: domainapi.Warning,
					Detail:   strings.Join(faults, ", and "),
					Remedy:   "aws cloudtrail get-trail-status --name " + t.Name,
					Grace:    time.Minute,
				})
			}
		}
	}
	return problems, err
}

func faultsOf(p progress) (faults []string) {
	add := func(what string, o outcome) {
		if o.Error != "" {
			faults = append(faults, fmt.Sprintf("cannot deliver %s (%s)", what, o.Error))
		}
	}
	add("log files", p.Files.Outcome)
	add("to its log group", p.Logs.Outcome)
	add("digests", p.Digest)
	add("notifications", p.Notification)
	if time.Since(p.Lost) < lossMemory {
		faults = append(faults, "may have missed events that the audit log dropped before their delivery")
	}
	return faults
}
