package programs

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Release is a release of Kubernetes.
type Release struct {
	// Version has a patch number, such as "1.34.3".
	Version string
	// Digests are SHA-256 digests in hexadecimal by "ARCH/PROGRAM". If there are none, those of the mirror count.
	Digests map[string]string
}

// Minor returns a version such as "1.34".
func (r Release) Minor() string { return r.Version[:strings.LastIndex(r.Version, ".")] }

// Releases returns one release of each minor version, the newest first: the added ones, and the built-in ones of the
// other minor versions.
func Releases(added []Release) []Release {
	all := slices.Clone(added)
	for _, builtIn := range []Release{{Version: "1.34.3"}, {Version: "1.33.4"}} {
		if !slices.ContainsFunc(added, func(r Release) bool { return r.Minor() == builtIn.Minor() }) {
			all = append(all, builtIn)
		}
	}
	// Minor numbers have two digits, so the order of the text is that of the versions.
	slices.SortFunc(all, func(a, b Release) int { return strings.Compare(b.Minor(), a.Minor()) })
	return all
}

// cacheName includes the digests, so that programs that were downloaded before they were pinned are not trusted.
func (r Release) cacheName() string {
	if len(r.Digests) == 0 {
		return Kubernetes(r.Version)
	}
	return fmt.Sprintf("%s-%.4x", Kubernetes(r.Version), sha256.Sum256(fmt.Append(nil, r.Digests)))
}
