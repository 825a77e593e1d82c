package rdslab

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/rds"
	"github.com/jmespath/go-jmespath"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// The master user of every database.
const (
	Master   = "master"
	Password = "correct-horse"
)

// Release is what the host's packages offer of an engine.
func Release(engine string) catalog.Release {
	osRelease, _ := os.ReadFile("/etc/os-release")
	r, _ := catalog.NewReleases(string(osRelease), nil).Find(engine, "")
	return r
}

// Tool is the path of one of the host's PostgreSQL programs.
func Tool(name string) string {
	return "/usr/lib/postgresql/" + Release(catalog.Postgres).Major() + "/bin/" + name
}

// Start starts a cloud that has both engines at hand.
func Start(t testing.TB, o machinelab.Options) *machinelab.Lab {
	o.Appliances = [][]string{Release(catalog.Postgres).Packages(), Release(catalog.MariaDB).Packages()}
	if o.Nodes > 1 { // for a database that is created before a new cluster has enabled its formats
		o.Appliances = append(o.Appliances, Release(catalog.Postgres).EnginePackages())
	}
	o.Env = append(o.Env, "SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10") // the databases use little of their classes
	return machinelab.Start(t, o)
}

// User has an account whose default security group lets the test in.
type User struct {
	T       testing.TB
	Lab     *machinelab.Lab
	Node    *cloud.Node
	RDS     *rds.RDS
	Subnets []string
	// CA is the file with the cloud's certificate.
	CA string

	key cloud.Key
	// host is the lab's own node, which unlike Node follows restarts.
	host *cloud.Node
}

// NewUser creates an account.
func NewUser(t testing.TB, lab *machinelab.Lab, name string) *User {
	u := &User{T: t, Lab: lab, key: lab.Nodes[0].CreateAccount(name), CA: filepath.Join(t.TempDir(), "ca.pem")}
	u.Use(0)
	require.NoError(t, os.WriteFile(u.CA, []byte(u.Node.Spinifex("ca").Stdout), 0o600))
	networks := ec2.New(u.Node.Session())
	machinelab.Await(t, func() (bool, string) {
		out, err := networks.DescribeSubnets(nil)
		for _, s := range out.Subnets {
			u.Subnets = append(u.Subnets, *s.SubnetId)
		}
		return len(u.Subnets) > 0, fmt.Sprint(err)
	})
	u.Call(networks, "AuthorizeSecurityGroupIngress GroupName=default IpProtocol=-1 CidrIp=%s/32", machinelab.Router)
	t.Cleanup(u.explain)
	return u
}

// Use sends further calls to the node of that number.
func (u *User) Use(node int) {
	u.host = u.Lab.Nodes[node]
	u.Node = u.host.As(u.T, u.key)
	u.RDS = rds.New(u.Node.CheckedSession(u.T, "rds"), aws.NewConfig().WithMaxRetries(5)) // as users do
}

// explain logs what the servers of a failed test have to say.
func (u *User) explain() {
	if !u.T.Failed() || !u.host.Process().Running() { // a call to a host without power would never end
		return
	}
	events, err := u.Try(u.RDS, "DescribeEvents")
	if u.T.Log(events.Get("join('\n', Events[].join(' ', [Date, SourceIdentifier, Message]))"), err); err != nil {
		return
	}
	for name, m := range machinelab.Machines(u.T, u.Node) {
		if m.Account == u.key.Account && m.State != machinesapi.Terminated {
			console := u.Node.Spinifex("machines", "logs", name).Stdout
			u.T.Logf("%s is %s %s\n%s\n%s", name, m.State, m.Message, console[max(0, len(console)-1500):],
				u.Node.Spinifex("machines", "exec", name, "--", "sh", "-c", "cat /var/log/rds/* | tail -c 1500").Stdout)
		}
	}
}

// Answer is that of a call.
type Answer struct{ value any }

// Get evaluates a JMESPath expression and formats the result with fmt.
func (a Answer) Get(expression string) string {
	found, err := jmespath.Search(expression, a.value)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(found)
}

// Try calls "Operation Member=value …" on a client of the SDK. Values other than strings are JSON without spaces.
func (u *User) Try(client any, format string, args ...any) (a Answer, err error) {
	u.T.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	method := reflect.ValueOf(client).MethodByName(words[0])
	in := reflect.New(method.Type().In(0).Elem())
	for _, word := range words[1:] {
		name, text, _ := strings.Cut(word, "=")
		field := in.Elem().FieldByName(name)
		require.True(u.T, field.IsValid(), word)
		if field.Type() == reflect.TypeFor[*string]() {
			text = strconv.Quote(text)
		}
		require.NoError(u.T, json.Unmarshal([]byte(text), field.Addr().Interface()), word)
	}
	out := method.Call([]reflect.Value{in})
	if err, _ := out[len(out)-1].Interface().(error); err != nil {
		return a, err
	}
	data, err := json.Marshal(out[0].Interface())
	err = errors.Join(err, json.Unmarshal(data, &a.value))
	return a, err
}

// Call is a Try that must succeed.
func (u *User) Call(client any, format string, args ...any) Answer {
	u.T.Helper()
	a, err := u.Try(client, format, args...)
	require.NoError(u.T, err, format)
	return a
}

// Do is a Call of RDS.
func (u *User) Do(format string, args ...any) Answer {
	u.T.Helper()
	return u.Call(u.RDS, format, args...)
}

// Refused wants a call of RDS to fail with a text that matches a pattern, such as its code.
func (u *User) Refused(pattern, format string, args ...any) {
	u.T.Helper()
	_, err := u.Try(u.RDS, format, args...)
	assert.Regexp(u.T, pattern, fmt.Sprint(err), format)
}

// Until repeats a call of RDS until an expression has a value, or the call fails with that code.
func (u *User) Until(expression, want, format string, args ...any) {
	u.T.Helper()
	machinelab.Await(u.T, func() (bool, string) {
		a, err := u.Try(u.RDS, format, args...)
		got := a.Get(expression)
		if refusal, ok := errors.AsType[awserr.Error](err); ok {
			got = refusal.Code()
		}
		return got == want, fmt.Sprintf("%s: %s is %s, not %s", fmt.Sprintf(format, args...), expression, got, want)
	})
}

// Creation is the call that creates a small PostgreSQL instance. Members that are appended override its own.
func Creation(name string) string {
	return "CreateDBInstance Engine=postgres DBInstanceClass=db.t3.micro AllocatedStorage=20 DBName=app MasterUsername=" +
		Master + " MasterUserPassword=" + Password + " DBInstanceIdentifier=" + name
}

// Create creates an instance and waits for it.
func (u *User) Create(name, members string) Endpoint {
	u.T.Helper()
	u.Do("%s %s", Creation(name), members)
	return u.Available(name)
}

// Instance evaluates an expression on an instance.
func (u *User) Instance(name, expression string) string {
	u.T.Helper()
	return u.Do("DescribeDBInstances DBInstanceIdentifier=%s", name).Get("DBInstances[0]." + expression)
}

// Await waits for the status of an instance, or for an error code.
func (u *User) Await(name, status string) {
	u.T.Helper()
	u.Until("DBInstances[0].DBInstanceStatus", status, "DescribeDBInstances DBInstanceIdentifier=%s", name)
}

// Available waits until an instance is available and its name resolves.
func (u *User) Available(name string) Endpoint {
	u.T.Helper()
	u.Await(name, "available")
	facts := strings.Fields(strings.Trim(u.Instance(name, "[Endpoint.Address, Endpoint.Port, PubliclyAccessible]"), "[]"))
	e := u.Endpoint(facts[0], facts[1])
	machinelab.Await(u.T, func() (bool, string) {
		addr, err := netip.ParseAddr(e.Resolve())
		return err == nil && fmt.Sprint(!addr.IsPrivate()) == facts[2], fmt.Sprint(e.Host, " is at ", addr)
	})
	return e
}

// Snapshot takes one and waits for it.
func (u *User) Snapshot(instance, name string) {
	u.T.Helper()
	u.Do("CreateDBSnapshot DBInstanceIdentifier=%s DBSnapshotIdentifier=%s", instance, name)
	u.Until("DBSnapshots[0].Status", "available", "DescribeDBSnapshots DBSnapshotIdentifier=%s", name)
}

// Restore restores a snapshot to an instance of the same name, and waits for it.
func (u *User) Restore(snapshot string) Endpoint {
	u.T.Helper()
	u.Do("RestoreDBInstanceFromDBSnapshot DBSnapshotIdentifier=%s DBInstanceIdentifier=%[1]s", snapshot)
	return u.Available(snapshot)
}

// Delete deletes instances without final snapshots, and waits until they are gone.
func (u *User) Delete(names ...string) {
	u.T.Helper()
	for _, name := range names {
		u.Do("DeleteDBInstance DBInstanceIdentifier=%s SkipFinalSnapshot=true", name)
	}
	for _, name := range names {
		u.Await(name, rds.ErrCodeDBInstanceNotFoundFault)
	}
}

// Servers returns the account's running database machines by public address, and routes each address to its host.
func (u *User) Servers() map[string]machinesapi.Machine {
	servers, interfaces := map[string]machinesapi.Machine{}, u.Call(ec2.New(u.Node.Session()), "DescribeNetworkInterfaces")
	for _, m := range machinelab.Machines(u.T, u.Node) {
		if m.Account != u.key.Account || m.Spec.Owner != "rds" || m.State != machinesapi.Running {
			continue
		}
		addr := interfaces.Get("NetworkInterfaces[?NetworkInterfaceId=='" + m.Spec.Ports[0].Interface + "']|[0].Association.PublicIp")
		if servers[addr] = m; len(u.Lab.Nodes) > 1 {
			u.Lab.Route(addr, u.NodeOf(m.Node))
		}
	}
	return servers
}

// NodeOf returns the number of a node.
func (u *User) NodeOf(name string) int {
	return slices.IndexFunc(u.Lab.Nodes, func(n *cloud.Node) bool { return n.Name() == name })
}
