//go:build linux

package machines

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

const (
	// dialTimeout is short, as the kernel would repeat a SYN that came too early only after a second.
	dialTimeout = 50 * time.Millisecond
)

func measureInstances(b *testing.B, page *report.Report) {
	require.Positive(b, *instances)
	page.Setup = append(page.Setup,
		"instances: system containers of "+filepath.Base(cmp.Or(*imageFile, "busybox with dropbear"))+
			", one after the other on one node whose roles are separate processes; "+
			"ssh answers when its banner arrives at the public address")
	lab := machinelab.Start(b, machinelab.Options{
		Binary: binary, Apart: true, Env: []string{"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=100"},
	})
	node := lab.Nodes[0]
	imported := node.Spinifex("images", "import", cmp.Or(*imageFile, tinyimage.Archive(b)), "--name", "bench")
	require.Zero(b, imported.Status, imported.Stderr)
	client, ami := ec2.New(node.Session()), strings.TrimSpace(imported.Stdout)
	machinelab.Await(b, func() (bool, string) { // the default VPC may be on its way
		_, err := client.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{
			GroupName: new("default"), IpProtocol: new("-1"), CidrIp: new("0.0.0.0/0"),
		})
		return err == nil, fmt.Sprint(err)
	})

	first := launch(b, client, ami)
	shimsBefore := shimMemory(node.Dir)
	var times []time.Duration
	for range *instances {
		times = append(times, launch(b, client, ami))
	}
	each := func(kib int) string { return fmt.Sprintf("%.2f MiB", float64(kib)/1024/float64(*instances)) }
	round := func(d time.Duration) string { return d.Round(time.Millisecond).String() }
	page.Time("RunInstances to ssh", report.Median(times))
	page.Cost("KiB of shim and guard per instance", float64(shimMemory(node.Dir)-shimsBefore)/float64(*instances))
	page.More = append(page.More, report.Table{
		Title: fmt.Sprint(*instances, " instances"), Columns: []string{"figure", "value"},
		Rows: [][]string{
			{"RunInstances to ssh, median", round(report.Median(times))},
			{"RunInstances to ssh, slowest", round(report.Quantile(times, 1))},
			{"RunInstances to ssh, with the first use of the image", round(first)},
			{"anonymous memory of shim and guard per idle instance", each(shimMemory(node.Dir) - shimsBefore)},
		},
	})
}

// launch returns how long an instance takes until ssh answers.
func launch(b *testing.B, client *ec2.EC2, ami string) time.Duration {
	began := time.Now()
	made, err := client.RunInstances(&ec2.RunInstancesInput{
		ImageId: &ami, InstanceType: new("t3.nano"), MinCount: new(int64(1)), MaxCount: new(int64(1)),
	})
	require.NoError(b, err)
	instance := made.Instances[0]
	testkit.Eventually(b, machinelab.Patience, func() (bool, string) {
		if instance.PublicIpAddress == nil {
			now, err := client.DescribeInstances(&ec2.DescribeInstancesInput{InstanceIds: []*string{instance.InstanceId}})
			require.NoError(b, err)
			instance = now.Reservations[0].Instances[0]
			return false, fmt.Sprint("no public address: ", instance.State, instance.StateReason)
		}
		conn, err := net.DialTimeout("tcp", *instance.PublicIpAddress+":22", dialTimeout)
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close()
		require.NoError(b, conn.SetReadDeadline(time.Now().Add(time.Minute)))
		banner, err := bufio.NewReader(conn).ReadString('\n')
		return strings.HasPrefix(banner, "SSH-2.0-"), fmt.Sprint(banner, err)
	})
	return time.Since(began)
}

// anonymous is a process's resident memory in KiB, without the program's pages, which all of them share.
func anonymous(proc string) (kib int) {
	status, _ := os.ReadFile(proc + "/status") // one that has ended has none
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, _ = fmt.Sscan(rest, &kib)
	return kib
}

func shimMemory(dataDir string) (kib int) {
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, proc := range all {
		line, _ := os.ReadFile(proc + "/cmdline")
		if strings.HasPrefix(string(line), "spinifex-container-") && strings.Contains(string(line), dataDir) {
			kib += anonymous(proc)
		}
	}
	return kib
}
