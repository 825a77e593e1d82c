package cloudtrail

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// trailARN returns the ARN of a trail that is given by name or by ARN.
func trailARN(region, account, name string) string {
	if strings.HasPrefix(name, "arn:aws:cloudtrail:") {
		return name
	}
	return aws.ARN{Service: api.Service, Region: region, Account: account, Resource: kindTrail + "/" + name}.String()
}

func (s *Service) arnOf(t *trail) string { return trailARN(s.host.Region, t.Account, t.Name) }

// liveTrails returns an account's trails, sorted by name.
func liveTrails(now *records.Snapshot) []*trail {
	all := slices.SortedFunc(records.Each[trail](now), func(a, b *trail) int { return strings.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(all, func(t *trail) bool { return t.Deleted })
}

func (s *Service) trails() resource.Type[*trail] {
	return s.trailsMissingAs(api.CodeTrailNotFoundException)
}

// trailsMissingAs describes trails. code is the error for a missing one, which differs in the operations on tags.
func (s *Service) trailsMissingAs(code string) resource.Type[*trail] {
	notFound := func(name string) error { return aws.Errorf(code, "Unknown trail: %s", resource.Clip(name)) }
	return resource.Type[*trail]{
		Service:  api.Service,
		Name:     kindTrail,
		Region:   s.host.Region,
		Records:  s.records,
		ARNOf:    s.arnOf,
		NotFound: notFound,
		Lookup: func(now *records.Snapshot, name string) (*trail, error) {
			for _, t := range liveTrails(now) {
				if t.Name == name || s.arnOf(t) == name {
					return t, nil
				}
			}
			return nil, notFound(name)
		},
		Hidden: func(_ *records.Snapshot, t *trail) bool { return t.Deleted },

		Tags: resource.StandardTags(api.CodeInvalidTagParameterException, api.CodeTagsLimitExceededException, "trail"),

		TagAction:   api.OpAddTags,
		UntagAction: api.OpRemoveTags,
	}
}

// read returns the current records of an account, or an error if any of them is unreadable.
func (s *Service) read(ctx context.Context, account string) (*records.Snapshot, error) {
	now, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	return now, now.Fault()
}

func (s *Service) change(ctx context.Context, account string, decide func(*records.Tx) error) error {
	_, err := records.Change(ctx, s.records, func(tx *records.Tx) (any, error) { return nil, decide(tx) }, account)
	return resource.StoreError(api.Service, err)
}

func (s *Service) edit(ctx context.Context, call *aws.Call, name string, change func(*trail)) error {
	_, err := s.trails().Edit(ctx, call, name, func(_ *records.Tx, t *trail) error {
		change(t)
		return nil
	})
	return err
}
