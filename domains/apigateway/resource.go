package apigateway

import (
	"context"
	"maps"
	"net/url"
	"strings"

	"github.com/mulgadc/spinifex/domains/apigateway/restspec"
	"github.com/mulgadc/spinifex/domains/apigateway/spec"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// pathType is the type of every Ref. Its name is the path of a request, such as "/apis/a1b2c3/routes".
const pathType = "path"

// arnOf returns the ARN of a path. API Gateway's ARNs have no account.
func arnOf(region, path string) string {
	return aws.ARN{Service: signingName, Region: region, Resource: path}.String()
}

// tagsPath returns the path that authorizes access to the tags of a resource.
func tagsPath(arn string) string {
	return "/tags/" + strings.ReplaceAll(url.QueryEscape(arn), "%2A", "*")
}

// resolveResource describes a path for authorization. A path has the tags of the records that it passes through,
// so a stage inherits the API's. The handlers report missing resources.
func (s *Service) resolveResource(ctx context.Context, call *aws.Call, query *aws.ResolveInput) (*aws.Facts, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	prefix := arnOf(s.host.Region, "")
	facts := &aws.Facts{ARN: query.Name, Tags: map[string]string{}}
	if query.Type == pathType {
		facts.ARN = prefix + query.Name
	}
	path := strings.TrimPrefix(facts.ARN, prefix)
	escaped, isTags := strings.CutPrefix(path, "/tags/")
	if isTags {
		arn, _ := url.QueryUnescape(escaped) // an invalid escape names no resource
		path = strings.TrimPrefix(arn, prefix)
	}
	passed := recordsOnPath(snap, path)
	for _, r := range passed {
		maps.Copy(facts.Tags, resource.TagMap(r.Meta().Tags))
	}
	if len(passed) > 0 && !isTags {
		facts.Conditions = storedKeys(query, passed[len(passed)-1], path)
	}
	return facts, nil
}

// taggedRecord is a record that has tags and an ARN.
type taggedRecord interface {
	resource.Record
	path() string
}

// recordsOnPath returns the tagged records that a path passes through, the outermost first.
func recordsOnPath(snap *records.Snapshot, path string) []taggedRecord {
	parts := strings.SplitN(path, "/", 6)
	if len(parts) < 3 {
		return nil
	}
	if d, err := findDomain(snap, parts[2]); err == nil && parts[1] == "domainnames" {
		return []taggedRecord{d}
	}
	for _, c := range collections() {
		r, ok := snap.Get(c.kind, parts[2]).(taggedRecord)
		if !ok || r.path() != "/"+parts[1]+"/"+parts[2] {
			continue
		}
		if len(parts) >= 5 && parts[3] == "stages" {
			if st, ok := snap.Get(c.stageKind, stageID(parts[2], parts[4])).(taggedRecord); ok {
				return []taggedRecord{r, st}
			}
		}
		return []taggedRecord{r}
	}
	return nil
}

// collection is a first segment of ARNs, with the kinds of its tagged records.
type collection struct{ name, kind, stageKind string }

func collections() []collection {
	return []collection{
		{"apis", kindAPI, kindStage},
		{"domainnames", kindDomain, ""},
		{"vpclinks", kindLink, ""},
		{"restapis", kindRESTAPI, kindRESTStage},
		{"apikeys", kindKey, ""},
		{"usageplans", kindPlan, ""},
	}
}

func quotas() []resource.Descriptor {
	type refusal func(plural string, limit int) *aws.Error
	// AWS publishes codes only for the quotas that it can raise.
	codes := map[string]string{domainQuota: "L-A93447B8", linkQuota: "L-608BDCD4", planQuota: "L-E8693075"}
	quota := func(kind, dimension, title, plural string, limit int64, exceeded refusal) resource.Descriptor {
		return resource.Descriptor{Service: signingName, Name: kind, Kind: kind, Quota: &resource.Quota{
			Dimension: dimension,
			Code:      codes[dimension],
			Title:     title,
			Default:   limit,
			Bucket:    Bucket,
			Denied:    func(limit int64) *aws.Error { return exceeded(plural, int(limit)) },
		}}
	}
	return []resource.Descriptor{
		quota(kindAPI, apiQuota, "Regional APIs", "APIs", 600, spec.LimitExceeded),
		quota(kindDomain, domainQuota, "Custom domain names", "custom domain names", 120, spec.LimitExceeded),
		quota(kindLink, linkQuota, "VPC links", "VPC links", 10, spec.LimitExceeded),
		quota(kindRESTAPI, restAPIQuota, "REST APIs", "REST APIs", 600, restspec.LimitExceeded),
		quota(kindKey, keyQuota, "API keys", "API keys", 10_000, restspec.LimitExceeded),
		quota(kindPlan, planQuota, "Usage plans", "usage plans", 300, restspec.LimitExceeded),
	}
}
