package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	// LastRelease is the commit of the last release.
	LastRelease = "8aa7bf09"
	// BaselineRelease is the commit of the oldest release that can upgrade node by node.
	BaselineRelease = "6b93e6c"

	// releaseToolchain builds those releases. With the current one, upgrade tests would miss the differences between
	// the two standard libraries.
	releaseToolchain = "go1.26.12"
)

// ReleaseVersion returns the version that commands print for a release's commit, or "" for any other text.
func ReleaseVersion(commit string) string {
	return map[string]string{"e1e116e": "0.1", "6b93e6c": "0.2", "8aa7bf09": "0.3"}[commit]
}

// BaselineBinary returns the file that the variable RELEASE_BINARY names, or else the binary of BaselineRelease.
func BaselineBinary(ctx context.Context) (string, error) {
	if ready := os.Getenv("RELEASE_BINARY"); ready != "" {
		return ready, nil
	}
	return ReleaseBinary(ctx, BaselineRelease)
}

// ReleaseBinary returns the path of a release's binary, which it builds from the repository's history and keeps.
// Call it once before entering namespaces that cannot download modules.
func ReleaseBinary(ctx context.Context, commit string, tags ...string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	name := strings.Join(append([]string{"spinifex", commit}, tags...), "-")
	binary := filepath.Join(root, ".tools", "built", name)
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	const script = `dir=$(mktemp -d)
		trap 'rm -rf "$dir"' EXIT
		git cat-file -e "$1^{commit}" || git fetch --quiet --unshallow
		git archive "$1" | tar -xC "$dir"
		mkdir -p "$(dirname "$2")"
		CGO_ENABLED=0 go -C "$dir" build $3 -buildvcs=false -ldflags='-s -w' -o "$2.$$" ./cmd/spinifex
		mv "$2.$$" "$2"`
	flags := CompileFlags + " -tags=" + strings.Join(tags, ",")
	env := []string{"GOTOOLCHAIN=" + releaseToolchain}
	err = runIn(ctx, root, env, "bash", "-eo", "pipefail", "-c", script, "bash", commit, binary, flags)
	if err != nil {
		return "", fmt.Errorf("build release %s: %w", commit, err)
	}
	return binary, nil
}
