package forksafe_test

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/forksafe"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestBind_WhileProgramsStart(t *testing.T) {
	addr := fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1)[0])
	testkit.KeepForking(t)
	for range 500 {
		require.NoError(t, testkit.Must(forksafe.Bind(t.Context(), net.Listen, "tcp", addr))(t).Close())
		require.NoError(t, testkit.Must(forksafe.Bind(t.Context(), net.ListenPacket, "udp", addr))(t).Close())
	}
}

func TestBind_ReturnsALastingError(t *testing.T) {
	for failure, wait := range map[error]time.Duration{syscall.EADDRINUSE: 2 * time.Second, syscall.EACCES: 0} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			listen := func(_, _ string) (net.Listener, error) { return nil, &net.OpError{Op: "listen", Err: failure} }
			_, err := forksafe.Bind(t.Context(), listen, "tcp", ":80")
			assert.ErrorIs(t, err, failure)
			assert.Equal(t, wait, time.Since(start))
		})
	}
}

func TestWriteProgram_WhileProgramsStart(t *testing.T) {
	dir := t.TempDir()
	testkit.KeepForking(t)
	for i := range 200 {
		name := filepath.Join(dir, fmt.Sprint(i))
		require.NoError(t, forksafe.WriteProgram(name, []byte("#!/bin/sh\n"), 0o700))
		require.NoError(t, exec.Command(name).Run())
	}
}
