package early

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheShimImportsNothingLate(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	require.NoError(t, err)
	imports := strings.Fields(string(out))
	require.Contains(t, imports, "golang.org/x/sys/unix")
	for _, late := range []string{"log/slog", "math/big", "net", "path/filepath", "regexp", "runtime/debug"} {
		assert.NotContains(t, imports, late, "every shim would wait for the packages that are initialized before it")
	}
}
