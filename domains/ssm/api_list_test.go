package ssm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func TestCompile_CostAndPaths(t *testing.T) {
	m := match{p: &parameter{Name: "/app/db/host"}}
	for i := range 50 {
		m.p.Tags = append(m.p.Tags, resource.Tag{Key: fmt.Sprint(i), Value: "v"})
	}
	for _, c := range []struct {
		key, option, value string
		want               bool
	}{
		{"tag:49", "Equals", "v", true},
		{"tag:50", "Equals", "v", false},
		{"Path", "OneLevel", "/app/db/", true},
		{"Path", "OneLevel", "/app", false},
		{"Path", "Recursive", "/", true},
		{"Path", "Recursive", "/ap", false},
		{"Path", "Recursive", "/app/db/host", false},
	} {
		values := append(slices.Repeat([]string{strings.Repeat("/x", 500)}, 49), c.value)
		passes, err := compile(api.ParameterStringFilter{Key: &c.key, Option: &c.option, Values: values})
		require.NoError(t, err)
		assert.Equal(t, c.want, passes(m), c)
		assert.LessOrEqual(t, testing.AllocsPerRun(100, func() { passes(m) }), 2.0, c)
	}
}
