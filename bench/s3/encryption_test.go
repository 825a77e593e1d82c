package s3

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

var (
	transferMiB    = flag.Int("mib", 512, "size of the object in BenchmarkEncryption")
	transferRounds = flag.Int("transfers", 7, "how often BenchmarkEncryption sends the object")
)

func readClock(b *testing.B, clock int32) time.Duration {
	var now unix.Timespec
	require.NoError(b, unix.ClockGettime(clock, &now))
	return time.Duration(now.Nano())
}

// nodeCPU returns the user and system time of a node, from the clock that clock_getcpuclockid(3) would return.
func nodeCPU(b *testing.B, n *cloud.Node) time.Duration {
	const schedulerClock = 2
	return readClock(b, int32(^n.Process().PID()<<3|schedulerClock))
}

// bareGCM returns the CPU time to encrypt and to decrypt a body in place, in chunks of the blobs' size. The chunk stays
// in the processor's cache, which favours the reference.
func bareGCM(b *testing.B, body []byte) (seal, open time.Duration) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	block, err := aes.NewCipher(body[:32])
	require.NoError(b, err)
	aead, err := cipher.NewGCM(block)
	require.NoError(b, err)
	nonce, buffer := make([]byte, aead.NonceSize()), make([]byte, objectstore.ChunkSize+aead.Overhead())
	for at := 0; at < len(body); at += objectstore.ChunkSize {
		n := copy(buffer[:objectstore.ChunkSize], body[at:])
		began := readClock(b, unix.CLOCK_THREAD_CPUTIME_ID)
		sealed := aead.Seal(buffer[:0], nonce, buffer[:n], nil)
		between := readClock(b, unix.CLOCK_THREAD_CPUTIME_ID)
		_, err = aead.Open(buffer[:0], nonce, sealed, nil)
		seal += between - began
		open += readClock(b, unix.CLOCK_THREAD_CPUTIME_ID) - between
		require.NoError(b, err)
	}
	return seal, open
}

// measuredNode is a node with the CPU times of its transfers, by HTTP method.
type measuredNode struct {
	node   *cloud.Node
	client *client
	cpu    map[string][]time.Duration
}

func startMeasured(b *testing.B, binary string) *measuredNode {
	n := cloud.Start(b, cloud.Options{Binary: binary})
	m := &measuredNode{node: n, client: nodeClient(b, n), cpu: map[string][]time.Duration{}}
	m.client.await(b, http.MethodPut, "/probe", make([]byte, 4<<20)) // a small blob would wait in the journal
	encrypted, err := filepath.Glob(n.Dir + "/objects/files/s3/*/*" + objectstore.EncryptedSuffix)
	require.NoError(b, err)
	require.NotEmpty(b, encrypted, "encrypted blobs")
	return m
}

// round uploads and downloads a body. The key is new, so that no deletion counts as part of the upload.
func (m *measuredNode) round(b *testing.B, path string, body []byte) {
	before := nodeCPU(b, m.node)
	_, err := m.client.do(b.Context(), http.MethodPut, path, body)
	require.NoError(b, err)
	between := nodeCPU(b, m.node)
	size, err := m.client.do(b.Context(), http.MethodGet, path, nil)
	require.NoError(b, err)
	require.EqualValues(b, len(body), size)
	m.cpu[http.MethodPut] = append(m.cpu[http.MethodPut], between-before)
	m.cpu[http.MethodGet] = append(m.cpu[http.MethodGet], nodeCPU(b, m.node)-between)
	_, err = m.client.do(b.Context(), http.MethodDelete, path, nil)
	require.NoError(b, err)
}

// peakMiB returns the most memory that the node has had resident.
func (m *measuredNode) peakMiB(b *testing.B) (peak float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.node.Process().PID()))
	require.NoError(b, err)
	_, kibibytes, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(kibibytes, &peak)
	require.NoError(b, err)
	return peak / 1024
}

func BenchmarkEncryption(b *testing.B) {
	node := startMeasured(b, build(b))
	body := make([]byte, *transferMiB<<20)
	rand.Read(body)
	bare := map[string][]time.Duration{}
	for i := range *transferRounds {
		node.round(b, fmt.Sprint("/", i), body)
		seal, open := bareGCM(b, body)
		bare[http.MethodPut] = append(bare[http.MethodPut], seal)
		bare[http.MethodGet] = append(bare[http.MethodGet], open)
	}
	r := report.Report{
		Name:    "s3-encryption",
		Columns: []string{"CPU ms per GiB", "spinifex", "bare AES-GCM"},
		Setup: []string{
			fmt.Sprintf("User and system time of the whole node for an object of %d MiB over loopback; the median of "+
				"%d rounds.", *transferMiB, *transferRounds),
			fmt.Sprintf("The node had at most %.0f MiB resident.", node.peakMiB(b)),
		},
	}
	perGiB := func(d time.Duration) string { return fmt.Sprint(d.Milliseconds() * 1024 / int64(*transferMiB)) }
	for _, method := range []string{http.MethodPut, http.MethodGet} {
		cpu := report.Median(node.cpu[method])
		reference := report.Median(bare[method])
		r.Rows = append(r.Rows, []string{method, perGiB(cpu), perGiB(reference)})
		r.Time("CPU for a "+method, cpu)
	}
	require.NoError(b, r.Publish(*out))
}
