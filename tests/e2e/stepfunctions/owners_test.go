package stepfunctions

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/tablelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var faultRounds = flag.Int("rounds", 2, "how often the owner is killed, paused and cut off")

// resumeWithin is the table store's time in docs/ops/nodes.md.
const resumeWithin = 8 * time.Second

func TestOwners_Faults(t *testing.T) {
	testkit.RequireFull(t)
	c := tablelab.New(t, binary, "states", 0).Form()
	l := newLoad(c)
	survive := func(name string, inject func(int) (repair func()), meanwhile func(others []int)) {
		c.AwaitCopies()
		owner := c.Owner()
		l.awaitSlowCall()
		repair := inject(owner)
		outage := l.awaitStarts(c.Others(owner)...)
		t.Logf("%s n%d: starts resumed after %.1f s", name, owner+1, outage.Seconds())
		assert.LessOrEqual(t, outage, resumeWithin, name)
		meanwhile(c.Others(owner))
		repair()
		l.awaitStarts(0, 1, 2)
	}
	briefly := func([]int) {}
	// The old owner returns with calls that the new one has given up.
	untilCallsAreLost := func(others []int) { l.awaitEarlierExecutions(others[0]) }

	stop := l.run()
	for node := range c.Nodes {
		l.awaitSlowCall()
		c.Promote(node)
	}
	survive("stopped", c.Stop, briefly)
	stop()
	assert.Zero(t, l.check(), "tasks that failed in handovers and a clean restart")

	stop = l.run()
	for round := range *faultRounds {
		meanwhile := briefly
		if round%2 == 1 {
			meanwhile = untilCallsAreLost
		}
		survive("killed", c.Kill, briefly)
		survive("paused", c.Pause, meanwhile)
		survive("cut off", c.CutOff, meanwhile)
	}
	stop()
	assert.Positive(t, l.check(), "no fault interrupted a task, so the test proves too little")
}
