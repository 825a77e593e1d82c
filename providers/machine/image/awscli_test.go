package image

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWithAWSCLI(t *testing.T) {
	const mirror = "http://mirror.example/debian"
	backported := []string{"awscli/bookworm-backports", "python3-awscrt/bookworm-backports"}
	for name, c := range map[string]struct {
		image     Debian
		suite     string
		backports bool
		packages  []string
		lastSuite string
	}{
		"12":        {Debian{}, "bookworm", true, backported, "bookworm-backports"},
		"partial":   {Debian{}, "bookworm", false, []string{"awscli"}, "bookworm"},
		"13":        {Debian{Packages: []string{"jq"}}, "trixie", true, []string{"jq", "awscli"}, "trixie"},
		"appliance": {Debian{Bare: true}, "bookworm", true, nil, "bookworm"},
	} {
		d, sources := c.image.withAWSCLI([]source{{mirror, c.suite}}, func(source) bool { return c.backports })
		assert.Equal(t, c.packages, d.Packages, name)
		assert.Equal(t, source{mirror, c.lastSuite}, sources[len(sources)-1], name)
	}
}
