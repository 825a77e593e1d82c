package dynamodb

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/tablelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var faultRounds = flag.Int("rounds", 3, "how often -full kills, pauses and cuts off the owner")

// resumeWithin is the time in docs/ops/nodes.md. Only the long form checks it, because that runs alone.
const resumeWithin = 8 * time.Second

func TestFaults_Owners(t *testing.T) {
	c := tablelab.New(t, binary, "dynamodb", 0).Form()
	l := startLoad(c)
	survive := func(name string, inject func(int) (repair func())) {
		c.AwaitCopies()
		owner := c.Owner()
		repair := inject(owner)
		outage := l.awaitWrites(c.Others(owner)...)
		t.Logf("%s n%d: writes resumed after %.1f s", name, owner+1, outage.Seconds())
		if testkit.Full() {
			assert.LessOrEqual(t, outage, resumeWithin, name)
		}
		repair()
		l.awaitWrites(0, 1, 2)
	}
	survive("killed", c.Kill)
	if testkit.IncludeFull(t, "handovers, pauses and partitions") {
		for node := range c.Nodes {
			l.requireNoFailure(func() { c.Promote(node) }, 0, 1, 2)
		}
		l.requireNoFailure(func() { survive("stopped", c.Stop) }, c.Others(c.Owner())...)
		for range *faultRounds {
			survive("paused", c.Pause)
			survive("cut off", c.CutOff)
			survive("killed", c.Kill)
		}
	}
	l.check()
}
