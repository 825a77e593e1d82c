package route53

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/jmespath/go-jmespath"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary string

const secondary = machinelab.Router + ":5353"

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// TestRoute53 shares one cloud among its subtests. On one node each role is a process with its own rights.
func TestRoute53(t *testing.T) {
	locations := writeFile(t, "network,continent,country,region\n192.0.2.0/24,EU,DE,eu-central-1\n")
	o := machinelab.Options{Binary: binary, Apart: !testkit.Full(), Env: []string{
		"SPINIFEX_DNS_SECONDARIES=" + secondary, "SPINIFEX_DNS_LOCATIONS=" + locations,
		"SPINIFEX_ROUTE53_HEALTH_CHECK_NETWORKS=" + machinelab.Router + "/32",
		"SPINIFEX_OUTBOUND_ALLOWED_NETWORKS=192.0.2.255/32", // so that only the setting above opens the router
	}}
	if testkit.Full() {
		o.Nodes = 3
	}
	lab := machinelab.Start(t, o)
	if o.Apart {
		lab.StartRole("dns")
	}
	t.Run("Accounts", func(t *testing.T) {
		for name, test := range map[string]func(*user){
			"API": everyOperation, "PrivateZones": privateZones, "Failover": failover, "Routing": routing,
			"DNSSEC": dnssec, "QueryLog": queryLog,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(newUser(t, lab.Nodes[0], name))
			})
		}
	})
	if testkit.IncludeFull(t, "NodesDie") {
		t.Run("NodesDie", func(t *testing.T) { nodesDie(t, lab) })
	}
}

func writeFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// user is an account that calls the SDK's operations by name, with inputs in JSON.
type user struct {
	t       *testing.T
	node    *cloud.Node
	clients []any
}

func newUser(t *testing.T, n *cloud.Node, name string) *user {
	n = n.As(t, n.CreateAccount(name))
	u := &user{t, n, []any{route53.New(n.CheckedSession(t, "route53")), ec2.New(n.Session()), cloudwatchlogs.New(n.Session())}}
	machinelab.Await(t, func() (bool, string) {
		_, err := u.try("ListHostedZones", "")
		return err == nil, fmt.Sprint(err)
	})
	return u
}

// output returns the value of a JMESPath expression as text.
type output func(path string) string

// try takes the members of the input without the braces around them.
func (u *user) try(operation, members string, args ...any) (output, error) {
	u.t.Helper()
	i := slices.IndexFunc(u.clients, func(c any) bool { return reflect.ValueOf(c).MethodByName(operation).IsValid() })
	method := reflect.ValueOf(u.clients[i]).MethodByName(operation)
	in := reflect.New(method.Type().In(0).Elem())
	decoder := json.NewDecoder(strings.NewReader("{" + fmt.Sprintf(members, args...) + "}"))
	decoder.DisallowUnknownFields()
	require.NoError(u.t, decoder.Decode(in.Interface()))
	results := method.Call([]reflect.Value{in})
	var tree any
	text, err := json.Marshal(results[0].Interface())
	require.NoError(u.t, errors.Join(err, json.Unmarshal(text, &tree)))
	err, _ = results[1].Interface().(error)
	return func(path string) string {
		found, err := jmespath.Search(path, tree)
		require.NoError(u.t, err)
		return fmt.Sprint(found)
	}, err
}

// call wants success, and waits until a change that it makes is INSYNC.
func (u *user) call(operation, members string, args ...any) output {
	u.t.Helper()
	out, err := u.try(operation, members, args...)
	require.NoError(u.t, err, operation)
	if out("ChangeInfo.Status") == "PENDING" {
		machinelab.Await(u.t, func() (bool, string) {
			change, err := u.try("GetChange", `"Id":%q`, out("ChangeInfo.Id"))
			return change("ChangeInfo.Status") == "INSYNC", fmt.Sprint(operation, " is pending: ", err)
		})
	}
	return out
}

func (u *user) refused(code, operation, members string, args ...any) {
	u.t.Helper()
	_, err := u.try(operation, members, args...)
	refusal, ok := errors.AsType[awserr.Error](err)
	assert.True(u.t, ok && refusal.Code() == code, "%s: %v, want %s", operation, err, code)
}

func (u *user) zone(name string, more ...string) string {
	u.t.Helper()
	members := strings.Join(append(more, fmt.Sprintf(`"Name":%q,"CallerReference":%q`, name, rand.Text())), ",")
	return strings.TrimPrefix(u.call("CreateHostedZone", "%s", members)("HostedZone.Id"), "/hostedzone/")
}

func record(name, typ, value string, more ...string) string {
	return strings.Join(append(more, fmt.Sprintf(`"Name":%q,"Type":%q,"TTL":5,"ResourceRecords":[{"Value":%q}]`, name, typ, value)), ",")
}

func alias(name, zone, target string, more ...string) string {
	return strings.Join(append(more, fmt.Sprintf(
		`"Name":%q,"Type":"A","AliasTarget":{"HostedZoneId":%q,"DNSName":%q,"EvaluateTargetHealth":true}`, name, zone, target)), ",")
}

func batch(zone, action string, sets ...string) string {
	var changes []string
	for _, set := range sets {
		changes = append(changes, fmt.Sprintf(`{"Action":%q,"ResourceRecordSet":{%s}}`, action, set))
	}
	return fmt.Sprintf(`"HostedZoneId":%q,"ChangeBatch":{"Changes":[%s]}`, zone, strings.Join(changes, ","))
}

func (u *user) upsert(zone string, sets ...string) {
	u.t.Helper()
	u.call("ChangeResourceRecordSets", "%s", batch(zone, "UPSERT", sets...))
}

func (u *user) vpc() string {
	return u.call("CreateVpc", `"CidrBlock":"10.5.0.0/16"`)("Vpc.VpcId")
}

func inVPC(id string) string { return fmt.Sprintf(`"VPC":{"VPCId":%q,"VPCRegion":"us-east-1"}`, id) }

// lookup returns the last value of a server's answer, else its response code or the error.
func lookup(server, name string, typ uint16) string {
	answer, _, err := (&dns.Client{Timeout: 10 * time.Second}).Exchange(new(dns.Msg).SetQuestion(name+".", typ), server)
	switch {
	case err != nil:
		return err.Error()
	case len(answer.Answer) == 0:
		return dns.RcodeToString[answer.Rcode]
	}
	return dns.Field(answer.Answer[len(answer.Answer)-1], 1)
}

// await waits until what look returns contains a text.
func await(t *testing.T, want string, look func() string) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		got := look()
		return strings.Contains(got, want), got + ", want " + want
	})
}
