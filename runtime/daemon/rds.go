package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// SupervisorCommand is the argument with which a database's machine starts this program.
const SupervisorCommand = supervisor.Command

// SuperviseDatabase is what the program does there.
func SuperviseDatabase(ctx context.Context, log *slog.Logger) error { return supervisor.Run(ctx, log) }

// newRDS completes deps with what comes from the process.
func (p *process) newRDS(deps rds.Deps) (_ *rds.Service, err error) {
	var images []catalog.Release
	for _, i := range p.cfg.RDS.Images {
		images = append(images, catalog.Release{Engine: i.Engine, Version: i.Version, Image: i.Reference})
	}
	for _, letter := range p.cfg.AWS.Zones {
		deps.Zones = append(deps.Zones, deps.Region+letter)
	}
	osRelease, _ := os.ReadFile("/etc/os-release") // without it the host counts as not Debian 12
	deps.Releases = catalog.NewReleases(string(osRelease), images)
	deps.SuitesEnabled = func() bool { return p.formats.Enabled(formats.ApplianceSuites) }
	deps.DefaultVersions = p.cfg.RDS.DefaultVersions
	offered := deps.Releases.WithAllSuites()
	for engine, version := range deps.DefaultVersions {
		if _, ok := offered.Find(engine, version); !ok {
			return nil, fmt.Errorf("rds.default_versions: no version %s of %s; want one of %s", version, engine, offered)
		}
	}
	deps.Logs, deps.Identities = p.newLogs(deps.Host), p.directory(deps.Sealer)
	deps.CA, err = apiCA(deps.Sealer)
	return rds.New(deps), err
}

// directory is the process's one copy of keys and policies, for the gateway's calls and the databases' logins.
func (p *process) directory(sealer *seal.Sealer) *iam.Directory {
	d := p.domains
	if d.directory == nil {
		d.directory = iam.NewDirectory(p.bucket(iam.Bucket), sealer, p.log)
		d.loops = append(d.loops, domainapi.Loop{Name: "iam.directory", Run: d.directory.Run})
	}
	return d.directory
}
