package ec2

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/vpc"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// handlers calls handlers in process.
type handlers struct{}

func (handlers) Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	return op.Handler(ctx, call, in)
}

// Every quota is enforced with AWS's error code.
func TestQuotas(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		require.NoError(t, s.AccountPart().Create(t.Context(), alice))
		snapshot, err := s.store.Read(t.Context(), alice)
		require.NoError(t, err)
		limits := map[string]int64{}
		for _, k := range Quotas() {
			limits[k.Dimension] = int64(snapshot.Len(k.Token)) + 1
		}
		limits[vpc.DimensionSecurityGroups]++ // each VPC has one
		quotas, err := quota.New(quota.Deps{
			Node:    "n1",
			Kinds:   Quotas(),
			Open:    func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
			Enforce: true,
			Limits:  limits,
		})
		require.NoError(t, err)
		gate, table := quotas.Gate(handlers{}), Operations(s)
		do := func(name string, in any) error {
			who := call(alice)
			who.Deadline = time.Now().Add(time.Minute)
			_, err := gate.Call(t.Context(), who, table[slices.IndexFunc(table, func(op aws.Operation) bool {
				return op.Name == name
			})], in)
			return err
		}
		var vpc, subnet string
		for v := range records.Each[ec2api.VPC](snapshot) {
			vpc = v.ID
		}
		for n := range records.Each[ec2api.Subnet](snapshot) {
			subnet = n.ID
		}
		for _, c := range []struct {
			name, code string
			in         func(n int) any
		}{
			{api.OpCreateVpc, "VpcLimitExceeded", func(int) any {
				return &api.CreateVpcRequest{CidrBlock: new("10.0.0.0/16")}
			}},
			{api.OpCreateSubnet, "SubnetLimitExceeded", func(n int) any {
				return &api.CreateSubnetRequest{VpcId: &vpc, CidrBlock: new(fmt.Sprintf("172.31.%d.0/24", 200+n))}
			}},
			{api.OpAllocateAddress, "AddressLimitExceeded", func(int) any { return &api.AllocateAddressRequest{} }},
			{api.OpCreateNetworkInterface, "NetworkInterfaceLimitExceeded", func(int) any {
				return &api.CreateNetworkInterfaceRequest{SubnetId: &subnet}
			}},
			{api.OpCreateInternetGateway, "InternetGatewayLimitExceeded", func(int) any {
				return &api.CreateInternetGatewayRequest{}
			}},
			{api.OpCreateSecurityGroup, "SecurityGroupLimitExceeded", func(n int) any {
				return &api.CreateSecurityGroupRequest{
					GroupName:   new(fmt.Sprint("g", n)),
					Description: new("g"),
					VpcId:       &vpc,
				}
			}},
			{api.OpCreateManagedPrefixList, "ResourceLimitExceeded", func(n int) any {
				return &api.CreateManagedPrefixListRequest{
					PrefixListName: new(fmt.Sprint("l", n)),
					AddressFamily:  new("IPv4"),
					MaxEntries:     new(int32(1)),
				}
			}},
		} {
			require.NoError(t, do(c.name, c.in(0)), c.name)
			requireCode(t, c.code, do(c.name, c.in(1)))
		}
	})
}

// An account is limited in record count and size even without quotas, and can always delete.
func TestLimits_ApplyWithoutQuotas(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		s.store.Limits = core.Limits{Records: 3, Interfaces: 3, Size: 20_000}
		create := func(tag string) (*api.CreateDhcpOptionsResult, error) {
			return s.CreateDhcpOptions(ctx, call(alice),
				&api.CreateDhcpOptionsRequest{TagSpecifications: []api.TagSpecification{{
					ResourceType: new(api.ResourceTypeDhcpOptions),
					Tags:         []api.Tag{{Key: new("a"), Value: &tag}},
				}}})
		}
		var last *string
		for range 3 {
			last = must[api.CreateDhcpOptionsResult](t)(create("a")).DhcpOptions.DhcpOptionsId
		}
		_, err := create("a")
		requireCode(t, "ResourceLimitExceeded", err)
		s.store.Limits.Records = 2
		_, err = s.DeleteDhcpOptions(ctx, call(alice), &api.DeleteDhcpOptionsRequest{DhcpOptionsId: last})
		require.NoError(t, err)

		s.store.Limits.Records = 1000
		created := 0
		for ; err == nil; created++ {
			_, err = create(strings.Repeat("a", 255))
		}
		requireCode(t, "ResourceLimitExceeded", err)
		assert.Less(t, created, 20_000/255)
		createVPC(t, s, bob, "10.0.0.0/16")
	})
}
