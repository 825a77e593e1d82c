package placement

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func threeInstances() (all []*Instance) {
	for i, rack := range []string{"r1", "r1", "r2"} {
		room := Resources{MilliCPU: int64(4 - i), Memory: int64(2 + i)}
		all = append(all, &Instance{
			Name: "abc"[i : i+1], Free: &room, Largest: room, Attributes: map[string]string{"rack": rack},
			Groups: map[string]int{}, Peers: map[string]int{}, Running: 5 * i,
		})
	}
	all[0].Groups["service:db"] = 1
	return all
}

func TestStrategiesFillInstancesInOrder(t *testing.T) {
	for want, r := range map[string]Request{
		"cbacbab": {},
		"aabbbcc": {Strategies: []Strategy{{"binpack", "memory"}}},
		"ccbbbaa": {Strategies: []Strategy{{"binpack", "CPU"}}},
		"acacbbb": {Strategies: []Strategy{{"spread", "attribute:rack"}, {"binpack", "memory"}}},
		"cb":      {Distinct: true, Group: "service:db"},
		"":        {Architecture: "arm64"},
	} {
		all, got := threeInstances(), ""
		r.Resources = Resources{1, 1}
		for best := Rank(all, &r); len(best) > 0; best = Rank(all, &r) {
			best[0].Take(&r)
			got += best[0].Name
		}
		assert.Equal(t, want, got)
	}
}

func TestQueries(t *testing.T) {
	for _, c := range [][2]string{
		{"attribute:rack == r1", "ab"},
		{"attribute:rack!=r1", "c"},
		{"attribute:rack not_in [r2, 'r 3']", "ab"},
		{"attribute:rack =~ r.*", "abc"},
		{"attribute:rack matches r", ""},
		{"attribute:gpu !exists", "abc"},
		{"runningTasksCount >= 5", "bc"},
		{"not(task:group == service:db)", "bc"},
		{"ec2InstanceId == c or attribute:rack == r1 and runningTasksCount < 5", "ac"},
		{"(ec2InstanceId in ['c'] || attribute:rack == r1) && runningTasksCount < 5", "a"},
	} {
		q, err := Parse(c[0])
		require.NoError(t, err, c[0])
		got := ""
		for _, i := range threeInstances() {
			if q(i) {
				got += i.Name
			}
		}
		assert.Equal(t, c[1], got, c[0])
	}
	for _, bad := range []string{
		"", "rack == a", "attribute:a", "attribute:a ==", "(attribute:a exists", "attribute:a in [b", "attribute:a =~ *",
		"attribute:a exists b", strings.Repeat("(", maxQuery),
	} {
		_, err := Parse(bad)
		assert.ErrorContains(t, err, "expected", bad)
	}
}

func TestRank_BrokenAndSuspectInstances(t *testing.T) {
	all := threeInstances()
	all[1].Failure = "cannot start tasks"
	all[2].Suspect = true
	r := &Request{Resources: Resources{1, 1}}
	assert.Equal(t, []*Instance{all[0], all[2]}, Rank(all, r))
	assert.True(t, all[1].Matches(r), "a daemon's running task stays")
}
