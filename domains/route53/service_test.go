package route53

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

func userGuide(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/services/route53.md")
	require.NoError(t, err)
	return string(text)
}

func TestOperationsMatchGeneratedTypes(t *testing.T) {
	var table []string
	for _, op := range Operations(nil) {
		table = append(table, op.Name)
		assert.Equal(t, "route53", op.Service)
		read := strings.HasPrefix(op.Name, "Get") || strings.HasPrefix(op.Name, "List") || op.Name == "TestDNSAnswer"
		assert.Equal(t, !read, op.Mutating, op.Name)
	}
	assert.ElementsMatch(t, api.Operations(), table)
}

func TestUserGuideExamples(t *testing.T) {
	c := newCloud(t)
	s := c.node("n1")
	id := createZone(t, s, alice, "example.test", "1")
	examples := regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(userGuide(t), -1)
	require.NotEmpty(t, examples)
	for _, m := range examples {
		var batch api.ChangeBatch
		require.NoError(t, json.Unmarshal([]byte(m[1]), &batch), m[1])
		_, err := s.ChangeResourceRecordSets(t.Context(), call(alice), &api.ChangeResourceRecordSetsRequest{HostedZoneId: &id, ChangeBatch: &batch})
		require.NoError(t, err, m[1])
	}
	assert.Len(t, listRecords(t, s, alice, id), 8)
}

func TestUserGuideStates(t *testing.T) {
	for _, s := range []zoneState{stateActive, statePendingNameServers, statePendingDuplicate, stateReserved} {
		assert.Contains(t, userGuide(t), "| `"+string(s)+"` |")
	}
	for _, d := range []Delegation{DelegationTrust, DelegationBase, DelegationPublic} {
		assert.Contains(t, userGuide(t), "| `"+string(d)+"`")
	}
}

func TestResources(t *testing.T) {
	got := map[string][]string{}
	for _, op := range Operations(nil) {
		if op.Resources == nil {
			continue
		}
		in := op.NewInput()
		require.NoError(t, json.Unmarshal([]byte(`{"Id":"/hostedzone/Z1","HostedZoneId":"Z1","ResourceType":"hostedzone","ResourceId":"Z1","ResourceIds":["Z1","Z2"],"HealthCheckId":"a-1","CollectionId":"c-1"}`), in))
		got[op.Name] = op.Resources(call(alice), in)
	}
	zone := []string{"arn:aws:route53:::hostedzone/Z1"}
	for name, want := range map[string][]string{
		"AssociateVPCWithHostedZone": zone, "CreateKeySigningKey": zone, "CreateQueryLoggingConfig": zone,
		"UpdateHealthCheck": {"arn:aws:route53:::healthcheck/a-1"}, "ListCidrBlocks": {"arn:aws:route53:::cidrcollection/c-1"},
		"GetHostedZone": zone, "UpdateHostedZoneComment": zone, "DeleteHostedZone": zone,
		"ChangeResourceRecordSets": zone, "ListResourceRecordSets": zone, "TestDNSAnswer": zone, "GetDNSSEC": zone,
		"DisableHostedZoneDNSSEC": zone, "DeactivateKeySigningKey": zone, "DeleteKeySigningKey": zone,
		"ChangeTagsForResource": zone, "ListTagsForResource": zone,
		"ListTagsForResources": {zone[0], "arn:aws:route53:::hostedzone/Z2"},
		"GetChange":            nil, // "/hostedzone/Z1" is no change
	} {
		assert.Equal(t, want, got[name], name)
	}
	for _, op := range Operations(nil) {
		in := op.NewInput()
		require.NoError(t, json.Unmarshal([]byte(`{"Id":"1","HostedZoneId":"1","ResourceId":"1","ResourceIds":["1"],
			"HealthCheckId":"1","CollectionId":"1","VPC":{"VPCId":"vpc-1"},"VPCId":"vpc-1"}`), in))
		assert.True(t, op.Resources == nil || len(op.Resources(call(alice), in)) == 1, op.Name)
		if op.Name == api.OpCreateHostedZone || op.Name == api.OpListHostedZonesByVPC {
			assert.Equal(t, []string{"VPCId=vpc-1,VPCRegion=r"}, op.Conditions(&aws.Call{Region: "r"}, in)["route53:VPCs"])
		}
	}
	for _, op := range Operations(nil) {
		if op.Name == api.OpGetChange {
			assert.Equal(t, []string{"arn:aws:route53:::change/C1"}, op.Resources(call(alice), &api.GetChangeRequest{Id: new("/change/C1")}))
		}
	}
}

// An ACME client's policy lets it change one TXT record; the keys that it goes by must be there.
func TestConditionsOfAChange(t *testing.T) {
	for _, op := range Operations(nil) {
		if op.Name != api.OpChangeResourceRecordSets {
			continue
		}
		set := &api.ResourceRecordSet{Name: new("*.Example.test."), Type: new("TXT")}
		got := op.Conditions(call(alice), &api.ChangeResourceRecordSetsRequest{ChangeBatch: &api.ChangeBatch{Changes: []api.Change{
			{Action: new("UPSERT"), ResourceRecordSet: set}, {Action: new("DELETE"), ResourceRecordSet: &api.ResourceRecordSet{Name: new("a..b"), Type: new("A")}},
		}}})
		assert.Equal(t, map[string][]string{
			"route53:ChangeResourceRecordSetsNormalizedRecordNames": {`\052.example.test`, "a..b"},
			"route53:ChangeResourceRecordSetsRecordTypes":           {"TXT", "A"},
			"route53:ChangeResourceRecordSetsActions":               {"UPSERT", "DELETE"},
		}, got)
		return
	}
	t.Fatal("the operation is missing")
}

func TestNewChecksItsDeps(t *testing.T) {
	b := kvstore.Open(nil, Bucket)
	good := func() Deps {
		return Deps{Bucket: b, Servers: b, NameServers: []string{"NS1.Cloud.Test"}}
	}
	s := New(good())
	assert.Equal(t, []string{"ns1.cloud.test."}, s.deps.NameServers)
	assert.Equal(t, "hostmaster.cloud.test.", s.deps.Hostmaster)
	assert.Equal(t, DelegationTrust, s.deps.Delegation)
	for name, change := range map[string]func(*Deps){
		"bucket":       func(d *Deps) { d.Bucket = nil },
		"servers":      func(d *Deps) { d.Servers = nil },
		"name servers": func(d *Deps) { d.NameServers = nil },
		"a bad name":   func(d *Deps) { d.NameServers = []string{"a..b"} },
		"a bad zone":   func(d *Deps) { d.Reserved = []string{"a..b"} },
		"hostmaster":   func(d *Deps) { d.Hostmaster = "a..b" },
		"delegation":   func(d *Deps) { d.Delegation = "maybe" },
		"limit":        func(d *Deps) { d.MaxZoneBytes = -1 },
	} {
		d := good()
		change(&d)
		assert.Panics(t, func() { New(d) }, name)
	}
}

func TestTestDNSAnswer(t *testing.T) {
	c := newCloud(t)
	var asked []string
	var fail error
	s := c.node("n1", func(d *Deps) {
		d.Answer = func(_ context.Context, zone, name, typ string) (string, []string, string, error) {
			asked = append(asked, zone+" "+name+" "+typ)
			return "NOERROR", []string{"192.0.2.1"}, "ns1.cloud.test", fail
		}
	})
	l := c.loops(s)
	id := createZone(t, s, alice, "example.test", "1")
	ask := func(change func(*api.TestDNSAnswerRequest)) (*api.TestDNSAnswerResponse, error) {
		in := &api.TestDNSAnswerRequest{HostedZoneId: &id, RecordName: new("*.example.test"), RecordType: new("A")}
		if change != nil {
			change(in)
		}
		return s.TestDNSAnswer(t.Context(), call(alice), in)
	}
	out, err := ask(nil)
	require.NoError(t, err)
	assert.Equal(t, "REFUSED", *out.ResponseCode)
	assert.Equal(t, []string{}, out.RecordData)
	assert.Empty(t, asked, "a zone that is not published is not asked for")
	l.realize()
	out, err = ask(func(in *api.TestDNSAnswerRequest) {
		in.ResolverIP, in.EDNS0ClientSubnetIP, in.EDNS0ClientSubnetMask = new("192.0.2.9"), new("2001:db8::"), new("32")
	})
	require.NoError(t, err)
	assert.Equal(t, &api.TestDNSAnswerResponse{
		Nameserver: new("ns1.cloud.test"), Protocol: new("UDP"), RecordName: new(`\052.example.test.`), RecordType: new("A"),
		RecordData: []string{"192.0.2.1"}, ResponseCode: new("NOERROR"),
	}, out)
	assert.Equal(t, []string{"example.test. *.example.test. A"}, asked)

	for name, change := range map[string]func(*api.TestDNSAnswerRequest){
		"type":    func(in *api.TestDNSAnswerRequest) { in.RecordType = new("ANY") },
		"name":    func(in *api.TestDNSAnswerRequest) { in.RecordName = new("a..example.test") },
		"outside": func(in *api.TestDNSAnswerRequest) { in.RecordName = new("www.other.test") },
		"address": func(in *api.TestDNSAnswerRequest) { in.ResolverIP = new("here") },
		"mask":    func(in *api.TestDNSAnswerRequest) { in.EDNS0ClientSubnetMask = new("24") },
	} {
		_, err := ask(change)
		code, _ := awsCode(t, err)
		assert.Equal(t, api.CodeInvalidInput, code, name)
	}
	fail = errors.New("the server does not answer")
	_, err = ask(nil)
	assert.ErrorIs(t, err, fail)
	_, err = c.node("n2").TestDNSAnswer(t.Context(), call(alice), &api.TestDNSAnswerRequest{HostedZoneId: &id, RecordName: new("example.test"), RecordType: new("A")})
	requireCode(t, api.CodeInvalidInput, err)
}
