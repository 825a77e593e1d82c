package eks

import (
	"context"
	"encoding/json"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

const (
	clusterQuota = "eks.clusters"
	// vcpuQuota stands in for EC2's and Fargate's, which do not count nodes.
	vcpuQuota = "eks.node-vcpus"
	// admitTimeout is also how long a node's share of that quota is reserved.
	admitTimeout = 30 * time.Second
)

func (sh shape) vcpus() int64 { return (sh.Resources.MilliCPU + 999) / 1000 }

func quotas() []quotaapi.Kind {
	denied := func(what string) func(int64) *aws.Error {
		return func(limit int64) *aws.Error {
			return aws.Errorf(api.CodeResourceLimitExceededException, "The account may have %d %s.", limit, what)
		}
	}
	return []quotaapi.Kind{{
		Dimension: clusterQuota, Service: api.Service, Code: "L-1194D53C", Title: "Clusters", Default: 100,
		Bucket: Bucket, Token: kindCluster, Denied: denied("clusters"),
	}, {
		Dimension: vcpuQuota, Service: api.Service, Title: "vCPUs of nodes", Default: 256,
		Bucket: Bucket, Token: kindNode, Denied: denied("vCPUs in nodes and Fargate pods"),
		Amount: func(stored []byte) (int64, error) {
			var n node
			err := json.Unmarshal(stored, &n)
			return n.Shape.vcpus(), err
		},
	}}
}

// writeWithinQuota is write for a change that adds a node of a shape.
func (l *leader) writeWithinQuota(ctx context.Context, sh shape, decide func(*change)) error {
	call := &aws.Call{Account: l.duty.account, Region: l.Region, Deadline: time.Now().Add(admitTimeout)}
	ctx, cancel := context.WithDeadline(ctx, call.Deadline)
	defer cancel()
	op := aws.Operation{Handler: func(ctx context.Context, _ *aws.Call, _ any) (any, error) { return nil, l.write(ctx, decide) }}
	_, err := l.Admit(ctx, call, op.Taking(aws.Use{Dimension: vcpuQuota, Amount: sh.vcpus()}), nil)
	return err
}
