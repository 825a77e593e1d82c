package shim

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// guardName is what the program is called as the parent of a shim.
const guardName = "spinifex-container-guard"

// respawnPause keeps a shim that cannot start from taking a processor.
const respawnPause = 100 * time.Millisecond

// guard runs shims until one has seen the container end. It inherits the container from a shim that is killed and
// leaves it unreaped, so that the next shim can read its exit status.
func guard(dir string, ready, starting, console *os.File) error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("become a subreaper: %w", err)
	}
	defer reapAll()
	// Held open, the pipes keep the last output of a container that ends between two shims.
	if err := (&logger{dir: dir}).openPipes(); err != nil {
		return err
	}
	discard, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	mode := []string{envGuard + "=" + strconv.Itoa(os.Getpid()), envConsole + "=" + os.Getenv(envConsole)}
	shim, err := spawn(dir, name, append(mode, envStart+"=1"), discard, os.Stderr, ready, starting, console)
	if err != nil {
		return err
	}
	_, _ = ready.Close(), starting.Close()
	for err != nil || !awaitSuccess(shim) {
		var st Status
		if now, _ := Look(dir); now.State != container.Running ||
			ReadJSON(dir, "status.json", &st) != nil || st.Guard != os.Getpid() {
			return nil
		}
		time.Sleep(respawnPause)
		shim, err = spawn(dir, name, mode, discard, os.Stderr, discard, nil, console)
	}
	return nil
}

// awaitSuccess waits for a shim, and reports whether it exited with status 0.
func awaitSuccess(shim *os.Process) bool {
	state, err := shim.Wait()
	return err == nil && state.Success()
}
