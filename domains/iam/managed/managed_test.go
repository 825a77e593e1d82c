package managed

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLoad_EveryPolicyCompiles(t *testing.T) {
	cache := NewCache()
	var sizes []int
	for _, p := range All() {
		require.Same(t, p, Find(arnPrefix+p.Path+p.Name))
		_, err := cache.Load(p, Legacy)
		assert.NoError(t, err)
		compiled, err := cache.Load(p, Published)
		assert.NoError(t, err)
		sizes = append(sizes, len(compiled.Document))
		version := p.Version(Published)
		assert.Positive(t, version.Number, p.Name)
		assert.GreaterOrEqual(t, version.PolicyCreated.Year(), 2015, p.Name)
		assert.False(t, version.Created.Before(version.PolicyCreated), p.Name)
	}
	assert.Less(t, cache.entries.Len(), 2*len(All()), "the cache evicts")

	const perCaller = 10 + 10*10 + 1 + 10 // attached, of groups, the boundary, of the session
	slices.Sort(sizes)
	total := 0
	for _, size := range sizes[len(sizes)-perCaller:] {
		total += size
	}
	assert.Less(t, total, maxCachedBytes)
}

func TestVersion_Published(t *testing.T) {
	want := Version{
		Number:        2,
		PolicyCreated: time.Date(2015, 2, 6, 18, 40, 58, 0, time.UTC),
		Created:       time.Date(2021, 9, 27, 20, 16, 37, 0, time.UTC),
	}
	assert.Equal(t, want, Find(arnPrefix+"/AmazonS3FullAccess").Version(Published))
}

// The checksum is of the ARNs, descriptions and documents that release 8aa7bf09 returns.
func TestLegacy_MatchesTheRelease(t *testing.T) {
	sum := sha256.New()
	for line := range strings.Lines(legacyText + legacyNames) {
		if !strings.HasPrefix(line, "/") {
			continue
		}
		p := Find(arnPrefix + strings.Fields(line)[0])
		require.NotNil(t, p, line)
		document, err := p.Document(Legacy)
		require.NoError(t, err)
		fmt.Fprintln(sum, p.ARN, p.Description(Legacy), document)
	}
	assert.Equal(t, "4d77bf2e5d4496c520b8752c664085b479715f64b60b5aad305a2f5fda5c6361", fmt.Sprintf("%x", sum.Sum(nil)))
}
