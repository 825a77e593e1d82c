package main

import (
	_ "embed"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// versionFile has the number of the release. scripts/package reads the same file.
//
//go:embed VERSION
var versionFile string

// build describes how this binary was built.
type build struct {
	// Version is a semantic version with the commit as build metadata, such as v0.4.0+g0123abcd. Nodes compare it to
	// detect an upgrade in progress, so it differs between commits and not between architectures.
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func thisBuild() build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return describeBuild(nil)
	}
	return describeBuild(info.Settings)
}

func describeBuild(settings []debug.BuildSetting) build {
	b := build{Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	for _, s := range settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	source := "unknown"
	if b.Revision != "" {
		source = fmt.Sprintf("g%.8s", b.Revision)
	}
	if b.Modified {
		source += ".dirty"
	}
	b.Version = "v" + strings.TrimSpace(versionFile) + "+" + source
	return b
}

func (b build) String() string {
	return fmt.Sprintf("spinifex %s %s %s", b.Version, b.Go, b.Platform)
}

func newVersion(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			b := thisBuild()
			return a.print(b, func(w io.Writer) { fmt.Fprintln(w, b) })
		},
	}
}
