package survival

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/tests/fixture"
)

func TestRename_NodeWithVolume(t *testing.T) {
	node := cloud.Start(t, options("laptop"))
	fixture.PutMachinesRecord(t, node, "storage.volume.vol-1", []byte(`{"version":1,"name":"vol-1","node":"laptop"}`))
	node.Stop()

	opts := options("n1")
	opts.Dir = node.Dir
	renamed := cloud.New(t, opts)
	const refusal = `this node has 1 as laptop, such as vol-1; set node.name = "laptop"`
	result := renamed.Spinifex("cluster", "init", "--nodes", "3", "--advertise", "127.0.0.1")
	assert.Contains(t, result.Stderr, refusal)
	renamed.Start()
	renamed.WaitReady()
	assert.Contains(t, renamed.Output(), "this node has 1 as laptop, such as vol-1")
	renamed.Stop()

	node.Start()
	node.WaitReady()
	assert.NotContains(t, node.Output(), "cannot be renamed")
}
