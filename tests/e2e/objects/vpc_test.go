package objects

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/internal/testnet"
)

var flows = flag.Bool("flows", false, "also wait for the flow log, which is delivered once a minute")

// guestClient calls S3 by AWS's own names, through the DNS and the routes of a guest in the default VPC.
func guestClient(n *cloud.Node, guest *netlab.Space) *s3.S3 {
	dial := func(_ context.Context, network, addr string) (conn net.Conn, err error) {
		host, port, _ := net.SplitHostPort(addr)
		guest.Do(func() error {
			reply, failed := dns.Exchange(new(dns.Msg).SetQuestion(host+".", dns.TypeA), "172.31.0.2:53")
			if err = fmt.Errorf("%s does not resolve: %v", host, failed); failed == nil && len(reply.Answer) > 0 {
				conn, err = net.DialTimeout(network, net.JoinHostPort(reply.Answer[0].(*dns.A).A.String(), port),
					2*time.Second)
			}
			return nil
		})
		return conn, err
	}
	return s3.New(n.Session(), &aws.Config{
		Endpoint: new("https://s3.us-east-1.amazonaws.com"), S3ForcePathStyle: new(false), MaxRetries: new(0),
		HTTPClient: &http.Client{
			Timeout:   20 * time.Second,
			Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial, TLSClientConfig: n.TLS()},
		},
	})
}

// A guest without a way out of its VPC uploads through a gateway endpoint, as far as its route table, its security
// group and the policies allow.
func TestGatewayEndpoint(t *testing.T) {
	host := testnet.New(t, 1)[0]
	n := cloud.Start(t, cloud.Options{
		Binary: binary, Addr: host.Addr, Command: []string{"nsenter", "--net=/run/netns/" + host.Name},
		Env: []string{
			"SPINIFEX_NETWORK_DRIVER=linux", "SPINIFEX_NETWORK_UNDERLAY=" + host.Addr,
			"SPINIFEX_NETWORK_RESOLVERS=127.0.0.1:5",
		},
	})
	makeBucket(t, n)
	ec2 := func(format string, args ...any) []string {
		t.Helper()
		return strings.Fields(succeeds(t, n.AWS(strings.Fields("ec2 --output text "+fmt.Sprintf(format, args...))...)))
	}
	made := ec2("create-network-interface --subnet-id %s "+
		"--query NetworkInterface.[NetworkInterfaceId,VpcId,Groups[0].GroupId]",
		ec2("describe-subnets --query Subnets[0].SubnetId")[0])
	eni, vpc, group := made[0], made[1], made[2]
	table := ec2("describe-route-tables --query RouteTables[0].RouteTableId")[0]
	list := ec2("describe-prefix-lists --query PrefixLists[0].[PrefixListId,Cidrs[0]]")
	address := strings.TrimSuffix(list[1], "/32")
	require.Len(t,
		ec2("create-flow-logs --resource-type VPC --resource-ids %s --traffic-type ALL --log-destination-type s3 "+
			"--log-destination arn:aws:s3:::%s --query FlowLogIds", vpc, bucket), 1)
	const create = "create-vpc-endpoint --service-name com.amazonaws.us-east-1.s3 --query VpcEndpoint.VpcEndpointId " +
		"--vpc-id %s --route-table-ids %s"
	endpoint := ec2(create, vpc, table)[0]
	other := ec2(create, vpc, ec2("create-route-table --vpc-id %s --query RouteTable.RouteTableId", vpc)[0])[0]
	guest := netlab.NewSpace(t, "guest")
	succeeds(t, n.Spinifex("network", "plug", eni, "--netns", guest.Path))
	_, err := client(n).PutBucketPolicy(&s3.PutBucketPolicyInput{Bucket: new(bucket),
		Policy: new(`{"Statement":{"Effect":"Deny",
		"Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::data/upload",
		"Condition":{"StringNotEquals":{"aws:SourceVpce":"` + endpoint + `"}}}}`)})
	require.NoError(t, err)

	data, inside := strings.Repeat("through the endpoint ", 1000), guestClient(n, guest)
	uploadEnds := func(with string) {
		t.Helper()
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			_, err := inside.PutObject(&s3.PutObjectInput{Bucket: new(bucket), Key: new("upload"),
				Body: strings.NewReader(data)})
			return err == nil && with == "" || with != "" && strings.Contains(fmt.Sprint(err), with), fmt.Sprint(err)
		})
	}
	uploadEnds("")
	check(t, n, map[string][]byte{"upload": []byte(data)})
	ec2("revoke-security-group-egress --group-id %s --protocol -1 --cidr 0.0.0.0/0", group)
	uploadEnds("timeout")
	ec2("authorize-security-group-egress --group-id %s --ip-permissions "+
		"IpProtocol=tcp,FromPort=443,ToPort=443,PrefixListIds=[{PrefixListId=%s}]", group, list[0])
	uploadEnds("")
	ec2(`modify-vpc-endpoint --vpc-endpoint-id %s --policy-document `+
		`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"*"}}`, endpoint)
	uploadEnds("VPC endpoint policy")
	ec2("delete-vpc-endpoints --vpc-endpoint-ids %s", endpoint)
	uploadEnds("dial tcp 169.254.171.2:443") // the way through the internet gateway, which needs a public address
	require.False(t, guest.Hears(netlab.Probe{Protocol: "tcp", To: address, Port: 443}),
		"the other table's endpoint answers")
	ec2("modify-vpc-endpoint --vpc-endpoint-id %s --add-route-table-ids %s", other, table)
	uploadEnds("explicit deny")
	if *flows {
		require.Regexp(t, `(?s)^version account-id interface-id .*`+eni+` \S+ `+address+` \d+ 443 6 [\d ]+ ACCEPT OK`,
			firstFlowFile(t, n))
	}
}

func firstFlowFile(t *testing.T, n *cloud.Node) string {
	c := client(n)
	var page *s3.ListObjectsV2Output
	var err error
	testkit.Eventually(t, 3*time.Minute, func() (bool, string) {
		page, err = c.ListObjectsV2(&s3.ListObjectsV2Input{Bucket: new(bucket),
			Prefix: new("AWSLogs/" + n.Account + "/vpcflowlogs/")})
		return len(page.Contents) > 0, fmt.Sprint(err)
	})
	out, err := c.GetObject(&s3.GetObjectInput{Bucket: new(bucket), Key: page.Contents[0].Key})
	require.NoError(t, err)
	text, err := io.ReadAll(out.Body) // the transport undoes Content-Encoding: gzip
	require.NoError(t, err)
	return string(text)
}
