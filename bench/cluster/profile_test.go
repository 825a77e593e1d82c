package cluster

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	profileDir  = flag.String("profiles", "", "directory for the profiles and message counts of idle clusters")
	profileTime = flag.Duration("profile-time", 30*time.Second, "length of the CPU profiles and of the message count")
)

func profilerSettings() []string {
	if *profileDir == "" {
		return nil
	}
	return []string{"SPINIFEX_TELEMETRY_PROFILER=on"}
}

// saveProfiles saves each node's profiles. It counts messages afterwards, because that costs the nodes CPU time.
func saveProfiles(b *testing.B, lab *machinelab.Lab, dir string) {
	require.NoError(b, os.MkdirAll(dir, 0o755))
	var downloads errgroup.Group
	for _, n := range lab.Nodes {
		downloads.Go(func() error { return saveNodeProfiles(n, dir) })
	}
	require.NoError(b, downloads.Wait())

	conn := connect(b, lab, 0)
	defer conn.Close()
	before := lastSequences(b, conn)
	published := countPublished(b, conn)
	written := lastSequences(b, conn)
	for stream := range written {
		written[stream] -= before[stream]
	}
	page := report.Report{
		Setup: []string{"messages of the whole cluster in " + profileTime.String()},
		More:  []report.Table{countTable("Written", "stream", written), countTable("Published", "subject", published)},
	}
	require.NoError(b, os.WriteFile(filepath.Join(dir, "messages.md"), []byte(page.Markdown()), 0o600))
}

func saveNodeProfiles(n *cloud.Node, dir string) error {
	// The CPU profile comes last, because its buffers would show in the heap.
	for _, profile := range []struct{ file, query string }{
		{"heap.txt", "heap?gc=1&debug=1"},
		{"heap.pprof", "heap"},
		{"goroutines.pprof", "goroutine"},
		{"cpu.pprof", fmt.Sprintf("profile?seconds=%.0f", profileTime.Seconds())},
	} {
		body, err := getTelemetry(n, "/debug/pprof/"+profile.query)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, n.Name()+"-"+profile.file), body, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// lastSequences returns the number of messages that were ever written to each stream.
func lastSequences(b *testing.B, conn *nats.Conn) map[string]uint64 {
	sequences := map[string]uint64{}
	streams := testkit.NewJetStream(b, conn).ListStreams(b.Context())
	for info := range streams.Info() {
		sequences[info.Config.Name] = info.State.LastSeq
	}
	require.NoError(b, streams.Err())
	return sequences
}

// countPublished counts messages by subject, which shows the keys that are written and the requests that poll.
// A write counts once more for each watcher that receives it.
func countPublished(b *testing.B, conn *nats.Conn) map[string]uint64 {
	messages := make(chan *nats.Msg, 1<<16)
	subscription := testkit.Must(conn.ChanSubscribe(">", messages))(b)
	counts := map[string]uint64{}
	end := time.After(*profileTime)
	for {
		select {
		case message := <-messages:
			subject := message.Subject
			if strings.HasPrefix(subject, "_INBOX") || strings.HasPrefix(subject, "spinifex.answer.") {
				subject = "(responses)"
			}
			counts[subject]++
		case <-end:
			require.NoError(b, subscription.Unsubscribe())
			return counts
		}
	}
}

// countTable lists counts, largest first.
func countTable(title, column string, counts map[string]uint64) report.Table {
	table := report.Table{Title: title, Columns: []string{column, "count"}}
	names := slices.Sorted(maps.Keys(counts))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(counts[b], counts[a]) })
	for _, name := range names {
		table.Rows = append(table.Rows, []string{name, fmt.Sprint(counts[name])})
	}
	return table
}
