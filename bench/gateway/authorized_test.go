package gateway

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var idle = flag.Duration("idle", 150*time.Second, "how long nodes are idle before their memory is measured")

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

// anonymousMiB leaves out the pages of the binary, which the kernel drops and reads again at any time.
func anonymousMiB(b *testing.B, node *cloud.Node) float64 {
	b.Helper()
	status := testkit.Must(os.ReadFile(fmt.Sprintf("/proc/%d/status", node.Process().PID())))(b)
	_, value, _ := strings.Cut(string(status), "RssAnon:")
	var kibibytes float64
	testkit.Must(fmt.Sscan(value, &kibibytes))(b)
	return kibibytes / 1024
}

// BenchmarkAuthorizedCalls compares the costs of authorization and of the audit log with the last release's.
func BenchmarkAuthorizedCalls(b *testing.B) {
	const rounds = 25 // with five, the ratios vary by a tenth
	page := report.Report{
		Name: "authorized calls",
		Setup: []string{
			fmt.Sprintf("two one-node clouds; anonymous resident memory after %s without calls", *idle),
			fmt.Sprintf("%d clients, %d alternating rounds of %s", clients, rounds, roundTime),
			"the administrator calls, or a reader with ReadOnlyAccess; the calls on parameters are audited",
			report.Load(),
		},
		Columns: columns(),
	}
	current, release := cloud.StartCurrent(b, cloud.Options{}), cloud.StartLastRelease(b, cloud.Options{})
	<-time.After(*idle)
	page.Goals = []report.Goal{{
		What:  "MiB that an idle node has more than at " + process.LastRelease,
		Value: anonymousMiB(b, current) - anonymousMiB(b, release),
		Limit: 5,
	}}
	administrators := [2]*peer{nodePeer(b, "spinifex", current), nodePeer(b, process.LastRelease, release)}
	readers := [2]*peer{readerPeer(b, administrators[0], current), readerPeer(b, administrators[1], release)}
	const parameter = `{"Name":"level","Type":"String","Value":"debug","Overwrite":true}`
	for _, c := range []struct {
		peers [2]*peer
		call  call
	}{
		{administrators, identity()},
		{administrators, call{service: "ec2", action: "DescribeVpcs", version: "2016-11-15"}},
		{administrators, call{service: "ssm", action: "AmazonSSM.PutParameter", input: parameter}},
		{readers, call{service: "ssm", action: "AmazonSSM.GetParameter", input: `{"Name":"level"}`}},
	} {
		var seen [2]measured
		for _, p := range c.peers {
			p.round(b, c.call, &measured{}) // warm-up
		}
		for range rounds {
			for i, p := range c.peers {
				p.round(b, c.call, &seen[i])
			}
		}
		for i, p := range c.peers {
			page.Rows = append(page.Rows, seen[i].row(p.name, c.call))
		}
		page.Goals = append(page.Goals, report.Goal{
			What:  fmt.Sprintf("server CPU for %s, of %s's", c.call.action, process.LastRelease),
			Value: report.Ratio(seen[0].perCall(seen[0].server), seen[1].perCall(seen[1].server)),
			Limit: 1.05,
		})
	}
	require.NoError(b, page.Publish(*out))
}
