package archtest

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	ec2types "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/internal/archtest/echo"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestEcho_CallsEC2AsItsCaller(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	sealer, err := seal.New(make([]byte, seal.KeySize), "test")
	require.NoError(t, err)
	host := domainapi.Host{
		Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
		Sealer: sealer, Region: "eu-test-1", BaseDomain: "cloud.test", Log: slog.New(slog.DiscardHandler),
	}
	networks := ec2.New(ec2.Deps{
		Bucket: host.Bucket(ec2api.Bucket), Sealer: sealer, Region: host.Region, Zones: []string{"a"},
		BaseDomain: host.BaseDomain,
	})
	run(t, networks.Run)
	const account = "000000000001"
	host.Calls = awsingress.NewInvoker(awsingress.InvokerOptions{
		Operations: func() []aws.Operation { return networks.Domain().Operations },
		Region:     host.Region,
		Log:        host.Log,
		Lookup: func(_ context.Context, user, _ string) (*sigv4.Credentials, error) {
			return &sigv4.Credentials{Identity: sigv4.Identity{Account: account, Principal: user}}, nil
		},
		Authorize: func(_ context.Context, a *aws.Authorization) error {
			if a.Call.Principal == "guest" {
				return aws.Errorf("UnauthorizedOperation", "%s via %s", a.Operation.Name, a.Conditions["aws:CalledVia"])
			}
			return nil
		},
	})
	echoes := echo.New(host, nil)
	run(t, echoes.Domain().Loops[0].Run)
	created, err := aws.Invoke[ec2types.CreateVpcResult](t.Context(),
		host.Client(aws.Identity{Service: "test.amazonaws.com", Account: account}),
		ec2types.Service, ec2types.OpCreateVpc, &ec2types.CreateVpcRequest{CidrBlock: new("10.0.0.0/16")})
	require.NoError(t, err)
	create := func(user, vpc string) error {
		call := &aws.Call{Account: account, Principal: user, Key: &aws.CallerKey{ID: user}}
		_, err := echoes.CreateEcho(t.Context(), call, &echo.CreateEchoRequest{Text: new("hello"), VpcId: &vpc})
		return err
	}

	assert.NoError(t, create("admin", *created.Vpc.VpcId))
	assert.ErrorContains(t, create("admin", "vpc-0123456789abcdef0"), "InvalidVpcID.NotFound")
	assert.ErrorContains(t, create("guest", *created.Vpc.VpcId), "DescribeVpcs via [echo.amazonaws.com]")
}
