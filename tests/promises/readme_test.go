package promises

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestKvsyncReadme_GenerationGrowsAfterALostStream(t *testing.T) {
	worker := buildReadmeProgram(t)
	leading := regexp.MustCompile(`a leads with generation (\d+)\n`)
	generationOnAnEmptyServer := func() uint64 {
		options := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir()}
		url := testkit.StartTestServer(t, options).ClientURL()
		p, err := process.Start(process.Options{Path: worker, Args: []string{url, "a"}})
		require.NoError(t, err)
		t.Cleanup(func() { _ = p.Kill() })
		testkit.Eventually(t, time.Minute, func() (bool, string) { return leading.MatchString(p.Output()), p.Output() })
		require.NoError(t, p.Stop(t.Context()))
		generation, err := strconv.ParseUint(leading.FindStringSubmatch(p.Output())[1], 10, 64)
		require.NoError(t, err)
		return generation
	}
	first := generationOnAnEmptyServer()
	require.Greater(t, generationOnAnEmptyServer(), first)
}

// buildReadmeProgram builds the program of the library's README in a separate module. That module has the requirements
// of the examples, so that nothing is downloaded.
func buildReadmeProgram(t *testing.T) string {
	root, err := process.Root()
	require.NoError(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		return string(text)
	}
	program := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(read("foundation/state/kvsync/README.md"))
	require.NotNil(t, program)
	rename := strings.NewReplacer(
		"github.com/mulgadc/spinifex/examples", "example.com/worker", "=> ../", "=> "+strconv.Quote(root))
	dir := t.TempDir()
	for name, text := range map[string]string{
		"main.go": program[1],
		"go.mod":  rename.Replace(read("examples/go.mod")),
		"go.sum":  read("examples/go.sum"),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	args := append([]string{"build", "-C", dir, "-buildvcs=false"}, strings.Fields(process.CompileFlags)...)
	build := exec.CommandContext(t.Context(), "go", args...)
	build.Env = append(os.Environ(), "GOPROXY=off", "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return filepath.Join(dir, "worker")
}
