package programs

import "github.com/mulgadc/spinifex/foundation/config"

// Configured returns the Kubernetes releases that the setting eks.releases adds to the built-in ones.
func Configured(cfg *config.Config) []Release {
	var added []Release
	for _, release := range cfg.EKS.Releases {
		added = append(added, Release{Version: release.Version, Digests: release.Digests})
	}
	return added
}
