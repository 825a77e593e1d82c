package origin

import "github.com/mulgadc/spinifex/foundation/state/compat"

// Version returns the number by which operators know a release. The record names the first three by their commits.
func Version(release string) string {
	switch release {
	case compat.ReleaseE1e116e:
		return "0.1"
	case compat.Release6b93e6c:
		return "0.2"
	case compat.Release8aa7bf09:
		return "0.3"
	}
	return release
}
