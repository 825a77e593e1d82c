package daemon

import (
	"context"
	"io"
	"slices"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	s3types "github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

// withinQuotas runs an operation that a service performs for an account. A service's hidden accounts have no quotas.
func (w *wiring) withinQuotas(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	if !aws.IsAccount(call.Account) {
		return op.Handler(ctx, call, in)
	}
	return w.quotas.Gate(inProcess{}).Call(ctx, call, op, in)
}

// inProcess calls an operation's handler.
type inProcess struct{}

// Call implements quota.Caller.
func (inProcess) Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	return op.Handler(ctx, call, in)
}

// flowLogPermit evaluates the policies of a flow log's role.
func (w *wiring) flowLogPermit(session *stsapi.Session) aws.Permit {
	return w.identities.PermitFor(session, w.host.Region, nil)
}

// rolePermit evaluates the policies of a role's session, including conditions on the tags of resources.
func (w *wiring) rolePermit(session *stsapi.Session) aws.Permit {
	return w.identities.PermitFor(session, w.host.Region, tagReader(w.list.Taggable(), session.Account))
}

// ochreAsRole implements ochre.Daemon.AsRole.
func (w *wiring) ochreAsRole(ctx context.Context, request stsapi.ServiceRequest) (aws.Permit, error) {
	session, _, err := w.sessions.AssumeForService(ctx, request)
	if err != nil {
		return nil, err
	}
	return w.rolePermit(session), nil
}

// objectOpener returns ecs.Deps.OpenObject.
func (w *wiring) objectOpener() func(context.Context, string, string, string, aws.Permit) (io.ReadCloser, error) {
	operations := w.s3.Domain().Operations
	get := operations[slices.IndexFunc(operations, func(o aws.Operation) bool { return o.Name == s3types.OpGetObject })]
	return func(ctx context.Context, account, bucket, key string, may aws.Permit) (io.ReadCloser, error) {
		call := &aws.Call{Account: account, Region: w.host.Region}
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
}

// tagReader returns an aws.Authorization.Tags for the resources of one account.
func tagReader(
	kinds []taggingapi.Kind, account string,
) func(context.Context, []string) (map[string]map[string]string, error) {
	return func(ctx context.Context, arns []string) (map[string]map[string]string, error) {
		tags := map[string]map[string]string{}
		for _, kind := range kinds {
			isOfKind := func(text string) bool {
				arn, err := aws.ParseARN(text)
				return err == nil && kind.Has(arn)
			}
			if !slices.ContainsFunc(arns, isOfKind) {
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
