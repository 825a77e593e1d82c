package apigateway

import (
	"context"
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/apigateway/vpclink"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const registry = "arn:aws:servicediscovery:eu-test-1:" + owner + ":service/srv-1"

// fakeEC2 has the same records for every account.
type fakeEC2 struct {
	ec2api.Networks
	stored   map[string]json.RawMessage
	provided []*ec2api.Interface
}

func (e *fakeEC2) Resources(_ context.Context, account string) (*records.Snapshot, error) {
	return records.NewSnapshot(account, e.stored, ec2api.Kinds())
}

func (e *fakeEC2) Provided(context.Context, string) ([]*ec2api.Interface, error) {
	return e.provided, nil
}

// newLinkRig has the VPCs a and b, each with a subnet and a security group. Its only node is "node-1".
func newLinkRig(t *testing.T) (rig, *fakeEC2) {
	ec2 := &fakeEC2{stored: map[string]json.RawMessage{}}
	for _, vpc := range []string{"a", "b"} {
		for _, record := range []resource.Record{
			&ec2api.Subnet{Head: resource.Head{Account: owner, ID: "subnet-" + vpc}, VPC: vpc},
			&ec2api.SecurityGroup{Head: resource.Head{Account: owner, ID: "sg-" + vpc}, VPC: vpc},
		} {
			encoded, err := ec2api.Kinds().Encode(record.Kind(), nil, record)
			require.NoError(t, err)
			ec2.stored[record.Kind()+"."+record.Meta().ID] = encoded
		}
	}
	r := newRig(t)
	r.UseNetworks(Networks{
		EC2:        ec2,
		Registered: func(_ context.Context, node string) (bool, error) { return node == "node-1", nil },
	})
	return r, ec2
}

func (r rig) createLink() string {
	return r.do(`POST /vpclinks {"name":"l","subnetIds":["subnet-a"],"securityGroupIds":["sg-a"]}`).text("vpcLinkId")
}

func TestCreateVPCLink_InvalidInput(t *testing.T) {
	r, _ := newLinkRig(t)
	for members, message := range map[string]string{
		`"subnetIds":[]`:                                       "1 to 10 subnets",
		`"subnetIds":["subnet-c"]`:                             "subnet-c does not exist",
		`"subnetIds":["subnet-a","subnet-b"]`:                  "one VPC",
		`"subnetIds":["subnet-a"],"securityGroupIds":["sg-b"]`: "sg-b does not exist",
	} {
		r.refuses(badRequest, message, `POST /vpclinks {"name":"l",%s}`, members)
	}
	r.refuses(badRequest, "1 to 128", `PATCH /vpclinks/%s {"name":""}`, r.createLink())
	assert.Equal(t, []string{"l"}, r.do("GET /vpclinks").each("name"))
}

func TestVPCLink_BelongsToItsAccountAndStaysWhileUsed(t *testing.T) {
	r, _ := newLinkRig(t)
	link, id := r.createLink(), r.createAPI()
	const integrate = `POST /apis/%s/integrations {"integrationType":"HTTP_PROXY","connectionType":"VPC_LINK",
		"connectionId":%q,"integrationUri":%q}`
	other := r.as(stranger)
	other.refuses(badRequest, "API's account", integrate, other.createAPI(), other.createLink(), registry)
	other.refuses(badRequest, "does not exist", integrate, other.createAPI(), link, "${stageVariables.uri}")
	found, err := r.serveEndpoints(t.Context(), "", vpclink.Target{Account: stranger, Link: link, URI: registry})
	require.NoError(t, err)
	assert.Contains(t, found.Problem, "does not exist", "a stage variable may name any link")

	integration := r.do(integrate, id, link, registry).text("integrationId")
	r.refuses(badRequest, id, "DELETE /vpclinks/%s", link)
	r.do(`PATCH /apis/%s/integrations/%s {"connectionType":"INTERNET","integrationUri":"http://b.test"}`,
		id, integration)
	r.do("DELETE /vpclinks/%s", link)
	r.refuses(notFound, "VpcLink", "GET /vpclinks/%s", link)
}

func TestVPCLink_HealthAndGarbage(t *testing.T) {
	r, ec2 := newLinkRig(t)
	link := r.createLink()
	for id, at := range map[string]struct{ link, node string }{
		"eni-used": {link, "node-1"}, "eni-no-node": {link, "node-2"}, "eni-no-link": {"deleted", "node-1"},
	} {
		ec2.provided = append(ec2.provided, &ec2api.Interface{
			Head:       resource.Head{Account: owner, ID: id},
			Attachment: &ec2api.Attachment{Instance: guestPrefix + at.link + "-" + at.node, Host: at.node},
		})
	}
	strays, err := r.findStrayInterfaces(t.Context())
	require.NoError(t, err)
	require.Len(t, strays, 2)
	assert.ElementsMatch(t, []string{"eni-no-node", "eni-no-link"}, []string{strays[0].ID, strays[1].ID})

	problems, err := r.findBrokenLinks(t.Context())
	require.NoError(t, err)
	assert.Empty(t, problems)
	delete(ec2.stored, ec2api.KindSecurityGroup+".sg-a")
	problems, err = r.findBrokenLinks(t.Context())
	require.NoError(t, err)
	assert.Len(t, problems, 1)
}

func TestInstanceAddresses_SkipsUnusableOnes(t *testing.T) {
	instances := []map[string]string{{}, {"AWS_INSTANCE_IPV4": "10.0.0.2", "AWS_INSTANCE_PORT": "65536"}}
	for _, address := range []string{"10.0.0.1", "127.0.0.1", "169.254.0.1", "0.0.0.0", "[fd00::1]", "host.test"} {
		instances = append(instances, map[string]string{"AWS_INSTANCE_IPV4": address})
	}
	assert.Equal(t, []netip.AddrPort{netip.MustParseAddrPort("10.0.0.1:80")}, instanceAddresses(instances))
}

func TestLinkNodes_PrefersThisNodeAndAvoidsDrainingOnes(t *testing.T) {
	var all []machinesapi.Node
	for _, name := range []string{"draining", "down", "no-machines", "other", "self"} {
		node := machinesapi.Node{}
		node.Name = name
		node.Draining = name == "draining"
		node.Unreachable = name == "down"
		if name != "no-machines" {
			node.Drivers = []string{"container"}
		}
		all = append(all, node)
	}
	assert.Equal(t, []machinesapi.Node{all[4], all[3], all[0]}, linkNodes(all, "self"))
}
