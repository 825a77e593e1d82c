package report

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGoal(t *testing.T) {
	assert.Equal(t, "pass: pair: 2.40, wanted <= 2.50", Goal{What: "pair", Value: 2.4, Limit: 2.5}.String())
	assert.Equal(t, "short: pair: 2.60, wanted <= 2.50", Goal{What: "pair", Value: 2.6, Limit: 2.5}.String())
	assert.Equal(t, "short: rate: 0.40, wanted >= 0.50", Goal{What: "rate", Value: 0.4, Limit: 0.5, AtLeast: true}.String())
}

func TestMarkdown_OmitsGoals(t *testing.T) {
	r := Report{
		Name: "x", Setup: []string{"a against b"}, Columns: []string{"who", "n"}, Rows: [][]string{{"a", "1"}, {"b", "2"}},
		More:  []Table{{Title: "others", Columns: []string{"m"}, Rows: [][]string{{"3"}}}, {Title: "empty"}},
		Goals: []Goal{{What: "a/b", Value: 0.5, Limit: 1}},
	}
	want := "- a against b\n\n| who | n |\n|---|---|\n| a | 1 |\n| b | 2 |\n\nothers:\n\n| m |\n|---|\n| 3 |\n"
	assert.Equal(t, want, r.Markdown())
}

func TestPublish_RoundTrip(t *testing.T) {
	r := Report{Name: "x y", Columns: []string{"n"}, Rows: [][]string{{"1"}}}
	r.Time("call", time.Second)
	r.Rate("calls/s", 5)
	dir := filepath.Join(t.TempDir(), "results")
	require.NoError(t, r.Publish(dir))
	saved, err := Read(dir, r.Name)
	require.NoError(t, err)
	assert.Equal(t, r, saved)
	assert.Equal(t, []Figure{{"call, ms", 1000, false}, {"calls/s", 5, true}}, saved.Tracked)
}

func TestQuantile(t *testing.T) {
	times := []time.Duration{5, 1, 4, 2, 3}
	assert.Equal(t, time.Duration(3), Median(times))
	assert.Equal(t, time.Duration(1), Quantile(times, 0))
	assert.Equal(t, time.Duration(5), Quantile(times, 1))
	assert.Equal(t, time.Duration(5), times[0], "the caller's order stays")
	assert.Zero(t, Median(nil))
	assert.InDelta(t, 1.5, Ratio(3, 2), 0)
}
