package eks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

func testEndpointAccess(t *testing.T, c *cluster) {
	host, guest := strings.TrimPrefix(*c.Info.Endpoint, "https://"), c.Guest(0, c.Open)
	set := func(public, private bool, cidr string) {
		reconfigure(t, c, &eks.UpdateClusterConfigInput{ResourcesVpcConfig: &eks.VpcConfigRequest{
			EndpointPublicAccess: &public, EndpointPrivateAccess: &private, PublicAccessCidrs: []*string{&cidr},
		}})
	}
	resolves := func(outside, inside string) {
		machinelab.Await(t, func() (bool, string) {
			var reply *dns.Msg
			guest.Do(func() error {
				reply, _ = dns.Exchange(new(dns.Msg).SetQuestion(host+".", dns.TypeA), "10.0.0.2:53")
				return nil
			})
			answers := fmt.Sprint(c.Resolve(host), reply)
			return strings.HasPrefix(answers, "["+outside) && strings.Contains(answers, "\tA\t"+inside), answers
		})
	}
	answers := func(want bool) {
		machinelab.Await(t, func() (bool, string) {
			err := c.Client(t, nil).Get(t.Context(), "/version", nil)
			return (err == nil) == want, fmt.Sprint(err)
		})
	}
	assert.NotContains(t, elblab.Try(c.EC2.DescribeVpcs(nil)).Must(t).String(), "192.0.0.", "the endpoint's VPC is not the user's")
	resolves("198.18.", "198.18.")
	set(true, true, "203.0.113.0/24")
	answers(false)
	resolves("198.18.", "10.0.")
	set(false, true, machinelab.Router+"/32")
	resolves("10.0.", "10.0.")
	set(true, false, machinelab.Router+"/32")
	answers(true)
}
