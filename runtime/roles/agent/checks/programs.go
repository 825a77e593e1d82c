package checks

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
)

const programPoll = 5 * time.Second

// watchPrograms calls changed when one of the programs is installed, replaced or removed, until ctx ends.
func watchPrograms(ctx context.Context, names []string, changed func()) {
	// Drivers keep the paths that they found at the start.
	first := findPrograms(names)
	last := describeFiles(slices.Concat(first, first))
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(cadence.Wait(programPoll)):
		}
		if now := describeFiles(slices.Concat(first, findPrograms(names))); !slices.Equal(now, last) {
			last = now
			changed()
		}
	}
}

func findPrograms(names []string) []string {
	var paths []string
	for _, name := range names {
		for _, candidate := range []string{name, "/usr/sbin/" + name, "/sbin/" + name} {
			if path, err := exec.LookPath(candidate); err == nil {
				paths = append(paths, path)
				break
			}
		}
	}
	return paths
}

func describeFiles(paths []string) []string {
	var files []string
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			files = append(files, fmt.Sprint(path, info.Size(), info.Mode(), info.ModTime().UnixNano()))
		}
	}
	return files
}
