package lifecycle

import (
	"context"
	"slices"
	"strings"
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

func TestExpiredContext_Cancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Policy{rules: []rule{{}}}.ExpiredContext(ctx, []Image{{}}, time.Now())
	assert.ErrorIs(t, err, context.Canceled)
}

func TestMatchParts_AgreesWithMatch(t *testing.T) {
	words := []string{""}
	for i := 0; len(words[i]) < 5; i++ {
		words = append(words, words[i]+"a", words[i]+"b", words[i]+"*")
	}
	for _, pattern := range words {
		parts := strings.Split(pattern, "*")
		for _, tag := range words {
			if Match(pattern, tag) != matchParts(parts, tag) {
				t.Fatalf("the results differ for the pattern %q and the tag %q", pattern, tag)
			}
		}
	}
}
