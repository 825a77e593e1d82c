package s3

import (
	"crypto/rand"
	"flag"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var profileDir = flag.String("profiles", "", "directory for CPU profiles of Spinifex under small puts and gets")

// profilerSettings returns the settings that turn the profiler on, and its address. Both are empty without -profiles.
func profilerSettings(b *testing.B) (env []string, addr string) {
	if *profileDir == "" {
		return nil, ""
	}
	addr = cloud.FreeAddr(b)
	return []string{"SPINIFEX_TELEMETRY_PROFILER=on", "SPINIFEX_TELEMETRY_LISTEN=" + addr}, addr
}

// profile repeats a workload while it saves a CPU profile from the profiler at addr.
func (w workload) profile(b *testing.B, s *server, addr string) {
	done := make(chan struct{})
	var download errgroup.Group
	download.Go(func() error {
		defer close(done)
		response, err := http.Get("http://" + addr + "/debug/pprof/profile?seconds=5")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		profile, err := io.ReadAll(response.Body)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(*profileDir, strings.ToLower(w.method)+".pprof"), profile, 0o600)
	})
	body := make([]byte, w.size)
	rand.Read(body)
	for {
		select {
		case <-done:
			require.NoError(b, download.Wait())
			return
		default:
			_, err := w.round(b, s, body)
			require.NoError(b, err)
		}
	}
}
