package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/internal/cloud"
)

// binary is the path of spinifex, built once for the tests of this package.
var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// smallDisk mounts a file system of 100 MB and returns where.
func smallDisk(t *testing.T) string {
	t.Helper()
	return mountDisk(t, 100e6, "mkfs.ext4", "-q", "-F", "-m", "0") // nothing beyond what df shows, which root could use
}

// mountDisk creates a file system with a command, mounts it and returns where.
func mountDisk(t *testing.T, size int64, mkfs string, options ...string) string {
	t.Helper()
	image, path := filepath.Join(t.TempDir(), "image"), t.TempDir()
	require.NoError(t, os.WriteFile(image, nil, 0o600))
	require.NoError(t, os.Truncate(image, size))
	do := func(name string, args ...string) {
		out, err := exec.Command(name, args...).CombinedOutput()
		require.NoErrorf(t, err, "%s %v: %s", name, args, out)
	}
	do(mkfs, append(options, image)...)
	do("mount", "-o", "loop", image, path)
	t.Cleanup(func() { assert.NoError(t, unix.Unmount(path, unix.MNT_DETACH)) })
	return path
}

// fill writes a file until there is no space, in ever smaller pieces, and returns how to remove it.
func fill(t *testing.T, dir string) (free func()) {
	t.Helper()
	f, err := os.CreateTemp(dir, "fill")
	if errors.Is(err, unix.ENOSPC) { // XFS needs space even for an empty file
		return func() {}
	}
	require.NoError(t, err)
	for piece := 1 << 20; piece > 0; piece /= 16 {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, piece))
		}
		require.ErrorIs(t, err, unix.ENOSPC)
	}
	require.NoError(t, f.Close())
	return func() { t.Helper(); require.NoError(t, os.Remove(f.Name())) }
}

// world is a client that knows what it has been told is stored.
type world struct {
	t       *testing.T
	iam     *iam.IAM
	account string
	made    int
	present map[string]bool
	// scattered counts the calls of removeScattered.
	scattered int
}

func newWorld(t *testing.T, n *cloud.Node) *world {
	return &world{t: t, account: n.Account, iam: iam.New(n.Session(), aws.NewConfig().WithMaxRetries(3)), present: map[string]bool{}}
}

// add makes something of about a size and returns the code of the error.
func (w *world) add(size int) (code string) {
	w.t.Helper()
	w.made++
	name, filler := fmt.Sprintf("p%d", w.made), strings.Repeat("x", max(size, 1000))
	metadata := `<EntityDescriptor entityID="urn:x"><IDPSSODescriptor/><!--` + filler + `--></EntityDescriptor>`
	_, err := w.iam.CreateSAMLProvider(&iam.CreateSAMLProviderInput{Name: &name, SAMLMetadataDocument: &metadata})
	if failed, ok := err.(awserr.Error); ok && failed.Code() != iam.ErrCodeEntityAlreadyExistsException {
		return failed.Code()
	}
	// It exists already when an answer came late and the client has tried again.
	w.present["arn:aws:iam::"+w.account+":saml-provider/"+name] = true
	return ""
}

// removeScattered deletes the next of every fourth provider. Several deletions in one block would make the store
// compact it, which needs more than the last eighth of this small disk's reserve.
func (w *world) removeScattered() {
	w.t.Helper()
	arns := w.oldestFirst()
	w.remove([]string{arns[3*w.scattered%len(arns)]})
	w.scattered++
}

// removeAllButNewest frees space. The store does that in blocks of eight of these records, and the audit log grows
// meanwhile, so several whole blocks must be emptied.
func (w *world) removeAllButNewest() {
	w.t.Helper()
	w.remove(w.oldestFirst()[:len(w.present)-2])
}

// removeNewest deletes from the end of the store's blocks, which makes it compact them.
func (w *world) removeNewest(n int) {
	w.t.Helper()
	arns := w.oldestFirst()
	slices.Reverse(arns)
	w.remove(arns[:n])
}

func (w *world) oldestFirst() []string {
	// The names are numbered without padding, so shorter ones are older.
	byAge := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	return slices.SortedFunc(maps.Keys(w.present), byAge)
}

func (w *world) remove(arns []string) {
	w.t.Helper()
	for _, arn := range arns {
		call, _ := w.iam.DeleteSAMLProviderRequest(&iam.DeleteSAMLProviderInput{SAMLProviderArn: aws.String(arn)})
		err := call.Send()
		// A full disk restarts the store, which can lose the response to a deletion. The retry then finds nothing.
		failed, _ := errors.AsType[awserr.Error](err)
		if call.RetryCount == 0 || failed == nil || failed.Code() != iam.ErrCodeNoSuchEntityException {
			require.NoError(w.t, err)
		}
		delete(w.present, arn)
	}
}

// whole checks that exactly what was acknowledged is there.
func (w *world) whole() {
	w.t.Helper()
	out, err := w.iam.ListSAMLProviders(&iam.ListSAMLProvidersInput{})
	require.NoError(w.t, err)
	got := map[string]bool{}
	for _, p := range out.SAMLProviderList {
		got[*p.Arn] = true
	}
	assert.Equal(w.t, w.present, got)
}

// elections are the generations of all leases: as long as they stay, none was lost.
func elections(t *testing.T, n *cloud.Node) map[string]uint64 {
	t.Helper()
	all := map[string]uint64{}
	for _, l := range n.Leases() {
		assert.True(t, l.Answered, "%s is held by %s, which says no", l.Key, l.Holder)
		all[l.Key] = l.Generation
	}
	return all
}

const patience = 10 * time.Second

// refuses is the metric that says whether nothing new is taken.
func refuses(t *testing.T, n *cloud.Node) string {
	t.Helper()
	resp, err := http.Get("http://" + n.Telemetry + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	found := regexp.MustCompile(`(?m)^spinifex_store_disk_refuses(?:\{.*\})? (\d)$`).FindSubmatch(text)
	require.NotNil(t, found, "%s", text)
	return string(found[1])
}
