package vpc

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// setupScript creates VPCs with every kind of resource. $vpc is the ID of a VPC, $subnet is a subnet in it, and so on;
// $peer is any VPC.
// An indented line continues the previous one.
const setupScript = `
CreateVpc {"CidrBlock":"10.0.0.0/16","AmazonProvidedIpv6CidrBlock":true}
AssociateVpcCidrBlock {"VpcId":"$vpc","CidrBlock":"10.1.0.0/16"}
CreateSubnet {"VpcId":"$vpc","CidrBlock":"10.0.0.0/24"}
CreateSubnet {"VpcId":"$vpc","CidrBlock":"10.1.0.0/24"}
CreateSubnetCidrReservation {"SubnetId":"$subnet","Cidr":"10.0.0.16/28","ReservationType":"explicit"}
CreateInternetGateway {}
AttachInternetGateway {"InternetGatewayId":"$igw","VpcId":"$vpc"}
CreateEgressOnlyInternetGateway {"VpcId":"$vpc"}
CreateManagedPrefixList {"PrefixListName":"l","AddressFamily":"IPv4","MaxEntries":2}
CreateRouteTable {"VpcId":"$vpc"}
AssociateRouteTable {"RouteTableId":"$rtb","SubnetId":"$subnet"}
CreateRoute {"RouteTableId":"$rtb","DestinationPrefixListId":"$pl","GatewayId":"$igw"}
CreateSecurityGroup {"GroupName":"a","Description":"d","VpcId":"$vpc"}
CreateSecurityGroup {"GroupName":"b","Description":"d","VpcId":"$vpc"}
AuthorizeSecurityGroupIngress {"GroupId":"$sg",
	"IpPermissions":[{"IpProtocol":"6","FromPort":1,"ToPort":9,"UserIdGroupPairs":[{"GroupId":"$sg"}]}]}
AuthorizeSecurityGroupIngress {"GroupId":"$sg",
	"IpPermissions":[{"IpProtocol":"6","FromPort":1,"ToPort":9,"PrefixListIds":[{"PrefixListId":"$pl"}]}]}
CreateNetworkAcl {"VpcId":"$vpc"}
ReplaceNetworkAclAssociation {"AssociationId":"$aclassoc","NetworkAclId":"$acl"}
CreateDhcpOptions {"DhcpConfigurations":[{"Key":"domain-name","Values":["a.test"]}]}
AssociateDhcpOptions {"VpcId":"$vpc","DhcpOptionsId":"$dopt"}
CreateNetworkInterface {"SubnetId":"$subnet","Groups":["$sg"]}
AllocateAddress {}
AssociateAddress {"AllocationId":"$eipalloc","NetworkInterfaceId":"$eni"}
AllocateAddress {}
CreateNatGateway {"SubnetId":"$subnet","AllocationId":"$eipalloc"}
CreateVpcEndpoint {"VpcId":"$vpc","ServiceName":"com.amazonaws.eu-central-1.sts","VpcEndpointType":"Interface",
	"SubnetIds":["$subnet"],"SecurityGroupIds":["$sg"],"PrivateDnsEnabled":false}
CreateFlowLogs {"ResourceType":"VPC","ResourceIds":["$vpc"],"TrafficType":"ALL",
	"LogGroupName":"/spinifex/flow-logs"}
CreateFlowLogs {"ResourceType":"Subnet","ResourceIds":["$subnet"],"TrafficType":"ALL",
	"LogGroupName":"/spinifex/flow-logs"}
CreateFlowLogs {"ResourceType":"NetworkInterface","ResourceIds":["$eni"],"TrafficType":"ALL",
	"LogGroupName":"/spinifex/flow-logs"}
CreateVpc {"CidrBlock":"10.2.0.0/16"}
CreateVpcPeeringConnection {"VpcId":"$vpc","PeerVpcId":"$peer"}
AcceptVpcPeeringConnection {"VpcPeeringConnectionId":"$pcx"}`

// teardownScript deletes everything that setupScript creates.
const teardownScript = `
DeleteVpc {"VpcId":"$vpc"}
DisassociateVpcCidrBlock {"AssociationId":"$vpc-cidr-assoc"}
DeleteSubnet {"SubnetId":"$subnet"}
DeleteSubnetCidrReservation {"SubnetCidrReservationId":"$scr"}
DetachInternetGateway {"InternetGatewayId":"$igw","VpcId":"$vpc"}
DeleteInternetGateway {"InternetGatewayId":"$igw"}
DeleteEgressOnlyInternetGateway {"EgressOnlyInternetGatewayId":"$eigw"}
DeleteManagedPrefixList {"PrefixListId":"$pl"}
DisassociateRouteTable {"AssociationId":"$rtbassoc"}
DeleteRouteTable {"RouteTableId":"$rtb"}
RevokeSecurityGroupIngress {"GroupId":"$sg","SecurityGroupRuleIds":["$sgr"]}
DeleteSecurityGroup {"GroupId":"$sg"}
DeleteNetworkAcl {"NetworkAclId":"$acl"}
AssociateDhcpOptions {"VpcId":"$vpc","DhcpOptionsId":"default"}
DeleteDhcpOptions {"DhcpOptionsId":"$dopt"}
ModifyNetworkInterfaceAttribute {"NetworkInterfaceId":"$eni","Groups":["$sg"]}
DeleteNetworkInterface {"NetworkInterfaceId":"$eni"}
DisassociateAddress {"AssociationId":"$eipassoc"}
ReleaseAddress {"AllocationId":"$eipalloc"}
DeleteNatGateway {"NatGatewayId":"$nat"}
DeleteVpcEndpoints {"VpcEndpointIds":["$vpce"]}
DeleteFlowLogs {"FlowLogIds":["$fl"]}
DeleteVpcPeeringConnection {"VpcPeeringConnectionId":"$pcx"}`

// Two nodes delete resources in random order. Everything is deleted eventually, and no reference ever dangles.
func TestTeardown_AnyOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		nodes := []*Service{node(t, js), node(t, testkit.NewJetStream(t, testkit.Connect(t, srv)))}
		try := func(s *Service, line string) (left int, err error) {
			snapshot, err := s.store.Read(t.Context(), alice)
			require.NoError(t, err)
			operation, input, _ := strings.Cut(fill(snapshot, line), " ")
			if strings.Contains(input, nowhere) {
				return remaining(t, snapshot), errors.New("there is nothing of that kind")
			}
			_, err = invoke(t, s, operation, input)
			if apiErr, ok := errors.AsType[*aws.Error](err); err != nil {
				assert.True(t, ok && apiErr.Code != "InternalError", "%s %s: %v", operation, input, err)
			}
			return remaining(t, snapshot), err
		}
		for line := range strings.SplitSeq(strings.TrimSpace(strings.ReplaceAll(setupScript, "\n\t", "")), "\n") {
			_, err := try(nodes[0], line)
			for range 100 { // some random combinations are invalid
				if err != nil {
					_, err = try(nodes[0], line)
				}
			}
			require.NoError(t, err, line)
		}
		lines := strings.Split(strings.TrimSpace(teardownScript), "\n")
		var all sync.WaitGroup
		for _, s := range nodes {
			all.Go(func() {
				for left, tries := 1, 0; left > 0; tries++ {
					left, _ = try(s, lines[rand.IntN(len(lines))])
					if !assert.Less(t, tries, 5000, "%d are left", left) {
						return
					}
				}
			})
		}
		all.Wait()
	})
}

// remaining counts the records that are left to delete, and checks that their references exist.
func remaining(t *testing.T, snapshot *records.Snapshot) (n int) {
	for _, kind := range core.Kinds() {
		for _, r := range snapshot.All(kind.Record) {
			if o, ok := r.(*ec2api.DHCPOptions); ended(r) || ok && o.Default {
				continue
			}
			n++
			text, _ := json.Marshal(r)
			for _, m := range reference.FindAllSubmatch(text, -1) {
				if to, _ := core.Kinds().OfID(string(m[2])); to.Record != "" && string(m[1]) != "target" &&
					string(m[1]) != "resource" {
					assert.NotNil(t, snapshot.Get(to.Record, string(m[2])), "%s", text)
				}
			}
		}
	}
	return n
}

// reference matches a member that holds an ID. The target of a route and the resource of a flow log may be deleted.
var reference = regexp.MustCompile(`"([a-z_]+)":\[?"([a-z]+-[0-9a-f]{17})"`)

// ended reports whether a record is only kept to be listed for a while.
func ended(r any) bool {
	switch r := r.(type) {
	case *ec2api.NATGateway:
		return !r.Deleted.IsZero()
	case *ec2api.Peering:
		return !r.Ended.IsZero()
	}
	return false
}

var variable = regexp.MustCompile(`\$[a-z]+(-[a-z]+)*`)

const nowhere = "none" // replaces an ID when no such resource exists

// fill replaces variables with existing IDs. All belong to one VPC except $peer, which is any VPC.
func fill(snapshot *records.Snapshot, line string) string {
	var records []string
	for _, kind := range core.Kinds() {
		for _, r := range snapshot.All(kind.Record) {
			text, _ := json.Marshal(r)
			records = append(records, string(text))
		}
	}
	vpc := ""
	pick := func(name string) string {
		var ids []string
		pattern := regexp.MustCompile(`"(` + name + `-[0-9a-f]{17})"`)
		for _, r := range records {
			if vpc == "" || strings.Contains(r, vpc) || !strings.Contains(r, `"vpc-`) {
				for _, m := range pattern.FindAllStringSubmatch(r, -1) {
					if !slices.Contains(ids, m[1]) {
						ids = append(ids, m[1])
					}
				}
			}
		}
		if len(ids) == 0 {
			return nowhere
		}
		return ids[rand.IntN(len(ids))]
	}
	peer, one := pick("vpc"), pick("vpc")
	for range 20 {
		if one == peer {
			one = pick("vpc")
		}
	}
	vpc = one
	return variable.ReplaceAllStringFunc(line, func(name string) string {
		switch name {
		case "$peer":
			return peer
		case "$vpc":
			return vpc
		}
		return pick(name[1:])
	})
}
