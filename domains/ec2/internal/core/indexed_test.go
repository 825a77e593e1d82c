package core

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func candidateIDs[T any, P records.Pointer[T]](snapshot *records.Snapshot, filters ...api.Filter) []string {
	return Collect[T](snapshot, Query{Filters: filters}, func(r P) string {
		_, id := any(r).(records.Record).Owner()
		return id
	})
}

func TestCandidates_UseIndexes(t *testing.T) {
	stored := map[string]json.RawMessage{}
	add := func(kind, id, fields string) {
		stored[kind+"."+id] = json.RawMessage(`{"version":1,"id":"` + id + `",` + fields + `}`)
	}
	add(ec2api.KindSecurityGroup, "sg-a", `"vpc":"vpc-a","name":"Web"`)
	add(ec2api.KindSecurityGroup, "sg-b", `"vpc":"vpc-a","name":"default"`)
	add(ec2api.KindSecurityGroup, "sg-c", `"vpc":"vpc-b","name":"Web"`)
	for _, name := range []string{"a", "b"} {
		add(ec2api.KindLaunchTemplate, "lt-"+name, `"name":"`+name+`"`)
		add(ec2api.KindVolume, "vol-"+name, `"attachment":{"instance":"i-`+name+`"}`)
	}
	snapshot, err := records.NewSnapshot("000000000001", stored, ec2api.Kinds())
	require.NoError(t, err)

	groups := candidateIDs[ec2api.SecurityGroup]
	vpc := OneOf("vpc-id", "vpc-a")
	assert.Equal(t, []string{"sg-a"}, groups(snapshot, vpc, OneOf("group-name", "Web", "web")))
	assert.Empty(t, groups(snapshot, vpc, OneOf("group-name", "missing")))
	assert.Len(t, groups(snapshot, vpc), 3)
	assert.Len(t, groups(snapshot, vpc, api.Filter{Name: new("group-name"), Values: []string{"W*"}}), 3)
	assert.Len(t, groups(snapshot, OneOf("vpc-id", "vpc-a", "vpc-b"), OneOf("group-name", "Web")), 3)
	assert.Equal(t, []string{"lt-b"}, candidateIDs[ec2api.LaunchTemplate](snapshot, OneOf("launch-template-name", "b")))
	assert.Equal(t, []string{"vol-a"}, candidateIDs[ec2api.Volume](snapshot, OneOf("attachment.instance-id", "i-a")))
}
