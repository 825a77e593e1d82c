package eks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/eks/storage"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

const (
	clusterQuota = "eks.clusters"
	// vcpuQuota stands in for EC2's and Fargate's, which do not count nodes.
	vcpuQuota = "eks.node-vcpus"
	// diskQuota and volumeQuota stand in for EC2's on volumes, which counts neither nodes' disks nor claims.
	diskQuota   = "eks.node-disk-gib"
	volumeQuota = "eks.volume-gib"
)

func (sh shape) vcpus() int64 { return (sh.Resources.MilliCPU + 999) / 1000 }

func quotas() []quotaapi.Kind {
	denied := func(what string) func(int64) *aws.Error {
		return func(limit int64) *aws.Error {
			return aws.Errorf(api.CodeResourceLimitExceededException, "The account can have at most %d %s.", limit,
				what)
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
	}, {
		Dimension: diskQuota, Service: api.Service, Title: "Disks of nodes, in GiB", Default: 50 << 10,
		Bucket: Bucket, Token: kindNode, Denied: denied("GiB of node and Fargate pod disks"),
		Amount: func(stored []byte) (int64, error) {
			var n node
			err := json.Unmarshal(stored, &n)
			return int64(n.Shape.DiskGiB), err
		},
	}, {
		Dimension: volumeQuota, Service: api.Service, Title: "Volumes of claims, in GiB", Default: 50 << 10,
		Bucket: Bucket, Token: kindCluster, Denied: denied("GiB of cluster volumes"),
		Amount: func(stored []byte) (int64, error) {
			var c cluster
			err := json.Unmarshal(stored, &c)
			return c.VolumeGiB, err
		},
	}}
}

// writeWithinQuota is write for a change that adds a node of a shape.
func (l *leader) writeWithinQuota(ctx context.Context, sh shape, decide func(*change)) error {
	return l.admit(ctx, func(ctx context.Context) error { return l.write(ctx, decide) },
		aws.Use{Dimension: vcpuQuota, Amount: sh.vcpus()}, aws.Use{Dimension: diskQuota, Amount: int64(sh.DiskGiB)})
}

// admit calls write if the account's quotas have room for the uses.
func (l *leader) admit(ctx context.Context, write func(context.Context) error, uses ...aws.Use) error {
	return l.Calls.WithinQuota(ctx, l.duty.account, uses, write)
}

// volumeUsage implements storage.Usage in the cluster's record, where the quota counts it.
type volumeUsage struct{ leader *leader }

// Record implements storage.Usage.
func (u volumeUsage) Record(ctx context.Context, gib int64) error {
	if err := u.leader.refresh(ctx); err != nil || u.leader.cluster.VolumeGiB == gib {
		return err
	}
	return amend(ctx, u.leader, u.leader.cluster, func(c *cluster) { c.VolumeGiB = gib })
}

// Reserve implements storage.Usage.
func (u volumeUsage) Reserve(ctx context.Context, gib int64) error {
	grow := func(ctx context.Context) error {
		return amend(ctx, u.leader, u.leader.cluster, func(c *cluster) { c.VolumeGiB += gib })
	}
	err := u.leader.admit(ctx, grow, aws.Use{Dimension: volumeQuota, Amount: gib})
	if denied, ok := errors.AsType[*aws.Error](err); ok && denied.Code == api.CodeResourceLimitExceededException {
		return fmt.Errorf("%w: %s", storage.ErrQuota, denied.Message)
	}
	return err
}
