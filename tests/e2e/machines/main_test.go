package machines

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// site is a cloud with an image whose guests write to an oracle.
type site struct {
	*machinelab.Lab
	t      *testing.T
	node   *cloud.Node // that clients use
	oracle *oracle
	ami    string
	image  api.Image // known after the first launch
	zone   string    // of the next launch; "" is any
}

func start(t *testing.T, o machinelab.Options) *site {
	o.Binary = binary
	s := &site{Lab: machinelab.Start(t, o), t: t}
	s.node, s.oracle = s.Nodes[0], startOracle(t)
	s.ami = s.importImage("tiny", tinyimage.File{Path: oraclePath, Content: s.oracle.script()})
	return s
}

func (s *site) spinifex(args ...string) string {
	s.t.Helper()
	r := s.node.Spinifex(args...)
	require.Zero(s.t, r.Status, "%v: %s", args, r.Stderr)
	return r.Stdout
}

func (s *site) importImage(name string, files ...tinyimage.File) string {
	out := s.spinifex("images", "import", tinyimage.Archive(s.t, files...), "--name", name)
	return regexp.MustCompile(`ami-[0-9a-f]+`).FindString(out)
}

func (s *site) ec2() *ec2.EC2 { return ec2.New(s.node.Session(), aws.NewConfig().WithMaxRetries(10)) }

func (s *site) subnet() (id *string) {
	machinelab.Await(s.t, func() (bool, string) {
		out, err := s.ec2().DescribeSubnets(nil)
		for _, subnet := range out.Subnets {
			if id == nil && (s.zone == "" || *subnet.AvailabilityZone == s.zone) {
				id = subnet.SubnetId
			}
		}
		return id != nil, fmt.Sprint("no default subnet: ", err)
	})
	return id
}

func (s *site) request(ami string, count int64) (ids []string, err error) {
	out, err := s.ec2().RunInstances(&ec2.RunInstancesInput{
		ImageId: &ami, InstanceType: new("t3.nano"), MinCount: &count, MaxCount: &count, SubnetId: s.subnet(),
		UserData: new(base64.StdEncoding.EncodeToString([]byte("#!/bin/sh\n"))),
	})
	for _, i := range out.Instances {
		ids = append(ids, *i.InstanceId)
	}
	return ids, err
}

// launch returns when the instances write to the oracle.
func (s *site) launch(count int64) []string {
	s.t.Helper()
	ids, err := s.request(s.ami, count)
	require.NoError(s.t, err)
	for _, id := range ids {
		s.instance(id, "running")
	}
	s.oracle.hears(ids...)
	s.image = s.machine(ids[0], api.Running).Spec.Image
	return ids
}

// instance waits for a state as EC2 reports it.
func (s *site) instance(id, state string) (i *ec2.Instance) {
	s.t.Helper()
	machinelab.Await(s.t, func() (bool, string) {
		out, err := s.ec2().DescribeInstances(&ec2.DescribeInstancesInput{InstanceIds: []*string{&id}})
		if err != nil {
			return false, err.Error()
		}
		i = out.Reservations[0].Instances[0]
		require.False(s.t, *i.State.Name == "terminated" && state != "terminated", "%v", i.StateReason)
		return *i.State.Name == state, fmt.Sprint(id, i.State, i.StateReason)
	})
	return i
}

func (s *site) machine(name string, state api.State) api.Machine {
	s.t.Helper()
	return s.machineThat(name, func(m api.Machine) bool { return m.State == state })
}

func (s *site) machineThat(name string, is func(api.Machine) bool) (m api.Machine) {
	s.t.Helper()
	machinelab.Await(s.t, func() (bool, string) {
		m = machinelab.Machines(s.t, s.node)[name]
		return is(m), fmt.Sprintf("%s on %s: %+v", name, m.Node, m.Status)
	})
	return m
}

// task describes an operator's machine whose first process is a script.
func (s *site) task(name, script string) api.Spec {
	return api.Spec{
		Name: name, Image: s.image, Resources: api.Resources{MilliCPU: 500, Memory: 32 << 20}, ScratchSize: 32 << 20,
		Command: []string{"/bin/sh", "-c", script}, Restart: api.RestartNever,
	}
}

// writer describes a task that writes to the oracle.
func (s *site) writer(name string) api.Spec {
	eni, err := s.ec2().CreateNetworkInterface(&ec2.CreateNetworkInterfaceInput{SubnetId: s.subnet()})
	require.NoError(s.t, err)
	address, err := s.ec2().AllocateAddress(nil)
	require.NoError(s.t, err)
	id := eni.NetworkInterface.NetworkInterfaceId
	_, err = s.ec2().AssociateAddress(&ec2.AssociateAddressInput{AllocationId: address.AllocationId, NetworkInterfaceId: id})
	require.NoError(s.t, err)
	spec := s.task(name, "trap 'exit 0' TERM; . "+oraclePath)
	spec.Env, spec.Ports = []string{"NAME=" + name}, []api.Port{{Interface: *id, Device: "eth0"}}
	return spec
}

// apply writes the file as an editor on Windows would.
func (s *site) apply(spec api.Spec) {
	s.t.Helper()
	text, err := json.MarshalIndent(spec, "", " ")
	require.NoError(s.t, err)
	file := filepath.Join(s.t.TempDir(), "machine.json")
	require.NoError(s.t, os.WriteFile(file, []byte("\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n")), 0o600))
	s.spinifex("machines", "apply", file)
}

// helpers returns the command lines of the processes that name a node's machines directory, by process id.
func helpers(n *cloud.Node) map[int]string {
	found := map[int]string{}
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.Contains(string(line), n.Dir+"/machines/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			found[pid] = string(line)
		}
	}
	return found
}

// finish terminates everything and checks that nothing is left, by the product's account and by the host's.
func (s *site) finish() {
	s.t.Helper()
	all := machinelab.Machines(s.t, s.node)
	for name, m := range all {
		if m.Spec.Owner != "ec2" {
			s.spinifex("machines", "rm", name)
			continue
		}
		_, err := s.ec2().TerminateInstances(&ec2.TerminateInstancesInput{InstanceIds: []*string{&name}})
		require.NoError(s.t, err)
	}
	for name := range all {
		s.machine(name, api.Terminated)
	}
	for _, n := range s.Nodes {
		machinelab.Await(s.t, func() (bool, string) {
			var left []string
			for _, pattern := range []string{"container/machines/*", "volumes/vol-*", "volumes/*/vol-*"} {
				files, _ := filepath.Glob(filepath.Join(n.Dir, "machines", pattern))
				left = append(left, files...)
			}
			return len(left)+len(helpers(n)) == 0, fmt.Sprint(left, helpers(n))
		})
	}
	machinelab.NoGarbage(s.t, s.node)
	require.NotRegexp(s.t, `machines\.claim|vol-`, s.spinifex("locks", "ls"))
}
