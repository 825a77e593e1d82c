package eks

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	ec2types "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// listedStacks are the load balancers of the test's account, by key.
type listedStacks struct {
	healthyStacks
	keys []string
}

func (s *listedStacks) StackKeys(_ context.Context, account, prefix string) ([]string, error) {
	if account != testAccount {
		return nil, nil
	}
	return filtered(s.keys, func(key string) bool { return strings.HasPrefix(key, prefix) }), nil
}

func (s *listedStacks) RemoveStack(_ context.Context, _, key string, _ bool) error {
	s.keys = slices.DeleteFunc(s.keys, func(k string) bool { return k == key })
	return nil
}

func (r *rig) onlyCluster() *cluster {
	now, err := r.read(r.t.Context(), testAccount)
	require.NoError(r.t, err)
	return records.First(now, func(*cluster) bool { return true })
}

func TestStrayNetworks(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.start()
		living, gone := r.onlyCluster().ID, strings.Repeat("a", 32)
		stacks := &listedStacks{keys: []string{"eks/workload/" + living + "/x", "eks/workload/" + gone + "/x"}}
		r.Stacks = stacks
		_, err := r.client(edgePrefix+gone).Call(t.Context(), ec2types.Service, ec2types.OpCreateVpc,
			&ec2types.CreateVpcRequest{CidrBlock: new(edgeBlock)})
		require.NoError(t, err)
		const managed = "[k8s] Managed SecurityGroup for LoadBalancer"
		for _, g := range [][3]string{
			{"late", "eks-cluster-sg-old-aaaaaaaaaa", clusterGroupDescription},
			{"backend", "k8s-" + gone + "-traffic", managed},
			{"adopted", "eks-cluster-sg-old-bbbbbbbbbb", clusterGroupDescription},
			{"namesake", "eks-cluster-sg-own-cccccccccc", "created by a user"},
			{"needed", "k8s-" + living + "-traffic", managed},
		} {
			r.run(fmt.Sprintf("CreateSecurityGroup VpcId: $vpc, GroupName: %s, Description: %q => %s=GroupId",
				g[1], g[2], g[0]))
		}
		r.run("CreateNetworkInterface SubnetId: $a, Groups: [$adopted]")

		garbage, err := r.strayNetworks(t.Context())
		require.NoError(t, err)
		var ids []string
		for _, g := range garbage {
			ids = append(ids, g.ID)
			require.NoError(t, g.Remove(t.Context()))
			require.NoError(t, g.Remove(t.Context()), "twice")
		}
		want := []string{edgePrefix + gone, "eks/workload/" + gone + "/x", r.vars["late"], r.vars["backend"]}
		assert.ElementsMatch(t, want, ids)
		garbage, err = r.strayNetworks(t.Context())
		require.NoError(t, err)
		assert.Empty(t, garbage)
	})
}
