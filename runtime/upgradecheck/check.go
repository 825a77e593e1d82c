package upgradecheck

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/formatupgrade"
	"github.com/mulgadc/spinifex/runtime/origin"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// Options configure a check.
type Options struct {
	Config *config.Config
	Log    *slog.Logger
	// Environ is the environment from which Config was loaded.
	Environ []string
	// From is one of Releases, or empty to detect it.
	From string
	// MaxResources limits the resources that each step names, unless it is 0.
	MaxResources int
}

// Report is the result of a check.
type Report struct {
	// From is the release that the cloud is upgraded from. It is empty if the upgrade is final.
	From  string              `json:"from"`
	State formatupgrade.State `json:"state"`
	// Steps apply to the cloud. Those in ByHand may apply, depending on scripts, clients or guests.
	Steps  []Step `json:"steps"`
	ByHand []Step `json:"by_hand"`
	// NotInspected describes what is out of reach from this host.
	NotInspected []string `json:"not_inspected"`
	// Errors are the reads that failed. Steps may then be missing.
	Errors []string `json:"errors"`
}

// maxErrors bounds Report.Errors, because every record may be unreadable.
const maxErrors = 20

// candidate is a step of the cloud's release.
type candidate struct {
	Step
	detector
}

// inspection is the state of one check.
type inspection struct {
	Options
	conn       *messaging.Conn
	report     Report
	candidates []*candidate

	streams   []string
	processes []survey.Report
	// nodes are the names of all hosts, running or not.
	nodes []string
	used  map[source]bool
	// auditUse is the part of the audit log's limit that is used.
	auditUse float64
	// policyChanges are the principals whose AWS managed policies change their access.
	policyChanges    []string
	privateEndpoints []string
}

// Check inspects a running cloud. It changes nothing.
func Check(ctx context.Context, conn *messaging.Conn, opts Options) (Report, error) {
	status, err := formatupgrade.ReadStatus(ctx, conn)
	if err != nil {
		return Report{}, err
	}
	in := newInspection(opts)
	in.conn = conn
	in.report.State = status.State
	if in.streams, err = kvstore.StreamNames(ctx, conn.JetStream()); err != nil {
		return Report{}, err
	}
	if in.From == "" {
		previous, _, err := origin.At(conn).Inspect(ctx)
		if err != nil || status.State == formatupgrade.Final || previous.Release == "" {
			return in.report, err
		}
		in.From = lastFinal(previous.Release, status.Pending)
	}
	in.selectCandidates()
	in.fail("the nodes", in.surveyNodes(ctx, status.Silent))
	in.fail("the audit log", in.measureAuditLog(ctx))
	in.readRecords(ctx)
	in.fail("the users and roles", in.readPrincipals(ctx))
	in.fail("the registries and issuers", in.findPrivateEndpoints(ctx))
	in.conclude(&host{cfg: opts.Config, root: os.DirFS("/")})
	return in.report, context.Cause(ctx)
}

// lastFinal returns the version of the latest release that has run, or the one before if that upgrade never finished.
func lastFinal(latest string, pending []formats.Feature) string {
	own := formats.IntroducedBy(latest)
	version := origin.Version(latest)
	if at := slices.Index(Releases(), version); at > 0 && len(formats.Missing(own, pending)) < len(own) {
		return Releases()[at-1]
	}
	return version
}

func newInspection(opts Options) *inspection {
	report := Report{Steps: []Step{}, ByHand: []Step{}, NotInspected: []string{}, Errors: []string{}}
	return &inspection{Options: opts, report: report, used: map[source]bool{}}
}

func (in *inspection) hasBucket(name string) bool {
	return slices.Contains(in.streams, kvstore.BucketStream(name))
}

func (in *inspection) selectCandidates() {
	in.report.From = in.From
	all := detectors()
	for _, step := range stepsFrom(in.From) {
		in.candidates = append(in.candidates, &candidate{step, all[step.Name]})
	}
}

func (in *inspection) surveyNodes(ctx context.Context, silent []string) (err error) {
	for _, name := range silent {
		in.skip("the clock, disk and roles of %s, which is not running", name)
	}
	in.nodes = slices.Clone(silent)
	in.processes, err = survey.Processes(ctx, in.conn, nil)
	for _, p := range in.processes {
		in.nodes = append(in.nodes, p.Info.Node)
	}
	slices.Sort(in.nodes)
	in.nodes = slices.Compact(in.nodes)
	if !slices.ContainsFunc(in.processes, func(p survey.Report) bool { return p.Info.Disk != nil }) {
		in.skip("the free disk space, which no node reports")
	}
	return err
}

func (in *inspection) measureAuditLog(ctx context.Context) error {
	if !slices.Contains(in.streams, auditlog.Stream) {
		return nil
	}
	stream, err := in.conn.JetStream().Stream(ctx, auditlog.Stream)
	if err != nil {
		return err
	}
	if info := stream.CachedInfo(); info.Config.MaxBytes > 0 {
		in.auditUse = float64(info.State.Bytes) / float64(info.Config.MaxBytes)
	}
	return nil
}

// conclude runs the remaining detectors, and reports the steps that apply.
func (in *inspection) conclude(local *host) {
	self := in.Config.Node.Name
	isNode := slices.Contains(in.nodes, self)
	var hostSteps []string
	for _, c := range in.candidates {
		if c.when != nil && !c.when(in) {
			continue
		}
		if c.cloud != nil {
			in.add(c, c.cloud(in)...)
		}
		if c.host != nil {
			hostSteps = append(hostSteps, c.Name)
		}
		if c.host != nil && isNode {
			if affected, err := c.host(local); err != nil {
				in.skip("%s on %s: %v", c.Name, self, err)
			} else if affected {
				in.add(c, "node "+self)
			}
		}
		switch {
		case c.findsResources() && c.Count == 0:
		case c.byHand:
			in.report.ByHand = append(in.report.ByHand, c.Step)
		default:
			in.report.Steps = append(in.report.Steps, c.Step)
		}
	}
	others := slices.DeleteFunc(slices.Clone(in.nodes), func(name string) bool { return name == self })
	if len(others) > 0 && len(hostSteps) > 0 {
		in.skip("the hosts and settings of %s (%s): run this command there too",
			strings.Join(others, ", "), strings.Join(hostSteps, ", "))
	}
	if names := local.otherVariables(in.Environ); len(names) > 0 {
		in.skip("the daemon's variables %s: set them for this command too", strings.Join(names, ", "))
	}
}

func (in *inspection) add(c *candidate, resources ...string) {
	for _, resource := range resources {
		c.Count++
		if in.MaxResources == 0 || c.Count <= in.MaxResources {
			c.Resources = append(c.Resources, resource)
		}
	}
}

func (in *inspection) skip(format string, args ...any) {
	in.report.NotInspected = append(in.report.NotInspected, fmt.Sprintf(format, args...))
}

// fail reports an error, if there is one. The check continues.
func (in *inspection) fail(what string, err error) {
	if err != nil && len(in.report.Errors) < maxErrors {
		in.report.Errors = append(in.report.Errors, fmt.Sprintf("%s: %v", what, err))
	}
}
