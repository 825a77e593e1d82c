package image

import (
	"log/slog"
	"slices"
)

// withAWSCLI adds the AWS CLI to the image of an instance. Version 2.13 is the first to read AWS_ENDPOINT_URL, so
// Debian 12 takes it from its backports.
func (d Debian) withAWSCLI(sources []source, available func(source) bool) (Debian, []source) {
	if d.Bare {
		return d, sources
	}
	packages, main := []string{"awscli"}, sources[0]
	backports := source{main.url, main.suite + "-backports"}
	switch {
	case main.suite == "bookworm" && available(backports):
		// apt takes no dependency from the backports unless it is named.
		packages = []string{"awscli/" + backports.suite, "python3-awscrt/" + backports.suite}
		sources = append(slices.Clone(sources), backports)
	case main.suite == "bookworm", main.suite == "bullseye":
		slog.Warn("the image gets an AWS CLI that ignores AWS_ENDPOINT_URL; "+
			"use --suite trixie, or a mirror with bookworm-backports", "suite", main.suite)
	}
	d.Packages = slices.Concat(d.Packages, packages)
	return d, sources
}
