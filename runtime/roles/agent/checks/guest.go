package checks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/mulgadc/spinifex/foundation/forksafe"
)

const (
	// Name is the ID of a probe's container.
	Name  = "host-check"
	shell = "/bin/sh"
	// exitCode is one that no runtime produces, so it proves that the guest's program has run.
	exitCode = 42
	// exitNoLibrary is the dynamic loader's exit code.
	exitNoLibrary = 127
)

// Command returns what a probe's container runs.
func Command() []string { return []string{shell, "-c", fmt.Sprint("exit ", exitCode)} }

// Verify interprets the exit code of Command, which is 128 plus the number of a signal that ended it.
func Verify(code int) error {
	err := fmt.Errorf("the container's program exited with code %d instead of %d", code, exitCode)
	switch code {
	case exitCode:
		return nil
	case exitNoLibrary: // real images bring their own libraries
		return Inconclusive(err)
	case 128 + int(syscall.SIGKILL):
		return Suspect(err)
	}
	return err
}

// WriteRoot creates a root file system for Command in a new directory. It has only the host's shell and its libraries.
func WriteRoot(ctx context.Context, root string) error {
	// With this variable the dynamic loader lists the program's libraries, as it does for ldd.
	list := exec.CommandContext(ctx, shell, "-c", "")
	list.Env = []string{"LD_TRACE_LOADED_OBJECTS=1"}
	libraries, err := list.Output()
	if err != nil {
		return Inconclusive(fmt.Errorf("list the libraries of %s: %w", shell, err))
	}
	for _, file := range append(strings.Fields(string(libraries)), shell) {
		if !filepath.IsAbs(file) {
			continue
		}
		if err := copyInto(root, file); err != nil {
			return Inconclusive(err)
		}
	}
	return nil
}

// copyInto copies a file of the host to the same path below root, for all users whatever the umask.
func copyInto(root, file string) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	target := filepath.Join(root, file)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	err = forksafe.WriteProgram(target, content, 0o755)
	for path := target; len(path) >= len(root); path = filepath.Dir(path) {
		err = errors.Join(err, os.Chmod(path, 0o755))
	}
	return err
}
