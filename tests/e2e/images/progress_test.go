//go:build debian

package images

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// mirror is the lab's Debian mirror. Nothing listens there before testProgress.
const mirror = machinelab.Router + ":3142"

// testProgress hides the node's images and lets the mirror hang, so that new resources wait for builds.
func testProgress(t *testing.T, lab *ekslab.Lab) {
	silent := elblab.Try(net.Listen("tcp", mirror)).Must(t)
	defer silent.Close()
	cache := filepath.Join(lab.Node.Dir, "machines", "images")
	require.NoError(t, os.Rename(cache, cache+".hidden"))
	shows := func(status string, look func() (status, reason string)) {
		t.Helper()
		machinelab.Await(t, func() (bool, string) {
			got, reason := look()
			require.Equal(t, status, got, reason)
			return strings.Contains(reason, "preparing the image: "), reason
		})
	}

	name := new("second")
	balancer := &elbv2.CreateLoadBalancerInput{Name: name, Subnets: lab.Subnets}
	elblab.Try(lab.ELB.CreateLoadBalancer(balancer)).Must(t)
	shows("provisioning", func() (string, string) {
		state := lab.Describe(*name).State
		return *state.Code, state.String()
	})
	assert.Contains(t, *lab.Describe(*name).State.Reason, "step 1 of 2, Debian trixie")

	user := rdslab.NewUser(t, lab.Lab.Lab, "waiting")
	user.Do("%s", rdslab.Creation(*name))
	shows("creating", func() (string, string) {
		return user.Instance(*name, "DBInstanceStatus"), user.Instance(*name, "StatusInfos[0].Message")
	})

	elblab.Try(lab.EKS.CreateCluster(lab.Creation(*name))).Must(t)
	shows("CREATING", func() (string, string) {
		cluster := elblab.Try(lab.EKS.DescribeCluster(&eks.DescribeClusterInput{Name: name})).Must(t).Cluster
		assert.NotContains(t, fmt.Sprint(cluster.Health), eks.ClusterIssueCodeClusterUnreachable)
		return *cluster.Status, fmt.Sprint(cluster.Health)
	})

	first := lab.Connect(t, "first")
	elblab.Try(lab.EKS.CreateNodegroup(first.Nodegroup(*name, 1))).Must(t)
	shows("CREATING", func() (string, string) {
		in := &eks.DescribeNodegroupInput{ClusterName: &first.Name, NodegroupName: name}
		group := elblab.Try(lab.EKS.DescribeNodegroup(in)).Must(t).Nodegroup
		return *group.Status, fmt.Sprint(group.Health)
	})
}
