package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/bench/locks"
	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/process"
)

const (
	rounds      = 3
	followTime  = 5 * time.Minute
	memoryLimit = "1GiB"
	valueSize   = 100
	// mostTimes is how many times as long as its peer something may take.
	mostTimes = 1.0
)

func main() {
	out := flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	most := flag.Int("keys", 1_000_000, "keys of the largest bucket")
	url := flag.String("url", "", "for a follower that the command starts: the NATS server")
	client := flag.String("follow", "", "for a follower that the command starts: ours or nats.go")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	if *client != "" {
		err = follow(ctx, *client, *url, flag.Arg(0))
	} else {
		err = run(ctx, *out, *most)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench/store:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out string, most int) error {
	r := &report.Report{
		Name: "store",
		Setup: []string{
			"one NATS server and each follower as processes of their own, one replica, writes not synced",
			fmt.Sprintf("values of %d bytes, %d rounds in turn, medians; GOMEMLIMIT of a follower: %s", valueSize, rounds, memoryLimit),
			"peak memory is an upper bound",
		},
		Columns: []string{"keys", "client", "ready after", "processor time", "peak memory", "ratio of times"},
	}
	dir, err := os.MkdirTemp("", "bench-store")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := process.Build(ctx, dir, "./internal/natsd")
	if err != nil {
		return err
	}
	servers, err := locks.StartServers(ctx, binary, dir, 1, false)
	if err != nil {
		return err
	}
	defer servers.Stop()
	conn, err := nats.Connect(servers.URLs[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	for keys := min(10_000, most); keys <= most; keys *= 10 {
		if err := followers(ctx, js, servers.URLs[0], keys, r); err != nil {
			return err
		}
	}
	return r.Publish(out)
}

// fill writes keys below a prefix.
func fill(ctx context.Context, js jetstream.JetStream, bucket string, keys int, value []byte) error {
	var acks []jetstream.PubAckFuture
	for i := range keys {
		ack, err := js.PublishMsgAsync(&nats.Msg{Subject: fmt.Sprintf("$KV.%s.k.%d", bucket, i), Data: value})
		if err != nil {
			return err
		}
		acks = append(acks, ack)
		if len(acks) < 2000 && i < keys-1 {
			continue
		}
		for _, ack := range acks {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				return err
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		acks = acks[:0]
	}
	return nil
}

// followed is what a follower's process took.
type followed struct {
	ready     time.Duration
	processor time.Duration // of the whole process; how busy the machine is changes it little
	memory    int64         // bytes
}

func followers(ctx context.Context, js jetstream.JetStream, url string, keys int, r *report.Report) error {
	bucket := fmt.Sprint("keys-", keys)
	if _, err := kvstore.Open(js, bucket).KV(ctx); err != nil {
		return err
	}
	if err := fill(ctx, js, bucket, keys, []byte(strings.Repeat("x", valueSize))); err != nil {
		return err
	}
	clients := []string{"ours", "nats.go"}
	times, processor, memory := map[string][]time.Duration{}, map[string][]time.Duration{}, map[string]int64{}
	for range rounds {
		for _, client := range clients {
			f, err := startFollower(ctx, client, url, bucket)
			if err != nil {
				return fmt.Errorf("%s follows %d keys: %w", client, keys, err)
			}
			times[client] = append(times[client], f.ready)
			processor[client] = append(processor[client], f.processor)
			memory[client] = max(memory[client], f.memory)
		}
	}
	ratio := report.Ratio(report.Median(times["ours"]), report.Median(times["nats.go"]))
	for _, client := range clients {
		r.Rows = append(r.Rows, []string{strconv.Itoa(keys), client, report.Median(times[client]).Round(time.Millisecond).String(),
			report.Median(processor[client]).Round(time.Millisecond).String(),
			fmt.Sprintf("%d MiB", memory[client]>>20), fmt.Sprintf("%.2f", ratio)})
		ratio = 1
	}
	r.Time(fmt.Sprintf("following %d keys", keys), report.Median(times["ours"]))
	r.Goals = append(r.Goals, report.Goal{What: fmt.Sprintf("time until a follower has %d keys, of nats.go's own watch", keys),
		Value: report.Ratio(report.Median(times["ours"]), report.Median(times["nats.go"])), Limit: mostTimes})
	return js.DeleteStream(ctx, kvstore.BucketStream(bucket))
}

// startFollower runs this program as a follower.
func startFollower(ctx context.Context, client, url, bucket string) (followed, error) {
	self, err := os.Executable()
	if err != nil {
		return followed{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, self, "-url", url, "-follow", client, bucket)
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOMEMLIMIT="+memoryLimit), os.Stderr
	said, err := cmd.Output()
	if err != nil {
		return followed{}, err
	}
	ready, err := time.ParseDuration(string(said))
	usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	if err == nil && !ok {
		err = errors.ErrUnsupported
	}
	if err != nil {
		return followed{}, err
	}
	return followed{ready, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), usage.Maxrss << 10}, nil
}

// follow receives what a bucket has, and prints how long that took.
func follow(ctx context.Context, client, url, bucket string) error {
	conn, err := nats.Connect(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	ours := kvstore.Open(js, bucket)
	kv, err := ours.KV(ctx)
	if err != nil {
		return err
	}
	began, size := time.Now(), 0
	if client == "ours" {
		changes, err := ours.Follow(ctx, "")
		if err != nil {
			return err
		}
		for c := range changes {
			if c.Ready {
				fmt.Print(time.Since(began))
				return nil
			}
			size += len(c.Value)
		}
		return fmt.Errorf("the watch broke after %d bytes", size)
	}
	watch, err := kv.WatchAll(ctx)
	if err != nil {
		return err
	}
	for e := range watch.Updates() {
		if e == nil {
			fmt.Print(time.Since(began))
			return watch.Stop()
		}
		size += len(e.Value())
	}
	return fmt.Errorf("the watch broke after %d bytes", size)
}
