package networks

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const account = "111122223333"

// fakeCloud has the subnets subnet-a and subnet-b in the zones a and b, and the group sg-1.
type fakeCloud struct {
	EC2
	Functions
	interfaces map[string]*ec2api.Interface
	versions   []*lambdaapi.Version
	// rejections are EC2's error codes by subnet.
	rejections map[string]string
	provided   int
}

func (c *fakeCloud) Versions(context.Context) ([]*lambdaapi.Version, error) { return c.versions, nil }

func (c *fakeCloud) ServiceSubnet(context.Context) (*ec2api.Subnet, error) {
	return &ec2api.Subnet{Head: resource.Head{ID: "subnet-service"}}, nil
}

func (c *fakeCloud) Resources(_ context.Context, owner string) (*records.Snapshot, error) {
	stored := map[string]json.RawMessage{}
	all := []records.Record{
		&ec2api.Subnet{Head: resource.Head{Account: account, ID: "subnet-a"}, Zone: "a"},
		&ec2api.Subnet{Head: resource.Head{Account: account, ID: "subnet-b"}, Zone: "b"},
		&ec2api.SecurityGroup{Head: resource.Head{Account: account, ID: "sg-1"}},
	}
	for _, i := range c.interfaces {
		all = append(all, i)
	}
	for _, record := range all {
		if of, id := record.Owner(); of == owner {
			value, err := ec2api.Kinds().Encode(record.Kind(), nil, record)
			if err != nil {
				return nil, err
			}
			stored[record.Kind()+"."+id] = value
		}
	}
	return records.NewSnapshot(owner, stored, ec2api.Kinds())
}

func (c *fakeCloud) Provide(_ context.Context, owner string, spec ec2api.InterfaceSpec) (*ec2api.Interface, error) {
	if code := c.rejections[spec.Subnet]; code != "" {
		return nil, aws.Errorf(code, "rejected")
	}
	c.provided++
	i := &ec2api.Interface{
		Head:        resource.Head{Account: owner, ID: fmt.Sprint("eni-", c.provided)},
		Subnet:      spec.Subnet,
		Groups:      spec.Groups,
		Description: spec.Description,
		Attachment:  &ec2api.Attachment{Instance: spec.Instance, Host: spec.Host},
	}
	c.interfaces[i.ID] = i
	return i, nil
}

func (c *fakeCloud) Provided(context.Context, string) ([]*ec2api.Interface, error) {
	return slices.Collect(maps.Values(c.interfaces)), nil
}

func (c *fakeCloud) Withdraw(_ context.Context, _, id string) error {
	delete(c.interfaces, id)
	return nil
}

func newService() (*Service, *fakeCloud) {
	cloud := &fakeCloud{interfaces: map[string]*ec2api.Interface{}}
	host := domainapi.Host{Log: slog.New(slog.DiscardHandler), Calls: &awstest.Invoker{}}
	return Wire(host, nil, Deps{
		Functions: cloud,
		EC2:       cloud,
		Nodes: func(context.Context) ([]machinesapi.Node, error) {
			return []machinesapi.Node{{Name: "n1", Zone: "a"}, {Name: "n2", Zone: "b"}}, nil
		},
		Registered: func(_ context.Context, node string) (bool, error) { return node != "removed", nil },
	}), cloud
}

// newVersion is outside a VPC if it has no subnets.
func newVersion(name string, subnets ...string) *lambdaapi.Version {
	v := &lambdaapi.Version{ARN: name, Timeout: time.Minute}
	v.VersionRef = lambdaapi.VersionRef{Account: account, Function: name, Version: lambdaapi.Latest}
	if len(subnets) > 0 {
		v.VPC = &lambdaapi.VPC{Subnets: subnets, SecurityGroups: []string{"sg-1"}}
	}
	return v
}

func prepare(t *testing.T, s *Service, node string, v *lambdaapi.Version) string {
	t.Helper()
	network, err := s.Prepare(t.Context(), node, v)
	require.NoError(t, err)
	return network.Interface
}

func TestPrepare_SharesInterfacesOfOneNode(t *testing.T) {
	s, cloud := newService()
	both := newVersion("both", "subnet-a", "subnet-b")
	onFirst, onSecond := prepare(t, s, "n1", both), prepare(t, s, "n2", both)
	assert.Equal(t, "subnet-a", cloud.interfaces[onFirst].Subnet)
	assert.Equal(t, "subnet-b", cloud.interfaces[onSecond].Subnet, "in the node's zone")
	assert.Equal(t, onFirst, prepare(t, s, "n1", newVersion("one", "subnet-a")))

	both.VPC.SecurityGroups = []string{"sg-1", "sg-2"}
	assert.NotEqual(t, onFirst, prepare(t, s, "n1", both))
}

func TestPrepare_OutsideVPC(t *testing.T) {
	s, cloud := newService()
	id := prepare(t, s, "n1", newVersion("f"))
	assert.Equal(t, ec2api.SystemAccount, cloud.interfaces[id].Account)
	assert.Equal(t, id, prepare(t, s, "n1", newVersion("g")))
	foreign := newVersion("f")
	foreign.Account = "444455556666"
	other := prepare(t, s, "n1", foreign)
	assert.NotEqual(t, id, other)

	_, err := s.removeAccount(t.Context(), account)
	require.NoError(t, err)
	assert.Equal(t, []string{other}, slices.Collect(maps.Keys(cloud.interfaces)))
}

func TestPrepare_Rejections(t *testing.T) {
	s, cloud := newService()
	cloud.rejections = map[string]string{"subnet-a": codeSubnetFull}
	assert.Equal(t, "subnet-b", cloud.interfaces[prepare(t, s, "n1", newVersion("f", "subnet-a", "subnet-b"))].Subnet)
	for code, want := range map[string]string{
		codeSubnetFull:                    "SubnetIPAddressLimitReachedException",
		codeNoSubnet:                      "InvalidSubnetIDException",
		"InvalidSecurityGroupID.NotFound": "InvalidSecurityGroupIDException",
		"InvalidParameterValue":           "EC2UnexpectedException",
	} {
		cloud.rejections["subnet-a"] = code
		_, err := s.Prepare(t.Context(), "n1", newVersion("f", "subnet-a"))
		assert.ErrorContains(t, err, want)
	}
}

func TestSweep_DeletesUnusedAndLostInterfaces(t *testing.T) {
	s, cloud := newService()
	kept := newVersion("kept", "subnet-a")
	cloud.versions = []*lambdaapi.Version{kept}
	used := prepare(t, s, "n1", kept)
	prepare(t, s, "removed", kept)
	prepare(t, s, "n1", newVersion("deleted", "subnet-b"))
	lingering := prepare(t, s, "n1", newVersion("deleted"))

	revisit, err := s.sweep(t.Context(), &usage{})
	require.NoError(t, err)
	assert.ElementsMatch(t, []string{used, lingering}, slices.Collect(maps.Keys(cloud.interfaces)))
	assert.Equal(t, serviceLinger, revisit)
}

func TestUsage_WaitsForInvocationsOfAReconfiguredFunction(t *testing.T) {
	s, cloud := newService()
	before := []*lambdaapi.Version{newVersion("f", "subnet-a")}
	after := []*lambdaapi.Version{newVersion("f", "subnet-b")}
	id := prepare(t, s, "n1", before[0])
	interfaces := []*ec2api.Interface{cloud.interfaces[id]}
	now := time.Now()
	var history usage
	history.update(interfaces, before, now)

	expired, revisit := history.update(interfaces, after, now)
	assert.Empty(t, expired)
	assert.Equal(t, time.Minute+startAllowance, revisit)
	expired, _ = history.update(interfaces, after, now.Add(revisit))
	assert.True(t, expired[id])

	history.update(interfaces, before, now)
	expired, _ = history.update(interfaces, nil, now)
	assert.True(t, expired[id], "the function was deleted")
}

func TestFindBrokenConfigs_DeletedSubnetsAndGroups(t *testing.T) {
	s, cloud := newService()
	noGroup := newVersion("no-group", "subnet-a")
	noGroup.VPC.SecurityGroups = []string{"sg-gone"}
	cloud.versions = []*lambdaapi.Version{
		newVersion("outside"), newVersion("one-left", "subnet-gone", "subnet-a"), newVersion("none", "subnet-gone"), noGroup,
	}
	problems, err := s.findBrokenConfigs(t.Context())
	require.NoError(t, err)
	require.Len(t, problems, 2)
	assert.Equal(t, "function none", problems[0].Resource)
	assert.Contains(t, problems[1].Detail, "sg-gone")
}
