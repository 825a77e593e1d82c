package all_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

func TestModules_CommandsNeedTheirExactArguments(t *testing.T) {
	modules := all.Modules()
	commands := 0
	for _, module := range modules {
		for _, command := range module.Commands {
			commands++
			args := append([]string{command.Name}, make([]string, command.Args)...)
			_, found := modules.Command(args, true)
			assert.True(t, found, command.Name)
			_, found = modules.Command(append(args, "--help"), true)
			assert.False(t, found, command.Name)
		}
	}
	assert.NotZero(t, commands)

	for _, name := range []string{dataplane.Command, controlplane.Command} {
		_, found := modules.Command([]string{name}, false)
		assert.False(t, found, "%s would reconfigure the host", name)
	}
	_, found := modules.Command(nil, true)
	assert.False(t, found)
}

func TestModules_EachBucketHasOneMarkerPolicy(t *testing.T) {
	owners := map[string]string{}
	for _, module := range all.Modules() {
		for _, bucket := range slices.Concat(module.RetireMarkers, module.KeepMarkers) {
			assert.Empty(t, owners[bucket], "%s also names %s", module.Name, bucket)
			owners[bucket] = module.Name
		}
	}
	assert.NotEmpty(t, owners)
}
