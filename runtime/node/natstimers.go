package node

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/foundation/rafttimers"
)

const (
	// measureTries are made to connect to each server; the fastest counts.
	measureTries = 3
	// measureTime bounds them, for the start waits.
	measureTime = 500 * time.Millisecond
)

// setTimers sets how soon this server stands for election when a leader is gone, before the first one of a cluster starts in
// this process: one that runs reads the timers.
func (o *NATSOptions) setTimers(ctx context.Context) {
	if o.Cluster == nil || fault.On("nats.own-timers") { // as earlier releases have
		return
	}
	roundTrip, file := o.Cluster.RoundTrip, o.Data.Path("cluster", "round-trip")
	if _, err := os.Stat(file); roundTrip == 0 && err != nil && !o.Cluster.New {
		// Leaders of an earlier release show too seldom that they live for anything but the server's own patience.
		timers := rafttimers.Current()
		timers.Heartbeat = rafttimers.Choose(0, 0, len(o.Cluster.Routes)).Heartbeat
		if timers != rafttimers.Current() {
			timers.Set()
		}
		return
	}
	if roundTrip == 0 {
		roundTrip = o.Cluster.measured(ctx, file)
	}
	routes := slices.Sorted(slices.Values(o.Cluster.Routes))
	timers := rafttimers.Choose(roundTrip, max(slices.Index(routes, o.Cluster.Advertise), 0), len(routes))
	if timers != rafttimers.Current() {
		timers.Set()
	}
	o.Log.Info("leader failure timeout set", "after_ms", timers.Min.Milliseconds(), "round_trip_ms",
		roundTrip.Milliseconds())
}

// measured is how long a message to the farthest server takes there and back. Of servers that do not answer, as when all start
// at once, the file knows what they took last.
func (c *ClusterOptions) measured(ctx context.Context, file string) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	took := make([]time.Duration, len(c.Routes))
	var measuring sync.WaitGroup
	for i, addr := range c.Routes {
		if addr != c.Advertise {
			measuring.Go(func() { took[i] = connectTime(ctx, addr) })
		}
	}
	measuring.Wait()
	farthest := slices.Max(append(took, 0))
	if slices.Contains(took, unreached) {
		text, _ := privatefile.Read(file) // there is none before the first start
		last, _ := time.ParseDuration(string(text))
		farthest = max(farthest, min(last, measureTime))
	}
	_ = privatefile.Write(file, []byte(farthest.String())) // the next start measures, too
	return farthest
}

// unreached is the time to a server that does not answer.
const unreached = -1

// connectTime is how long a connection to an address takes: one round trip.
func connectTime(ctx context.Context, addr string) time.Duration {
	fastest := time.Duration(unreached)
	for range measureTries {
		var dialer net.Dialer
		begin := time.Now()
		conn, err := dialer.DialContext(ctx, "tcp", addr)
		if err != nil {
			break
		}
		if took := time.Since(begin); fastest == unreached || took < fastest {
			fastest = took
		}
		_ = conn.Close()
	}
	return fastest
}
