package sqs

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

const (
	throughputClients = 32
	throughputRounds  = 3
	roundTime         = 1500 * time.Millisecond
	pollSamples       = 140
	// pollHeadStart lets a long poll reach the server and begin to wait.
	pollHeadStart = 25 * time.Millisecond
)

var messageBody = strings.Repeat("m", 256)

// throughput returns the messages a second that the clients send, receive and delete. Each client does all three in
// turn, so the queue stays short.
func (p *peer) throughput(b *testing.B, batch int, duration time.Duration) float64 {
	b.Helper()
	var clients []queueClient
	for n := range throughputClients {
		c := p.connect(n)
		defer c.close()
		clients = append(clients, c)
	}
	var deleted atomic.Int64
	var running errgroup.Group
	began := time.Now()
	for _, c := range clients {
		running.Go(func() error {
			for time.Since(began) < duration {
				if err := passMessages(c, batch); err != nil {
					return err
				}
				deleted.Add(int64(batch))
			}
			return nil
		})
	}
	require.NoError(b, running.Wait(), p.name)
	return float64(deleted.Load()) / time.Since(began).Seconds()
}

// passMessages sends a batch, and receives and deletes as many messages.
func passMessages(c queueClient, batch int) error {
	if err := c.send(batch); err != nil {
		return err
	}
	deadline := time.Now().Add(20 * time.Second)
	for missing := batch; missing > 0; {
		n, remove, err := c.receive(missing, 0)
		if err == nil && n > 0 {
			err = remove()
		}
		if err != nil {
			return err
		}
		if missing -= n; time.Now().After(deadline) {
			return fmt.Errorf("%d messages were not delivered", missing)
		}
	}
	return nil
}

// pollDelays returns the times from the start of a send to the return of a long poll that was already waiting.
func (p *peer) pollDelays(b *testing.B) (delays []time.Duration) {
	b.Helper()
	sender, receiver := p.connect(0), p.connect(0)
	defer sender.close()
	defer receiver.close()
	for began := time.Now(); len(delays) < pollSamples && time.Since(began) < 4*time.Second; {
		var sent time.Time
		var sending errgroup.Group
		sending.Go(func() error {
			<-time.After(pollHeadStart)
			sent = time.Now()
			return sender.send(1)
		})
		n, remove, err := receiver.receive(1, 5*time.Second)
		returned := time.Now()
		require.NoError(b, sending.Wait(), p.name)
		require.NoError(b, err, p.name)
		require.Equal(b, 1, n, p.name)
		require.NoError(b, remove(), p.name)
		delays = append(delays, returned.Sub(sent))
	}
	return delays
}

// medianRates measures the peers in alternating rounds.
func medianRates(b *testing.B, peers []*peer, batch int) (medians []float64) {
	b.Helper()
	rates := make([][]float64, len(peers))
	for range throughputRounds {
		for i, p := range peers {
			rates[i] = append(rates[i], p.throughput(b, batch, roundTime))
		}
	}
	for _, rounds := range rates {
		slices.Sort(rounds)
		medians = append(medians, rounds[len(rounds)/2])
	}
	return medians
}

func BenchmarkMessages(b *testing.B) {
	page := report.Report{
		Name: "SQS messages",
		Setup: []string{
			fmt.Sprintf("%d clients each send, receive and delete messages of %d bytes on one standard queue; "+
				"median of %d alternating rounds of %s",
				throughputClients, len(messageBody), throughputRounds, roundTime),
			"a one-node cloud with default settings and a JetStream work queue sync every send; " +
				"moto and ministack keep messages in memory",
			"moto gets a queue for each client, because it fails when they share one",
			"a long poll's delay counts from the start of the send",
		},
		Columns: []string{"server", "single messages/s", "in batches of 10", "long poll p50", "long poll max"},
	}
	peers := append([]*peer{spinifexPeer(b), jetStreamPeer(b)}, emulatorPeers(b)...)
	for _, p := range peers {
		p.throughput(b, 1, roundTime/5) // warm-up
	}
	single := medianRates(b, peers, 1)
	batched := medianRates(b, peers, 10)
	for i, p := range peers {
		delays := p.pollDelays(b)
		median := report.Median(delays)
		page.Rows = append(page.Rows, []string{
			p.name, fmt.Sprintf("%.0f", single[i]), fmt.Sprintf("%.0f", batched[i]),
			median.Round(10 * time.Microsecond).String(), slices.Max(delays).Round(10 * time.Microsecond).String(),
		})
		if i == 0 {
			page.Rate("single messages/s", single[i])
			page.Rate("messages/s in batches", batched[i])
			page.Time("long poll", median)
			page.Goals = append(page.Goals,
				report.Goal{What: "median delay of a long poll in ms", Value: median.Seconds() * 1000, Limit: 10})
			continue
		}
		limit := 3.0
		if p.name == "JetStream" {
			limit = 0.5
		}
		page.Goals = append(page.Goals,
			report.Goal{What: "singles to " + p.name, Value: single[0] / single[i], Limit: limit, AtLeast: true},
			report.Goal{What: "batches to " + p.name, Value: batched[0] / batched[i], Limit: limit, AtLeast: true})
	}
	require.NoError(b, page.Publish(*out))
}
