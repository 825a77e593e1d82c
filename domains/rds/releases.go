package rds

import (
	"slices"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// releases returns the engine versions on offer. The packages of another Debian release are added only once every
// node can install them: an older agent would install its host's MariaDB whatever version was ordered.
func (s *Service) releases() catalog.Releases {
	if s.SuitesEnabled() {
		return s.Releases.WithAllSuites()
	}
	return s.Releases
}

// findRelease returns the release of a version or major version, and the engine's default for "".
func (s *Service) findRelease(engine, version string) (catalog.Release, bool) {
	if version != "" {
		return s.releases().Find(engine, version)
	}
	if chosen := s.DefaultVersions[catalog.SoftwareOf(engine)]; chosen != "" {
		if r, ok := s.releases().Find(engine, chosen); ok {
			return r, true
		}
	}
	return s.Releases.Find(engine, "")
}

// reportedReleases returns the exact versions that an account's databases and backups report and that are not on offer
// under that name, each with the release that provides it. Debian's packages are ordered by major version only.
func (s *Service) reportedReleases(account *records.Snapshot) map[catalog.Release]catalog.Release {
	offered := s.releases()
	reported := map[catalog.Release]catalog.Release{}
	add := func(of settings) {
		exact := catalog.Release{Engine: of.Engine, Version: of.exactVersion()}
		listed := slices.ContainsFunc(offered, func(r catalog.Release) bool {
			return r.Engine == exact.Engine && r.Version == exact.Version
		})
		if !listed && of.Running != "" {
			reported[exact] = of.Release
		}
	}
	for backup := range records.Each[snapshot](account) {
		add(backup.Of.settings)
	}
	for d := range records.Each[database](account) {
		add(d.settings)
	}
	return reported
}

// releaseOf returns the release to install for a server. The version that the engine has reported goes before the
// ordered one: earlier releases of Spinifex installed the host's packages, and an older engine cannot open the data.
func (d *database) releaseOf(s *server) catalog.Release {
	release := s.Release
	if release == d.Release && release.Image == "" {
		release.Version = d.exactVersion()
	}
	return release
}
