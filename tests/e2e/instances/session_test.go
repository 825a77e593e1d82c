package instances

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
)

// terminal keeps the variables of a shell session. Its ssh starts on the cloud's host, as the page has it.
type terminal struct {
	*user
	dir string
}

func (s terminal) attempt(line string) cloud.Result {
	return s.node.Shell(fmt.Sprintf(`set -e; cd %q; image=%s instance= ip= address=; touch vars; . ./vars
aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }
ssh() { nsenter --net=/run/netns/%s ssh -F none -o IdentityAgent=none -o BatchMode=yes -o ConnectTimeout=10 \
  -o ConnectionAttempts=1 -o ServerAliveInterval=5 -o StrictHostKeyChecking=no -o UserKnownHostsFile=known "$@"; }
%s
declare -p instance ip address >vars`, s.dir, s.image, s.host, line))
}

// run runs lines and returns the output of the last. It repeats ssh while the guest boots, and starts waiters when
// they will not have to sleep their 15 seconds.
func (s terminal) run(lines string) string {
	s.t.Helper()
	var r cloud.Result
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		if strings.HasPrefix(line, "aws ec2 wait") {
			s.settle()
		}
		machinelab.Await(s.t, func() (bool, string) {
			r = s.attempt(line)
			return r.Status == 0 || !strings.HasPrefix(line, "ssh "), line + "\n" + r.Stdout + r.Stderr
		})
		require.Zero(s.t, r.Status, "%s: %s", line, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout)
}

func (s terminal) ssh(command string) string {
	return s.run("ssh -i first-key admin@$ip '" + command + "'")
}

// firstSession runs the commands of the page on instances, and looks around between its blocks.
func firstSession(u *user) {
	t, s := u.t, terminal{u, u.t.TempDir()}
	if *debian != "" {
		u.image = importImage(t, u.node, *debian, "debian")
	}
	page, err := os.ReadFile("../../../docs/services/instances.md")
	require.NoError(t, err)
	blocks := strings.Split(string(page), "```")
	require.Len(t, blocks, 13, "image, launch, restart, end, shell, port forwarding")

	assert.Contains(t, s.attempt("aws ec2 run-instances --image-id ami-0123456789abcdef0").Stderr, "(InvalidAMIID.NotFound)")
	const last = "\r\nchmod 777 /mnt/sdf; echo ran >>/var/runs\r\n"
	script := ("#!/bin/sh\r\n" + strings.Repeat("# padding\r\n", 2000))[:16384-len(last)-1] + "#" + last
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "script"), []byte(script), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "long"), []byte(script+"#"), 0o600))
	assert.Contains(t, s.attempt("aws ec2 run-instances --image-id $image --user-data fileb://long").Stderr,
		"User data is limited to 16384 bytes")

	hostname := s.run(strings.Replace(blocks[3], "run-instances", "run-instances --user-data fileb://script "+
		"--metadata-options HttpTokens=required --block-device-mappings 'DeviceName=/dev/sdf,Ebs={VolumeSize=1}'", 1))
	described := u.do("ec2 DescribeInstances")
	assert.Equal(t, element("privateDnsName", described), hostname+".ec2.internal")
	assert.Equal(t, base64.StdEncoding.EncodeToString([]byte(script)), element("value",
		u.do("ec2 DescribeInstanceAttribute Attribute=userData InstanceId="+element("instanceId", described))))
	s.ssh("cat /var/runs && echo root >file && echo data >/mnt/sdf/file")
	if *debian != "" {
		s.ssh(`echo "deb [trusted=yes] http://mirror.test/ /" >list && o="-o Dir::Etc::SourceList=$PWD/list ` +
			`-o Dir::Etc::SourceParts=-" && sudo apt-get $o update && apt-cache $o show hello-cloud`)
		assert.Contains(t, s.ssh("sudo cloud-init status"), "status:")
	} else {
		assert.Contains(t, s.ssh("wget -qO- http://mirror.test/Packages"), "hello-cloud")
		assert.Contains(t, s.ssh("nslookup -type=a "+hostname+".ec2.internal"), element("privateIpAddress", described))
	}
	if !*apart { // which has no DNS server
		machinelab.Await(t, func() (bool, string) {
			got := strings.Join(u.node.Dig(element("dnsName", described), "A"), " ")
			return got == element("ipAddress", described), got
		})
	}

	assert.Equal(t, hostname, s.run(blocks[5]))
	const bootTime = `cut -d" " -f22 /proc/1/stat`
	before := s.ssh(bootTime)
	s.run("aws ec2 reboot-instances --instance-ids $instance")
	assert.Equal(t, "root\ndata\nran", s.ssh("test $("+bootTime+") != "+before+" && cat file /mnt/sdf/file /var/runs"))

	s.run(blocks[7])
	assert.NotContains(t, u.do("ec2 DescribeNetworkInterfaces"), "<item>")
	machinelab.Await(t, func() (bool, string) {
		body := u.do("ec2 DescribeVolumes")
		return !strings.Contains(body, "<item>"), body
	})
}

func waiters(u *user) {
	cmd := exec.CommandContext(u.t.Context(), "/usr/bin/python3", "testdata/waiters.py", u.node.Endpoint(), u.image)
	cmd.Env = append(process.CleanEnv(), u.node.Settings()...)
	out, err := cmd.CombinedOutput()
	require.NoError(u.t, err, "%s", out)
	assert.Contains(u.t, string(out), "stopped Client.InstanceInitiatedShutdown\nterminated Client.UserInitiatedShutdown\n")
}
