package logs

import (
	"fmt"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// slowQuery takes several milliseconds for each event of putRequests.
const slowQuery = `filter concat(@message, @message, @message) like /(.?){600}x\dy/ | stats count(*)`

func (g *group) putRequests(count int) {
	const line = `{"id":%d,"path":"/p%d","status":%d,"ms":%d,"message":"request served"}`
	for first := 0; first < count; first += 5000 {
		batch := make([]string, 5000)
		for i := range batch {
			n := first + i
			batch[i] = fmt.Sprintf(line, n, n%10, 200+n%100/99*300, n%1000)
		}
		g.put([]string{"a", "b"}[first/5000%2], g.now+int64(first/5000), batch...)
	}
}

func TestInsights_MillionEvents(t *testing.T) {
	testkit.RequireFull(t)
	n := cloud.Start(t, cloud.Options{Binary: binary})
	g := newGroup(t, n)
	g.putRequests(1_000_000)
	t.Logf("after loading: %+v", n.Usage())
	for _, c := range [][2]string{
		{`filter @message like /"status":500/ | stats count(*)`, "10000"},
		{`stats count(*), avg(ms), pct(ms, 99) by path | sort path desc | limit 1`, "/p9 100000 504 989"},
		{`sort ms desc, id desc | limit 10000 | display id`, "999999"},
		{`fields id | limit 1`, "999999"},
	} {
		began, before := time.Now(), n.Usage()
		assert.Equal(t, c[1], g.query(c[0])[0])
		t.Logf("%s: %s, from %+v to %+v", c[0], time.Since(began), before, n.Usage())
	}
	tooLarge := must(g.startQuery("stats count(*) by id, @message"))(t)
	assert.Equal(t, "Failed", *g.await(tooLarge).Status)
	t.Logf("after a query that needs too much memory: %+v", n.Usage())

	var ids []*string
	for range 30 {
		ids = append(ids, must(g.startQuery(slowQuery))(t))
	}
	assert.ErrorContains(t, errOf(g.startQuery(slowQuery)), "LimitExceededException")
	assert.Len(t, must(g.DescribeQueries(&sdk.DescribeQueriesInput{Status: new("Running")}))(t).Queries, 2)
	for _, id := range ids {
		must(g.StopQuery(&sdk.StopQueryInput{QueryId: id}))(t)
	}
	assert.Equal(t, []string{"1000000"}, g.query("stats count(*)"))
}

func TestInsights_NodeDies(t *testing.T) {
	testkit.RequireFull(t)
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	g := newGroup(t, nodes[0])
	g.putRequests(200_000)
	complete := must(g.startQuery("stats count(*)"))(t)
	for _, n := range nodes {
		assert.Equal(t, []string{"200000"}, g.at(n).rows(complete))
	}
	orphan := must(g.startQuery(slowQuery))(t)
	nodes[0].Kill()
	killed := time.Now()
	survivor := g.at(nodes[1])
	assert.Equal(t, "Failed", *survivor.await(orphan).Status)
	t.Logf("the query failed %s after its node", time.Since(killed))
	assert.Equal(t, []string{"200000"}, survivor.rows(complete))
	assert.Equal(t, []string{"2000"}, survivor.query("filter status = 500 | stats count(*)"))
}
