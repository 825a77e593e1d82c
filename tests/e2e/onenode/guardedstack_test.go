package onenode

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/aws/aws-sdk-go/service/sts"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// startGuardedStack starts a stack as a caller who is denied everything outside the loopback network. The stack waits
// until finish lets it create a queue, for which it must still know the caller's address.
func startGuardedStack(t *testing.T, node *cloud.Node) (finish func()) {
	const template = `
Resources:
  Gate: {Type: "AWS::CloudFormation::WaitCondition", CreationPolicy: {ResourceSignal: {Timeout: PT15M}}}
  Queue: {Type: "AWS::SQS::Queue", DependsOn: Gate}
`
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"NotIpAddress":{"aws:SourceIp":"127.0.0.0/8"}}}]}`
	request := &sts.GetFederationTokenInput{Name: new("inside"), Policy: new(policy)}
	key := testkit.Must(sts.New(node.Session()).GetFederationToken(request))(t).Credentials
	inside := node.As(t, cloud.Key{
		Account: node.Account, ID: *key.AccessKeyId, Secret: *key.SecretAccessKey, Token: *key.SessionToken,
	})
	testkit.Must(stacklab.New(t, inside.Session()).StartCreate("guarded", template))(t)
	return func() {
		lab := stacklab.New(t, node.Session())
		testkit.Eventually(t, time.Minute, func() (bool, string) { // the gate may not exist yet
			_, err := lab.Client.SignalResource(&cloudformation.SignalResourceInput{
				StackName: new("guarded"), LogicalResourceId: new("Gate"), UniqueId: new("1"), Status: new("SUCCESS"),
			})
			return err == nil, fmt.Sprint(err)
		})
		lab.Stack("guarded").Await("CREATE_COMPLETE")
	}
}
