package lifecycle

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestExpired_PreparesPatternsOnce(t *testing.T) {
	prefixes := slices.Repeat([]string{"v"}, 500)
	p := Policy{rules: []rule{{Selection: selection{TagStatus: "tagged", TagPrefixList: prefixes, CountNumber: 1}}}}
	images := slices.Repeat([]Image{{Tags: []string{"v1"}}}, 500)
	allocations := testing.AllocsPerRun(1, func() { p.Expired(images, time.Now()) })
	assert.Less(t, allocations, 5000.0)
}
