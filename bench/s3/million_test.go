package s3

import (
	"crypto/md5"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/runtime/node"
)

var objects = flag.Int("objects", 1_000_000, "objects in the large bucket")

// filled is a node with one bucket of so many objects.
type filled struct {
	*cloud.Node
	*client
	objects int
}

// key spreads the objects over 100 folders.
func (f *filled) key(i int) string {
	return fmt.Sprintf("photos/%02d/img-%08d.jpg", i*100/f.objects, i)
}

// buildIndex puts the objects into an index in memory, which takes a fraction of the time of as many synced puts.
func (f *filled) buildIndex(b *testing.B) *btreetest.KV {
	kv := btreetest.New()
	kv.Before = func(bool) error { runtime.Gosched(); return nil } // lets writers queue up and share a commit
	x := index.New(kv, index.Options{})
	id, err := x.Create(b.Context())
	require.NoError(b, err)
	const writers = 512
	attributes := index.Attributes{Owner: "123456789012", Headers: map[string]string{"Content-Type": "image/jpeg"}}
	var all errgroup.Group
	for w := range writers {
		all.Go(func() (err error) {
			for i := w; i < f.objects && err == nil; i += writers {
				blob := objectstore.NewKey("s3/")
				_, err = x.Put(b.Context(), id, index.Unversioned, index.Object{
					Key: f.key(i), Size: 4096, ETag: fmt.Sprintf("%x", md5.Sum([]byte(blob))), Attributes: attributes,
					Checksum: index.Checksum{Algorithm: "CRC32", Value: fmt.Sprintf("%08x", rand.Uint32())},
					Parts:    []index.Part{{Blob: blob, Size: 4096}},
				}, nil)
			}
			return err
		})
	}
	require.NoError(b, all.Wait())
	return kv
}

// startFilled starts a node and replaces the pages of its bucket with those of buildIndex.
func startFilled(b *testing.B, binary string, objects int) *filled {
	n := cloud.Start(b, cloud.Options{Binary: binary})
	f := &filled{n, nodeClient(b, n), objects}
	built := f.buildIndex(b)
	operator, err := node.ReadClient(n.Dir, node.RoleOperator)
	require.NoError(b, err)
	conn, err := nats.Connect(operator.URL, nats.UserInfo(operator.User, operator.Password))
	require.NoError(b, err)
	defer conn.Close()
	store := kvstore.Open(testkit.NewJetStream(b, conn), index.Bucket)
	roots, err := store.Heads(b.Context(), "")
	require.NoError(b, err)
	require.Len(b, roots, 1)
	tree, _, _ := strings.Cut(roots[0].Key, ".")
	pages, err := built.Heads(b.Context(), "")
	require.NoError(b, err)
	for some := range slices.Chunk(pages, kvstore.MaxWrites) {
		var writes []kvstore.Write
		for _, page := range some {
			page, err = built.Get(b.Context(), page.Key)
			require.NoError(b, err)
			_, id, _ := strings.Cut(page.Key, ".")
			writes = append(writes, kvstore.Write{Key: tree + "." + id, Value: page.Value})
		}
		_, err := store.Batch(b.Context(), writes)
		require.NoError(b, err)
	}
	return f
}

// timed returns how long a request takes, whose answer must have at least so many bytes.
func (f *filled) timed(b *testing.B, method, path string, body []byte, atLeast int64) time.Duration {
	began := time.Now()
	n, err := f.do(b.Context(), method, path, body)
	took := time.Since(began)
	require.NoError(b, err)
	require.GreaterOrEqual(b, n, atLeast)
	return took
}

// restart returns the time from the start of the process to the first answer about an object.
func (f *filled) restart(b *testing.B, stop func()) time.Duration {
	f.timed(b, http.MethodPut, "/last-write", nil, 0)
	stop()
	began := time.Now()
	f.Start()
	f.await(b, http.MethodHead, "/"+f.key(f.objects-1), nil)
	took := time.Since(began)
	f.WaitReady()
	return took
}

func (f *filled) peakMemory(b *testing.B) string {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", f.Process().PID()))
	require.NoError(b, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes int
	_, err = fmt.Sscan(rest, &kibibytes)
	require.NoError(b, err)
	return fmt.Sprint(kibibytes>>10, " MiB")
}

func BenchmarkMillion(b *testing.B) {
	r := report.Report{Name: "s3 index",
		Columns: []string{"median (mean)", "10000 objects", fmt.Sprint(*objects, " objects")},
		Setup: []string{"Two nodes take turns, one request at a time, at random places of one bucket. Its index is " +
			"built in memory and copied in; those objects have no blobs."}}
	binary := build(b)
	small, large := startFilled(b, binary, 10_000), startFilled(b, binary, *objects)
	compare := func(what string, samples int, measure func(*filled) time.Duration) {
		var few, many []time.Duration
		for range samples {
			few, many = append(few, measure(small)), append(many, measure(large))
		}
		r.Rows = append(r.Rows, []string{what, summary(few), summary(many)})
		r.Time(what+", small bucket", report.Median(few))
		r.Time(what+", large bucket", report.Median(many))
		r.Goals = append(r.Goals, report.Goal{What: what + ", large over small", Limit: 2,
			Value: report.Ratio(report.Median(many), report.Median(few))})
	}
	compare("a start after a stop", 5, func(f *filled) time.Duration { return f.restart(b, f.Stop) })
	compare("a start after a kill", 5, func(f *filled) time.Duration { return f.restart(b, f.Kill) })
	compare("a put of 4 KiB", 500, func(f *filled) time.Duration {
		return f.timed(b, http.MethodPut, "/"+f.key(rand.IntN(f.objects))+".new", make([]byte, 4096), 0)
	})
	compare("a page of 1000 keys", 60, func(f *filled) time.Duration {
		return f.timed(b, http.MethodGet, "?list-type=2&start-after="+f.key(rand.IntN(f.objects-1000)), nil, 200_000)
	})
	compare("a page of 100 common prefixes", 30, func(f *filled) time.Duration {
		return f.timed(b, http.MethodGet, "?list-type=2&prefix=photos/&delimiter=/", nil, 5000)
	})
	r.Rows = append(r.Rows, []string{"peak memory of the node", small.peakMemory(b), large.peakMemory(b)})
	r.Cost("peak MiB with the large bucket", float64(large.Usage().PeakMemory>>20))
	require.NoError(b, r.Publish(*out))
}

func summary(times []time.Duration) string {
	var sum time.Duration
	for _, t := range times {
		sum += t
	}
	return fmt.Sprintf("%.1f ms (%.1f)", report.Median(times).Seconds()*1e3, sum.Seconds()*1e3/float64(len(times)))
}
