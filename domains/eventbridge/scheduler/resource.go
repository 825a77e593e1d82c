package scheduler

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/scheduler"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// groupType is the resource type of groups in ARNs.
const groupType = "schedule-group"

func groupARN(region, account, name string) string {
	return aws.ARN{Service: signingName, Region: region, Account: account, Resource: groupType + "/" + name}.String()
}

func scheduleARN(region, account, path string) string {
	return aws.ARN{Service: signingName, Region: region, Account: account, Resource: kindSchedule + "/" + path}.String()
}

func (s *Service) groups() resource.Type[*group] {
	missing := func(name string) error { return notFound("Schedule group", name) }
	return resource.Type[*group]{
		Service: signingName,
		Name:    groupType,
		Kind:    kindGroup,
		Region:  s.host.Region,
		Records: s.records,
		ARNOf:   func(g *group) string { return groupARN(s.host.Region, g.Account, g.Name) },
		Lookup: func(snap *records.Snapshot, name string) (*group, error) {
			name = strings.TrimPrefix(name, groupARN(s.host.Region, snap.Account, ""))
			if g := records.Find[group](snap, resource.NameID(name)); g != nil {
				return g, nil
			}
			return nil, missing(name)
		},
		NotFound: missing,
		Hidden:   func(_ *records.Snapshot, g *group) bool { return g.Deleting },
		Tags:     resource.StandardTags(api.CodeValidationException, "", "schedule group"),
		Quota:    quota("scheduler.groups", "Number of schedule groups", "schedule groups", 500),
	}
}

// schedules is only for authorization and the quota. Its Lookup never fails, so that the tags of the group also apply
// to a schedule that does not exist yet.
func (s *Service) schedules() resource.Type[*schedule] {
	return resource.Type[*schedule]{
		Service: signingName,
		Name:    kindSchedule,
		Region:  s.host.Region,
		Records: s.records,
		ARNOf:   func(sc *schedule) string { return scheduleARN(s.host.Region, sc.Account, sc.path()) },
		Lookup: func(snap *records.Snapshot, path string) (*schedule, error) {
			sc := &schedule{Head: resource.Head{Account: snap.Account}}
			path = strings.TrimPrefix(path, scheduleARN(s.host.Region, snap.Account, ""))
			sc.Group, sc.Name, _ = strings.Cut(path, "/")
			if g, err := findGroup(snap, sc.Group); err == nil {
				sc.Tags = g.Tags
			}
			return sc, nil
		},
		NotFound: func(name string) error { return notFound("Schedule", name) },
		Quota:    quota("scheduler.schedules", "Number of schedules", "schedules", 100_000),
	}
}

func quota(dimension, title, plural string, limit int64) *resource.Quota {
	return &resource.Quota{
		Dimension: dimension,
		Title:     title,
		Default:   limit,
		Bucket:    Bucket,
		Denied: func(limit int64) *aws.Error {
			return aws.Errorf(api.CodeServiceQuotaExceededException,
				"The account can have at most %d %s.", limit, plural)
		},
	}
}
