package daemon

import (
	"context"
	"io"
	"slices"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	s3types "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// newECS adds to deps how execution roles are authorized and read objects. read are the services whose resources they
// read, and whose tags their policies may go by.
func (p *process) newECS(deps ecs.Deps, identities *iam.Service, read domainapi.Domains) *ecs.Service {
	kinds := read.Taggable()
	deps.ImageVolumesEnabled = func() bool { return p.formats.Enabled(formats.TaskImageVolumes) }
	deps.Permit = func(session *stsapi.Session) aws.Permit {
		return identities.PermitFor(session, deps.Host.Region, tagReader(kinds, session.Account))
	}
	operations := p.newS3(deps.Host).Domain().Operations
	get := operations[slices.IndexFunc(operations, func(o aws.Operation) bool { return o.Name == s3types.OpGetObject })]
	deps.OpenObject = func(ctx context.Context, account, bucket, key string, may aws.Permit) (io.ReadCloser, error) {
		call := &aws.Call{Account: account, Region: deps.Host.Region}
		in := &s3types.GetObjectRequest{Bucket: &bucket, Key: &key}
		ctx, err := get.Guard(ctx, call, in, may)
		if err != nil {
			return nil, err
		}
		out, err := get.Handler(ctx, call, in)
		if err != nil {
			return nil, err
		}
		return out.(*s3types.GetObjectOutput).Body, nil
	}
	return ecs.New(deps)
}

// tagReader returns an aws.Authorization.Tags for the resources of one account.
func tagReader(kinds []taggingapi.Kind, account string) func(context.Context, []string) (map[string]map[string]string, error) {
	return func(ctx context.Context, arns []string) (map[string]map[string]string, error) {
		tags := map[string]map[string]string{}
		for _, kind := range kinds {
			if !slices.ContainsFunc(arns, func(text string) bool {
				arn, err := aws.ParseARN(text)
				return err == nil && kind.Has(arn)
			}) {
				continue
			}
			resources, err := kind.List(ctx, account)
			if err != nil {
				return nil, err
			}
			for _, r := range resources {
				tags[r.ARN] = r.Tags
			}
		}
		return tags, nil
	}
}
