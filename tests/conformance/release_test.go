package conformance

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/tests/fixture"
)

// record is the name under which this tree is kept as a release, for scripts/record-release.
var record = flag.String("record", "", "keep what this tree writes and prints as that of a release with this name")

// releases has a directory for each release whose users are promised that their data and scripts go on to work.
const releases = "testdata/releases"

// printed is what a command has printed with --output json, and its exit status.
type printed struct {
	Command string `json:"command"`
	Output  any    `json:"output"`
	Status  int    `json:"status"`
}

// TestDataOfReleases opens the data directory of each earlier release, wants all of it to be there as that release has described
// it, runs the commands that were run with it, and changes something of each kind.
func TestDataOfReleases(t *testing.T) {
	t.Parallel()
	if *record != "" {
		recordRelease(t, filepath.Join(releases, *record))
	}
	archives, err := filepath.Glob(releases + "/*/data.tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, archives)
	// Each release spends most of its time waiting for "account delete", so -parallel must not limit them.
	var running sync.WaitGroup
	for _, archive := range archives {
		from := filepath.Dir(archive)
		running.Go(func() {
			t.Run(filepath.Base(from), func(t *testing.T) { checkRelease(t, from) })
		})
	}
	running.Wait()
}

// checkRelease is TestDataOfReleases for the release that is recorded in a directory.
func checkRelease(t *testing.T, from string) {
	dir := filepath.Join(t.TempDir(), "data")
	unpack(t, filepath.Join(from, "data.tar.gz"), dir)
	node := cloud.Start(t, cloud.Options{Binary: binary, Dir: dir, Env: fixture.Env()})
	version := process.ReleaseVersion(filepath.Base(from))
	require.Contains(t, node.Spinifex("compat", "show").Stdout, "previous release: "+version)
	var reads []fixture.Read
	readPacked(t, filepath.Join(from, "reads.json.gz"), &reads)
	require.Greater(t, len(reads), 200)
	// An older botocore recorded e1e116e, and dropped the members that it did not know.
	comparison := fixture.Comparison{
		Exemptions: releaseExemptions(), NewMembers: filepath.Base(from) == "e1e116e",
	}
	allowExpiry(t, &comparison, reads)
	comparison.Check(t, node, slices.DeleteFunc(slices.Clone(reads), leftOut))
	var commands []printed
	readPacked(t, filepath.Join(from, "commands.json.gz"), &commands)
	sameCommands(t, node, reads, commands)
	fixture.Change(t, node)
}

// recordRelease fills a cloud, packs its data directory and writes down what it says of it after a restart.
func recordRelease(t *testing.T, to string) {
	require.NoError(t, os.MkdirAll(to, 0o755))
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: fixture.Env()})
	fixture.FillSmall(t, node)
	for _, command := range []string{"scp create guard " + releases + "/scp.json", "scp attach guard all"} {
		result := node.Spinifex(strings.Fields(command)...)
		require.Zero(t, result.Status, result.Stderr)
	}
	node.Stop()
	pack(t, node.Dir, filepath.Join(to, "data.tar.gz"))
	node.Start()
	node.WaitReady()
	reads := fixture.Discover(t, node)
	text, err := json.Marshal(reads)
	require.NoError(t, err)
	writePacked(t, filepath.Join(to, "reads.json.gz"), text)
	var commands []printed
	known := namesIn(t, reads)
	for _, command := range commandLines() {
		commands = append(commands, runCommand(t, node, command, known))
	}
	text, err = json.Marshal(commands)
	require.NoError(t, err)
	writePacked(t, filepath.Join(to, "commands.json.gz"), text)
	node.Stop()
}

// leftOut are operations whose answers may differ: TestDNSAnswer picks one of the weighted records by chance, and has said the
// name server with a dot at its end until e1e116e, which Route 53 does not. ListPolicies has AWS's own policies, which become
// more; the account's are compared by GetAccountAuthorizationDetails.
func leftOut(r fixture.Read) bool {
	return r.Operation == "TestDNSAnswer" || r.Operation == "ListPolicies"
}

// commandLines are run in this order, with what earlier calls and commands have called something in place of $Name.
func commandLines() []string {
	return strings.Split(strings.TrimSpace(`
version
account list
account create second
account suspend $account
account resume $account
account root-key $account
account root-key $account --delete
account delete $account --yes
quota ls 000000000001
quota set 000000000001 ec2.vpcs 20 --reason more
quota unset 000000000001 ec2.vpcs
quota requests
quota approve 000000000001 $id
quota requests --all
audit --account 000000000001
bucket audit
ca
cluster status
doctor
locks ls
locks show vpcd.reconcile
locks doctor
network hosts
network trace $NetworkInterfaceId 192.0.2.1 443
network flows $FlowLogId
images ls
machines ls --all
machines nodes
models list
objects status
ca --acm
check testdata/releases/template.yaml
ignored
usage
keys status
volumes ls
ceph status
objects scrub
backups status
backups create $REPOSITORY
backups ls $REPOSITORY
backups verify $REPOSITORY
backups prune $REPOSITORY --keep-last 1 --dry-run
node zone n1 us-east-1a
scp list
scp show guard
scp detach guard all
scp delete guard
account policy-changes
compat show
upgrade status
upgrade check
`), "\n")
}

// runCommand runs a command that prints JSON. What has a name there is known to later ones by it.
func runCommand(t *testing.T, node *cloud.Node, command string, known map[string]string) printed {
	t.Helper()
	line := os.Expand(command, func(name string) string {
		require.Contains(t, known, name, command)
		return known[name]
	})
	got := node.Spinifex(append(strings.Fields(line), "--output", "json")...)
	out := printed{Command: command, Status: got.Status}
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &out.Output), "%s: status %d, %s%s", line, got.Status, got.Stdout, got.Stderr)
	learnNames(out.Output, known)
	if strings.HasPrefix(command, "account create ") { // what an account has from the beginning is made after the answer
		testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
			list := node.Spinifex("account", "list", "--output", "json").Stdout
			return strings.Count(list, `"parts"`) == strings.Count(list, `"id"`), list
		})
	}
	return out
}

func namesIn(t *testing.T, reads []fixture.Read) map[string]string {
	known := map[string]string{"REPOSITORY": filepath.Join(t.TempDir(), "backups")}
	for _, r := range reads {
		learnNames(r.Output, known)
	}
	return known
}

func learnNames(v any, known map[string]string) {
	switch v := v.(type) {
	case map[string]any:
		for name, e := range v {
			if text, ok := e.(string); ok {
				known[name] = text
			}
			learnNames(e, known)
		}
	case []any:
		for _, e := range v {
			learnNames(e, known)
		}
	}
}

// sameCommands runs the commands that were run on a release, and wants all that was printed then; there may be more.
func sameCommands(t *testing.T, node *cloud.Node, reads []fixture.Read, commands []printed) {
	known := namesIn(t, reads)
	for _, c := range commands {
		out := runCommand(t, node, c.Command, known)
		if c.Command == "version" && !hasRevision(t) {
			delete(c.Output.(map[string]any), "revision")
		}
		var found []string
		switch {
		case c.Command == "locks ls":
			found = missing(c.Command, slices.DeleteFunc(c.Output.([]any), isOnDemandLease), out.Output)
		case strings.HasPrefix(c.Command, "quota ls "):
			found = missing(c.Command, withoutShrinkingUsage(c.Output.([]any)), out.Output)
		case strings.HasPrefix(c.Command, "audit "):
			found = missingEvents(t, c, out, time.Now())
		default:
			found = missing(c.Command, c.Output, out.Output)
		}
		assert.Empty(t, slices.DeleteFunc(found, exemptInCommand))
		if c.Command == "doctor" {
			c.Status = doctorStatus(t, out)
		}
		if !strings.HasPrefix(c.Command, "network trace ") { // in 0.1 it was 0 for a denied packet too
			assert.Equal(t, c.Status, out.Status, c.Command)
		}
	}
}

// hasRevision reports whether the binary was built with a commit's hash, which -buildvcs=false and archives leave out.
func hasRevision(t *testing.T) bool {
	info, err := buildinfo.ReadFile(binary)
	require.NoError(t, err)
	return slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "vcs.revision" })
}

// isOnDemandLease reports whether a lock need not exist in another run. The session of a lease group has a random key.
// The lease of a Kubernetes cluster is held only while there is work to do, and the recorded cluster fails for lack of
// a node.
func isOnDemandLease(lock any) bool {
	key := lock.(map[string]any)["key"].(string)
	return strings.Contains(key, ".=session.") || strings.HasPrefix(key, "eks.cluster.")
}

// withoutShrinkingUsage removes the usage that falls on its own, when data is compacted or expires.
func withoutShrinkingUsage(quotas []any) []any {
	shrinking := []any{
		"dynamodb.table-bytes", "logs.event-bytes", "sqs.message-bytes", "states.execution-bytes",
		"states.open-executions",
	}
	for _, item := range quotas {
		if quota := item.(map[string]any); slices.Contains(shrinking, quota["dimension"]) {
			delete(quota, "used")
		}
	}
	return quotas
}

// doctorStatus returns the exit status that doctor must have. Until 6b93e6c it ignored failed resources, and the
// recorded cloud has no node that could run its load balancers and clusters. Any other fault is an error.
func doctorStatus(t *testing.T, out printed) int {
	status := 0
	for _, item := range out.Output.([]any) {
		if finding := item.(map[string]any); finding["fault"] == true {
			assert.Contains(t, finding, "resource", "doctor: %v", finding)
			t.Logf("doctor: %v", finding["what"])
			status = 1
		}
	}
	return status
}

// exemptInCommand reports whether a finding of missing is about a member that releaseExemptions lists.
func exemptInCommand(finding string) bool {
	finding = strings.NewReplacer("[]", "", " has no ", ".").Replace(finding) + " "
	return slices.ContainsFunc(releaseExemptions(), func(e fixture.Exemption) bool {
		rest, found := strings.CutPrefix(finding, e.Operation+"."+e.Member)
		return e.Service == "spinifex" && found && (rest[0] == ' ' || rest[0] == '.')
	})
}

// newEachTime reports whether a value is another one whenever a command runs: a time, a size, what a new account has, and all of
// the audit events of repeated calls and commands.
func newEachTime(path string) bool {
	member := path[strings.LastIndex(path, ".")+1:]
	for _, live := range []string{
		"cluster status.nodes[].disk", "machines ", "models list[].endpoints", "objects ", "backups ",
	} {
		if strings.HasPrefix(path, live) { // depends on the host, or on a loop that is running
			return true
		}
	}
	return strings.HasPrefix(path, "audit ") || strings.HasPrefix(path, "version.") || strings.HasSuffix(member, "_ms") ||
		slices.Contains(strings.Fields("id created account arn access_key_id secret_access_key keys bytes leads generation version"), member)
}

// isProse reports whether a member is text for people. It must stay present, but its wording may change.
func isProse(path string) bool {
	member := path[strings.LastIndex(path, ".")+1:]
	return slices.Contains([]string{"summary", "what", "mend", "why", "error", "fault", "message"}, member)
}

// missing says which members of one value another one lacks, or has as something else. An element of a list may stand elsewhere in
// the other one.
func missing(path string, was, is any) (out []string) {
	switch was := was.(type) {
	case nil:
		return nil
	case map[string]any:
		its, ok := is.(map[string]any)
		if !ok {
			break
		}
		for name, v := range was {
			if e, there := its[name]; there {
				out = append(out, missing(path+"."+name, v, e)...)
			} else {
				out = append(out, path+" has no "+name)
			}
		}
		return out
	case []any:
		its, ok := is.([]any)
		if !ok || len(its) == 0 && len(was) > 0 {
			break
		}
		for _, v := range was {
			least := missing(path+"[]", v, its[0])
			for _, e := range its[1:] {
				if more := missing(path+"[]", v, e); len(more) < len(least) {
					least = more
				}
			}
			out = append(out, least...)
		}
		return out
	default:
		_, wasText := was.(string)
		if text, _ := is.(string); wasText && text != "" && isProse(path) {
			return nil
		}
		if was == is || fmt.Sprintf("%T", was) == fmt.Sprintf("%T", is) && newEachTime(path) {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s was %v, is %v", path, was, is)}
}

// pack writes the files of a directory into an archive.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	var packed bytes.Buffer
	compressed, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	require.NoError(t, err)
	w := tar.NewWriter(compressed)
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() && !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		if name == "nats/reserve" { // 256 MiB of zeros, which a node creates again
			return nil
		}
		h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), Typeflag: tar.TypeDir}
		if d.IsDir() {
			return w.WriteHeader(h)
		}
		text, err := os.ReadFile(path)
		h.Typeflag, h.Size = tar.TypeReg, int64(len(text))
		if err = errors.Join(err, w.WriteHeader(h)); err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	}))
	require.NoError(t, errors.Join(w.Close(), compressed.Close()))
	require.Less(t, packed.Len(), 1<<20, "bytes of %s, which is kept in the repository", archive)
	require.NoError(t, os.WriteFile(archive, packed.Bytes(), 0o644))
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	r := tar.NewReader(openPacked(t, archive))
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, fs.FileMode(h.Mode)))
			continue
		}
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, text, fs.FileMode(h.Mode)))
	}
}

func openPacked(t *testing.T, file string) io.Reader {
	t.Helper()
	packed, err := os.ReadFile(file)
	require.NoError(t, err)
	r, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	return r
}

func readPacked(t *testing.T, file string, out any) {
	t.Helper()
	require.NoError(t, json.NewDecoder(openPacked(t, file)).Decode(out))
}

func writePacked(t *testing.T, file string, text []byte) {
	t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(text)
	require.NoError(t, errors.Join(err, w.Close()))
	require.NoError(t, os.WriteFile(file, packed.Bytes(), 0o644))
}
