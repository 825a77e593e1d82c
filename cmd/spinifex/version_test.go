package main

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDescribeBuild_VersionNamesTheCommit(t *testing.T) {
	// NATS rejects a service whose version is not semantic, and rpm a version with a hyphen.
	require.Regexp(t, `^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}\n$`, versionFile)
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123abcd4567ef890123abcd4567ef890123abcd"}
	for suffix, settings := range map[string][]debug.BuildSetting{
		"+unknown":         nil,
		"+g0123abcd":       {revision, {Key: "vcs.modified", Value: "false"}},
		"+g0123abcd.dirty": {revision, {Key: "vcs.modified", Value: "true"}},
	} {
		assert.Equal(t, "v"+strings.TrimSpace(versionFile)+suffix, describeBuild(settings).Version)
	}
}
