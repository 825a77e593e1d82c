package usage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const (
	// A Survey lists maxAccounts accounts and maxQuotas quotas, each with maxResources resources.
	maxAccounts  = 5
	maxQuotas    = 50
	maxResources = 3
	// nearlyFull is the part of a limit from which an account counts as being at its quota. Its use rarely equals the
	// limit, because the write that would cross it is rejected whole.
	nearlyFull = 0.9

	requestTimeout = 8 * time.Second
)

// Survey says who uses the storage.
type Survey struct {
	// Largest are the accounts that store most. MoreAtQuota counts the quotas that AtQuota has no room for.
	Largest     []Consumer `json:"largest,omitzero"`
	AtQuota     []Consumer `json:"at_quota,omitzero"`
	MoreAtQuota int        `json:"more_at_quota,omitzero"`
	// Incomplete says why a service could not be measured.
	Incomplete string `json:"incomplete,omitzero"`
}

// Consumer is what an account stores, with its largest resources.
type Consumer struct {
	Account string `json:"account"`
	// Dimension and Limit are set in Survey.AtQuota.
	Dimension string `json:"dimension,omitzero"`
	Limit     int64  `json:"limit,omitzero"`
	// Provisioned is set in Survey.Largest for volumes and snapshots, which may take far less space than their size.
	Provisioned bool              `json:"provisioned,omitzero"`
	Bytes       int64             `json:"bytes"`
	Resources   []quotaapi.Stored `json:"resources"`
}

type sampleRequest struct {
	// Record asks for a stored sample. Any other request writes nothing, and so works on a full disk.
	Record  bool `json:"record,omitzero"`
	Largest bool `json:"largest,omitzero"`
}

// sampleMethod is served only by the leader.
func sampleMethod() rpc.Method[sampleRequest, Survey] {
	return rpc.Method[sampleRequest, Survey]{
		Subject:  "spinifex.usage.sample",
		Route:    rpc.AllDaemons,
		Request:  rpc.JSON[sampleRequest]{},
		Response: rpc.Envelope[Survey]{Field: "survey"},
		Parallel: 4,
		Timeout:  requestTimeout,
	}
}

func askLeader(ctx context.Context, conn *messaging.Conn, request sampleRequest) (Survey, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+time.Second)
	defer cancel()
	return sampleMethod().Call(ctx, rpc.Endpoint{Conn: conn}, request)
}

// Refresh brings the history and the counters of measured quotas up to date.
func Refresh(ctx context.Context, conn *messaging.Conn) error {
	_, err := askLeader(ctx, conn, sampleRequest{Record: true})
	switch {
	case errors.Is(err, messaging.ErrNoResponders):
		return errors.New("no daemon is measuring usage, as during a failover or an upgrade; try again in a minute")
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("the daemon that measures usage did not respond in time; try again in a minute")
	}
	return err
}

// TakeSurvey returns the accounts at their storage quotas, and if asked for also the largest accounts.
func TakeSurvey(ctx context.Context, conn *messaging.Conn, largest bool) (Survey, error) {
	return askLeader(ctx, conn, sampleRequest{Largest: largest})
}

func (l *leader) serve(ctx context.Context, _ string, request sampleRequest) (Survey, error) {
	switch {
	case !l.Host.FormatEnabled(formats.StorageQuotas):
		return Survey{}, fmt.Errorf("usage reports %w", formats.ErrNotEnabled)
	case request.Record:
		return Survey{}, l.sample(ctx)
	case request.Largest || l.Quotas.Enforced():
		return l.survey(ctx, request.Largest)
	}
	return Survey{}, nil
}

func (m Meter) survey(ctx context.Context, largest bool) (Survey, error) {
	var survey Survey
	resources, err := m.inventory(ctx)
	if err != nil {
		survey.Incomplete = err.Error()
	}
	slices.SortFunc(resources, func(a, b quotaapi.Stored) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Resource, b.Resource))
	})
	if largest {
		survey.Largest = slices.Concat(largestAccounts(resources, false), largestAccounts(resources, true))
	}
	byQuota := func(r quotaapi.Stored) (string, bool) { return r.Dimension, r.Dimension != "" }
	for _, c := range consumers(resources, byQuota) {
		if c.Limit, err = m.Quotas.Limit(ctx, c.Account, c.Dimension); err != nil {
			return Survey{}, err
		}
		switch {
		case c.Limit == quotaapi.Unlimited || float64(c.Bytes) < nearlyFull*float64(c.Limit):
		case len(survey.AtQuota) < maxQuotas:
			survey.AtQuota = append(survey.AtQuota, c)
		default:
			survey.MoreAtQuota++
		}
	}
	return survey, nil
}

// largestAccounts ranks either written or provisioned bytes, so that an empty volume cannot hide a full bucket.
func largestAccounts(resources []quotaapi.Stored, provisioned bool) []Consumer {
	all := consumers(resources, func(r quotaapi.Stored) (string, bool) {
		return "", provisioned == (r.Category == quotaapi.Volumes || r.Category == quotaapi.Snapshots)
	})
	for i := range all {
		all[i].Provisioned = provisioned
	}
	return all[:min(len(all), maxAccounts)]
}

// consumers sums the chosen resources by account and dimension. Both resources and the result have the largest first.
func consumers(resources []quotaapi.Stored, choose func(quotaapi.Stored) (dimension string, chosen bool)) []Consumer {
	byKey := map[[2]string]Consumer{}
	for _, r := range resources {
		dimension, chosen := choose(r)
		if !chosen {
			continue
		}
		key := [2]string{r.Account, dimension}
		c := byKey[key]
		c.Account = r.Account
		c.Dimension = dimension
		c.Bytes += r.Bytes
		if len(c.Resources) < maxResources {
			c.Resources = append(c.Resources, r)
		}
		byKey[key] = c
	}
	return slices.SortedFunc(maps.Values(byKey), func(a, b Consumer) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Account+a.Dimension, b.Account+b.Dimension))
	})
}
