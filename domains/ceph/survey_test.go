package ceph

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func surveyed(release int, kind keyType) surveyedNode {
	return surveyedNode{software: software{Release: release, KeyType: kind}, responded: true, runsMachines: true}
}

func TestSurvey_CheckEnable(t *testing.T) {
	storage := []string{"n1", "n2", "n3"}
	current := surveyed(20, keyAES256K)
	noQEMU := surveyedNode{software: software{ClientFault: "no QEMU"}}
	nodes := survey{"n1": current, "n2": current, "n3": current, "n4": surveyed(18, keyAES), "edge": noQEMU}
	require.NoError(t, nodes.checkEnable(storage))

	noQEMU.runsMachines = true
	nodes["edge"] = noQEMU
	nodes["n2"] = surveyed(18, keyAES)
	nodes["n3"] = surveyedNode{outdated: true}
	err := nodes.checkEnable(storage)
	assert.ErrorContains(t, err, "edge: it cannot attach replicated volumes: no QEMU")
	assert.ErrorContains(t, err, "n2: it has Ceph 18")
	assert.ErrorContains(t, err, "n3: it runs an older release")
}

func TestSurvey_CommonKeyType(t *testing.T) {
	current := surveyed(20, keyAES256K)
	for name, c := range map[string]struct {
		fourth surveyedNode
		assume bool
		want   keyType
	}{
		"all upgraded":         {current, false, keyAES256K},
		"older client":         {surveyed(18, keyAES), true, keyAES},
		"older daemon":         {surveyedNode{software: software{KeyType: keyAES}, responded: true}, true, keyAES},
		"no machines":          {surveyedNode{}, false, keyAES256K},
		"only an agent":        {surveyedNode{runsMachines: true}, false, keyAES},
		"agent is vouched for": {surveyedNode{runsMachines: true}, true, keyAES256K},
	} {
		nodes := survey{"n1": current, "n2": current, "n3": current, "n4": c.fourth}
		kind, warning := nodes.commonKeyType(healthy(3).record, c.assume)
		assert.Equal(t, c.want, kind, name)
		assert.Equal(t, c.want == keyAES, warning != "", name)
	}
}
