package archtest

import (
	"fmt"
	"path"
	"strings"
)

// importRule says what the packages of a place may import of this module.
type importRule struct {
	// From is the pattern of the packages; the first rule that fits a package is its rule.
	From string
	// Allow are patterns of packages; ownDomain stands for the domain that the package belongs to.
	Allow []string
	// AllowTests are further ones for test files.
	AllowTests []string
	Why        string
}

// ownDomain in a rule stands for the packages of the importing package's domain.
const ownDomain = "<own domain>"

// suitePackage checks what tests need. Every test file may import it.
const suitePackage = "internal/testkit/suite"

// importRules are tried in order. A package that none of them fits is a finding: a new place in the
// tree is a decision.
var importRules = []importRule{
	{
		From: "foundation/state/kvsync", Allow: nil,
		AllowTests: []string{"foundation/state/kvsync/...", "foundation/state/kvstore", "internal/testkit"},
		Why:        "kvsync is a package that other projects import on its own",
	},
	{
		From: "foundation/state/kvsync/...", Allow: []string{"foundation/state/kvsync/..."},
		AllowTests: []string{"internal/testkit"},
		Why:        "the store adapter and the test suite of kvsync are usable on their own, too",
	},
	{
		From: "foundation/state/tablestore/replica", Allow: []string{"foundation/..."},
		AllowTests: []string{"internal/testkit", "providers/objectstore/files"},
		Why:        "foundation knows no service and no process; the tests that kill a process need blobs on disk",
	},
	{
		From: "foundation/...", Allow: []string{"foundation/..."},
		AllowTests: []string{"internal/testkit", "internal/testkit/eventstest"},
		Why:        "foundation knows no service and no process",
	},
	{
		From: "providers/container/containertest", Allow: []string{"providers/container", "internal/testkit"},
		Why: "the suite of the container drivers is a test",
	},
	{
		From:  "providers/machine/machinetest",
		Allow: []string{"providers/machine/...", "providers/volume/luks", "internal/testkit/..."},
		Why:   "the suite of the machine drivers is a test",
	},
	{
		From: "providers/...", Allow: []string{"foundation/...", "providers/..."},
		AllowTests: []string{"internal/testkit/...", "internal/cephlab"},
		Why:        "the outside world stands behind small interfaces that know no service",
	},
	{
		From: "domains/all", Allow: []string{"foundation/...", "domains/..."},
		Why: "the one list of the operation tables",
	},
	{
		From: "domains/domainapi", Allow: []string{"foundation/...", "domains/*/*api", "providers/objectstore"},
		AllowTests: []string{"internal/testkit", "internal/testkit/eventstest"},
		Why:        "it names what every domain gets of its process, the object store's interface among it",
	},
	{
		From: "domains/domainapi/domaintest",
		Allow: []string{
			"foundation/...", "domains/domainapi", "providers/objectstore/...", "internal/testkit",
			"internal/testkit/eventstest",
		},
		Why: "the tests of every domain use it, so it knows none of them",
	},
	{
		From:  "domains/domainapi/restoreapi",
		Allow: []string{"foundation/...", "domains/*/*api", "providers/objectstore"},
		Why:   "it gives every domain the records and blobs of a backup",
	},
	{
		From: "domains/*/*api", Allow: []string{"foundation/...", "domains/*/*api"},
		AllowTests: []string{"internal/testkit"},
		Why:        "a leaf package is what other domains may know of this one",
	},
	{
		From:  "domains/machines/appliance/appliancetest",
		Allow: []string{"foundation/...", "domains/*/*api", "domains/machines/appliance", "domains/machines/rollout"},
		Why:   "the fake cloud paces rollouts by the real rules",
	},
	{
		From:       "domains/machines/appliance/...",
		Allow:      []string{"foundation/...", "domains/*/*api", "domains/machines/appliance/..."},
		AllowTests: []string{"internal/testkit"},
		Why:        "every domain may use the appliance library, so it knows only leaf packages",
	},
	{
		From:       "domains/sts/stsapi/longcall",
		Allow:      []string{"foundation/...", "domains/*/*api"},
		AllowTests: []string{"internal/testkit"},
		Why:        "every domain may use it, so it knows only leaf packages",
	},
	{
		From:  "domains/dynamodb/tableop/tableoptest",
		Allow: []string{"foundation/...", "domains/domainapi/...", "domains/*/*api", "domains/kms/kmstest", ownDomain},
		Why:   "it is the fixture of DynamoDB's unit tests",
	},
	{
		From: "domains/*/...",
		Allow: []string{
			"foundation/...", "providers/...", "domains/domainapi", "domains/*/*api", ownDomain,
			"domains/machines/appliance", "domains/machines/appliance/guest", "domains/machines/volumekeys",
			"domains/eventbridge/eventcatalog", "domains/sts/stsapi/longcall",
		},
		AllowTests: []string{
			"internal/testkit", "internal/testkit/netlab", "internal/testkit/eventstest", "domains/...",
		},
		Why: "domains meet through records and leaf packages, never through each other's code",
	},
	{
		From: "ingress/...", Allow: []string{"foundation/...", "domains/...", "ingress/..."},
		AllowTests: []string{"internal/testkit"},
		Why:        "the gateway's pipeline knows the operation tables and identities, no process",
	},
	{
		From: "runtime/...", Allow: []string{"foundation/...", "providers/...", "domains/...", "ingress/...", "runtime/...", "console/..."},
		AllowTests: []string{"internal/testkit/...", "internal/cephlab"},
		Why:        "the composition root builds everything",
	},
	{
		From: "console/...", Allow: []string{"foundation/...", "console/..."},
		AllowTests: []string{"internal/testkit"},
		Why:        "the console is a client of the API",
	},
	{
		From: "cmd/...", Allow: []string{"foundation/...", "runtime/...", "cmd/..."},
		AllowTests: []string{"internal/testkit"},
		Why:        "the binary turns flags into configuration and starts roles",
	},
	{
		From: "internal/testkit/hostimage", Allow: []string{"providers/container/images", "providers/machine/image"},
		Why: "it makes images in the form that the drivers read",
	},
	{
		From:  "internal/testkit/aptmirror",
		Allow: []string{"domains/machines/machinesapi", "domains/machines/rollout", "providers/container/images"},
		Why:   "it serves the packages of appliances' images",
	},
	{From: suitePackage, Allow: []string{"internal/process"}, Why: "every test may import it, so it stays small"},
	{
		From: "internal/testrun", Allow: []string{"internal/process", suitePackage},
		Why: "the runner must build in seconds, so that the first results come early",
	},
	{
		From: "internal/testkit/...", Allow: []string{"foundation/...", "internal/testkit/..."},
		Why: "test helpers serve every layer, so they may know only the lowest",
	},
	{
		From: "internal/process", AllowTests: []string{"internal/testkit"},
		Why: "it starts programs, whatever they are",
	},
	{From: "internal/testnet", AllowTests: []string{"internal/testkit"}, Why: "it knows hosts and links, and no program"},
	{
		From: "internal/cloud",
		Allow: []string{
			"internal/process", "internal/testkit", "internal/testnet", suitePackage,
			"foundation/aws/models", "foundation/aws/modelcheck",
		},
		Why: "it uses the product from outside, and holds its answers against AWS's models",
	},
	{
		From:  "internal/cephlab",
		Allow: []string{"internal/testkit", "domains/ceph/cephapi", "providers/volume/..."},
		Why:   "it runs only Ceph and its clients",
	},
	{From: "internal/clockstep", Why: "it changes the clock of a process, whatever that is"},
	{From: "internal/hostlab", Why: "it changes files of the host and knows no program"},
	{From: "internal/mfalab", Why: "it uses the product from outside"},
	{From: "internal/terraformlab", Allow: []string{"internal/..."}, Why: "it uses the product from outside"},
	{
		From: "internal/tablelab", Allow: []string{"internal/...", "foundation/state/logowner"},
		Why: "it uses the product from outside, and must know which log has an account",
	},
	{From: "internal/sbom", Why: "it inspects binaries and their sources from outside"},
	{From: "internal/vulnaudit", Why: "it inspects the modules from outside"},
	{From: "internal/ociimage", Why: "it packs a binary and no more"},
	{
		From: "internal/machinelab", Allow: []string{"internal/...", "domains/machines/machinesapi", "providers/machine/appliance"},
		Why: "it uses the product from outside",
	},
	{
		From: "internal/ekslab", Allow: []string{"internal/...", "domains/machines/machinesapi", "domains/eks/..."},
		Why: "it runs Kubernetes clusters for tests and benchmarks",
	},
	{
		From: "internal/imagelab", Allow: []string{"internal/...", "domains/machines/machinesapi"},
		Why: "it uses the product from outside",
	},
	{
		From: "internal/rdslab", Allow: []string{"internal/...", "domains/machines/machinesapi", "domains/rds/catalog"},
		Why: "it uses the product from outside",
	},
	{From: "internal/firstuse", Allow: []string{"internal/...", "domains/eks/..."}, Why: "it drives the other labs"},
	{From: "internal/elblab", Allow: []string{"internal/...", "domains/*/*api"}, Why: "it uses the product from outside"},
	{
		From:  "internal/lambdalab/...",
		Allow: []string{"internal/...", "foundation/config", "providers/machine/...", "providers/runtimes"},
		Why:   "it builds the runtimes, and then uses the product from outside",
	},
	{From: "internal/metricslab", Allow: []string{"internal/..."}, Why: "it uses the product from outside"},
	{
		From:  "internal/stacklab",
		Allow: []string{"internal/...", "domains/cloudformation/schema", "domains/cloudformation/template"},
		Why:   "it edits templates, and uses the product from outside",
	},
	{From: "internal/noteslab", Allow: []string{"internal/...", "providers/machine/image"}, Why: "it drives labs"},
	{From: "internal/debianimage", Allow: []string{"providers/machine/image"}, Why: "it builds an image and no more"},
	{From: "internal/natsd", Allow: []string{"foundation/rafttimers", "foundation/testfast"}, Why: "a NATS server is no part of the product"},
	{
		From: "internal/archtest/...", Allow: []string{"foundation/...", "domains/...", "ingress/...", "internal/..."},
		AllowTests: []string{"runtime/..."},
		Why:        "tests on the repository look at tables and serve a made-up service",
	},
	{
		From: "bench/...", Allow: []string{"foundation/...", "providers/...", "domains/...", "runtime/...", "internal/...", "bench/..."},
		Why: "benchmarks measure any layer; nothing imports them",
	},
	{
		From: "tests/authorization",
		AllowTests: []string{
			"foundation/...", "domains/...", "ingress/...", "runtime/...", "internal/...", "tests/...",
		},
		Why: "it runs a cloud in its own process, to observe IAM's decisions",
	},
	{
		From: "tests/...", Allow: []string{"foundation/...", "domains/all", "domains/*/*api", "runtime/node", "internal/...", "tests/..."},
		AllowTests: []string{
			"providers/objectstore/...", "domains/...", "providers/container/containertest", "providers/netdriver",
			"providers/machine/appliance", "providers/machine/image",
		},
		Why: "end-to-end tests use the product from outside; nothing imports them",
	},
}

func checkImports(t *Tree) []Finding {
	var out []Finding
	for _, f := range t.Files {
		rule, ok := ruleFor(f.Dir)
		if !ok {
			out = append(out, Finding{f.Path, 0, "no import rule covers the package " + f.Dir})
			continue
		}
		for _, imp := range f.Imports {
			target, inside := strings.CutPrefix(imp.Path, t.Module+"/")
			if !inside || target == f.Dir || rule.allows(f, target) {
				continue
			}
			out = append(out, Finding{f.Path, imp.Line, fmt.Sprintf("imports %s, which %s may not: %s", target, rule.From, rule.Why)})
		}
	}
	return out
}

func ruleFor(dir string) (importRule, bool) {
	for _, r := range importRules {
		if match(r.From, dir) {
			return r, true
		}
	}
	return importRule{}, false
}

func (r importRule) allows(f *File, target string) bool {
	for _, pattern := range r.Allow {
		if pattern == ownDomain {
			pattern = path.Join(strings.Join(strings.SplitN(f.Dir, "/", 3)[:2], "/"), "...")
		}
		if match(pattern, target) {
			return true
		}
	}
	return f.Test && (target == suitePackage || matchAny(r.AllowTests, target))
}

// externalRule says where a package from outside this module may be imported.
type externalRule struct {
	// Path is an import path; everything below it is meant, too.
	Path string
	// Only are patterns of the packages that may import it; none means nobody.
	Only []string
	// Tests allows it in every test file.
	Tests bool
	Why   string
}

var externalRules = []externalRule{
	{
		Path: "github.com/nats-io/nats.go", Tests: true,
		Only: []string{"foundation/state/...", "foundation/messaging/...", "runtime/node", "internal/testkit/...", "bench/...", "tests/..."},
		Why:  "connections and JetStream handles come from foundation/messaging",
	},
	{
		Path: "github.com/nats-io/nats-server", Tests: true,
		Only: []string{"runtime/node", "foundation/rafttimers", "internal/testkit/...", "internal/natsd", "bench/...", "tests/..."},
		Why:  "the embedded server is the node's",
	},
	{
		Path: "github.com/stretchr/testify", Tests: true,
		Only: []string{"providers/objectstore/storetest", "internal/testkit/...", "internal/testnet", "internal/cloud", "internal/machinelab",
			"internal/rdslab", "internal/elblab", "internal/ekslab", "internal/firstuse", "internal/hostlab",
			"internal/metricslab", "internal/lambdalab", "internal/stacklab", "internal/mfalab",
			"internal/terraformlab", "internal/cephlab", "internal/noteslab", "internal/imagelab",
			"domains/dynamodb/tableop/tableoptest", "internal/tablelab", "bench/apiload",
			"foundation/state/kvsync/kvsynctest", "providers/container/containertest", "providers/machine/machinetest", "tests/..."},
		Why: "assertions are for tests",
	},
	{Path: "go.uber.org/goleak", Tests: true, Only: []string{"internal/testkit/..."}, Why: "leak checks are for tests"},
	{Path: "pgregory.net/rapid", Tests: true, Only: []string{"foundation/state/kvsync/kvsynctest"}, Why: "generated cases are for tests"},
	{
		Path: "github.com/anishathalye/porcupine", Tests: true,
		Only: []string{"foundation/state/kvsync/kvsynctest", "tests/..."},
		Why:  "histories are for tests",
	},
	{
		Path: "github.com/aws/aws-sdk-go", Tests: true,
		Only: []string{"providers/objectstore/...", "internal/cloud", "internal/elblab", "internal/ekslab",
			"internal/stacklab", "internal/mfalab",
			"internal/rdslab", "internal/firstuse", "internal/metricslab", "internal/lambdalab", "bench/...", "tests/..."},
		Why: "we answer AWS's clients; only the S3 driver is one",
	},
	{Path: "github.com/spf13/cobra", Only: []string{"cmd/..."}, Why: "commands are built in cmd"},
	{
		Path: "github.com/pelletier/go-toml", Tests: true,
		Only: []string{
			"foundation/config", "domains/eks/worker/userdata", suitePackage, "internal/sbom", "internal/vulnaudit",
		},
		Why: "configuration is read in one place; Bottlerocket's user data, test suites and release lists are TOML too",
	},
	{Path: "go.opentelemetry.io/otel/sdk", Only: []string{"foundation/telemetry"}, Tests: true, Why: "the SDK is set up in one place, the API used everywhere"},
	{
		Path: "github.com/vishvananda", Tests: true, Only: []string{"providers/netdriver/...", "providers/machine/...", "domains/elbv2/supervisor",
			"domains/eks/controlplane", "domains/eks/worker/supervisor", "internal/testkit/netlab"},
		Why: "the kernel's network is the network driver's",
	},
	{
		Path: "github.com/ovn-kubernetes/libovsdb", Tests: true, Only: []string{"providers/netdriver/ovn/..."},
		Why: "OVN's databases are one network driver's",
	},
	{Path: "golang.zx2c4.com", Only: []string{"providers/netdriver/wireguard"}, Why: "one package runs WireGuard"},
	{
		Path: "github.com/google/nftables", Tests: true, Only: []string{"providers/netdriver/..."},
		Why: "the kernel's network is the network driver's",
	},
	{
		Path: "github.com/google/go-containerregistry", Tests: true,
		Only: []string{"providers/container/images", "providers/container/containertest", "internal/ociimage",
			"internal/noteslab"},
		Why: "images come from one place",
	},
	{
		Path: "github.com/opencontainers/runtime-spec", Only: []string{"providers/container/runc", "providers/container/containerd", "providers/machine/container"},
		Why: "what a container is to runc is that driver's",
	},
	{Path: "log", Why: "logs are structured: log/slog, injected"},
	{Path: "io/ioutil", Why: "replaced by io and os"},
	{Path: "github.com/pkg/errors", Why: "errors are wrapped with %w"},
	{Path: "golang.org/x/exp", Why: "experiments are not built upon"},
}

func checkExternalImports(t *Tree) []Finding {
	var out []Finding
	for _, f := range t.Files {
		for _, imp := range f.Imports {
			if f.Dir == "foundation/state/kvsync" && !f.Test && !standard(imp.Path) && !strings.HasPrefix(imp.Path, t.Module) {
				out = append(out, Finding{f.Path, imp.Line, "imports " + imp.Path + ": kvsync imports the standard library only"})
			}
			for _, r := range externalRules {
				if imp.Path != r.Path && (!strings.HasPrefix(imp.Path, r.Path+"/") || standard(r.Path)) {
					continue
				}
				if !matchAny(r.Only, f.Dir) && !(r.Tests && f.Test) {
					out = append(out, Finding{f.Path, imp.Line, fmt.Sprintf("imports %s, allowed in %v: %s", imp.Path, r.Only, r.Why)})
				}
			}
		}
	}
	return out
}

// standard reports whether the path is the standard library's: its first element has no dot.
func standard(p string) bool {
	first, _, _ := strings.Cut(p, "/")
	return !strings.Contains(first, ".")
}
