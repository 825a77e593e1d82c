package gateway

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// readerPeer returns a node with clients that have ReadOnlyAccess, the largest of the usual policies.
func readerPeer(b *testing.B, administrator *peer, node *cloud.Node) *peer {
	b.Helper()
	client := iam.New(node.Session())
	name := new("reader")
	testkit.Must(client.CreateUser(&iam.CreateUserInput{UserName: name}))(b)
	policy := new("arn:aws:iam::aws:policy/ReadOnlyAccess")
	testkit.Must(client.AttachUserPolicy(&iam.AttachUserPolicyInput{UserName: name, PolicyArn: policy}))(b)
	key := testkit.Must(client.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: name}))(b).AccessKey
	addr := administrator.clients[0].addr
	return newPeer(b, administrator.name+", reader", administrator.pid, addr, *key.AccessKeyId, *key.SecretAccessKey)
}

// BenchmarkAuthorizedCalls measures the costs of authorization and of the audit log.
func BenchmarkAuthorizedCalls(b *testing.B) {
	const rounds = 15 // with five, the results vary by a tenth
	page := report.Report{
		Name: "authorized calls",
		Setup: []string{
			fmt.Sprintf("a one-node cloud, %d clients, %d rounds of %s", clients, rounds, roundTime),
			"the administrator calls, or a reader with ReadOnlyAccess; the calls on parameters are audited",
		},
		Columns: columns(),
	}
	node := cloud.StartCurrent(b, cloud.Options{})
	administrator := nodePeer(b, node)
	reader := readerPeer(b, administrator, node)
	const parameter = `{"Name":"level","Type":"String","Value":"debug","Overwrite":true}`
	for _, c := range []struct {
		peer *peer
		call call
	}{
		{administrator, call{service: "ec2", action: "DescribeVpcs", version: "2016-11-15"}},
		{administrator, call{service: "ssm", action: "AmazonSSM.PutParameter", input: parameter}},
		{reader, call{service: "ssm", action: "AmazonSSM.GetParameter", input: `{"Name":"level"}`}},
	} {
		c.peer.round(b, c.call, &measured{}) // warm-up
		var seen measured
		for range rounds {
			c.peer.round(b, c.call, &seen)
		}
		page.Rows = append(page.Rows, seen.row(c.peer.name, c.call))
		seen.track(&page, c.call)
	}
	require.NoError(b, page.Publish(*out))
}
