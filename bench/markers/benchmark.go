package main

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	prefix     = "thing."
	listedKeys = 5
	otherKeys  = 1000
	valueBytes = 200
	// life is how long retired markers stay: the benchmark does not wait as long as a cloud does.
	life = 3 * time.Second
)

type benchmark struct {
	js     jetstream.JetStream
	bucket *kvstore.Bucket
	dir    string
	keys   int
	report *report.Report

	baseline map[string]cost // by kind of list, before anything was deleted
}

func (b *benchmark) run(ctx context.Context) error {
	if _, err := b.bucket.KV(ctx); err != nil {
		return err
	}
	if err := b.publish(ctx, prefix+"live-", listedKeys, false); err != nil {
		return err
	}
	if err := b.publish(ctx, "other.", otherKeys, false); err != nil {
		return err
	}
	if err := b.measureLists(ctx, "none", true); err != nil {
		return err
	}
	usages := report.Table{Title: "Memory and disk", Columns: []string{"after", "heap", "disk"}}
	var retired []usage
	for round := 1; round <= 2; round++ {
		if err := b.publish(ctx, fmt.Sprint(prefix, round, "-"), b.keys, true); err != nil {
			return err
		}
		with, err := measureUsage(b.dir)
		if err != nil {
			return err
		}
		if round == 1 {
			if err := b.measureLists(ctx, fmt.Sprint(b.keys), false); err != nil {
				return err
			}
		}
		without, err := b.retire(ctx, round)
		if err != nil {
			return err
		}
		retired = append(retired, without)
		usages.Rows = append(usages.Rows,
			with.row(fmt.Sprint("round ", round)), without.row(fmt.Sprint("round ", round, ", retired")))
	}
	b.report.More = append(b.report.More, usages)
	b.goal("heap after the second round, of the first", retired[1].heap/retired[0].heap, mostGrowth)
	b.goal("disk after the second round, of the first", retired[1].disk/retired[0].disk, mostGrowth)
	return b.measureLists(ctx, "retired", true)
}

func (b *benchmark) goal(what string, value, limit float64) {
	b.report.Goals = append(b.report.Goals, report.Goal{What: what, Value: value, Limit: limit})
}

// publish creates keys, and deletes each again if remove is set. It sends many at once.
func (b *benchmark) publish(ctx context.Context, prefix string, keys int, remove bool) error {
	value := make([]byte, valueBytes)
	for i := range keys {
		subject := fmt.Sprintf("$KV.%s.%s%06d", b.bucket.Name(), prefix, i)
		msgs := []*nats.Msg{{Subject: subject, Data: value}}
		if remove {
			msgs = append(msgs, &nats.Msg{Subject: subject, Header: nats.Header{"KV-Operation": {"DEL"}}})
		}
		for _, msg := range msgs {
			var err error
			if i%500 == 0 || i == keys-1 { // the acknowledgement also covers the messages before it
				_, err = b.js.PublishMsg(ctx, msg)
			} else {
				err = b.js.Conn().PublishMsg(msg)
			}
			if err != nil {
				return err
			}
		}
	}
	census, err := b.bucket.CountMarkers(ctx)
	if err == nil && remove && census.Markers != keys {
		err = fmt.Errorf("%d markers, want %d", census.Markers, keys)
	}
	return err
}

// retire walks the bucket, waits until only the live keys are left, and returns what they take.
func (b *benchmark) retire(ctx context.Context, round int) (usage, error) {
	if err := sleep(ctx, 2*life); err != nil {
		return usage{}, err
	}
	began := processorTime()
	if err := b.bucket.RetireMarkers(ctx, life, func(natskv.Retired) {}); err != nil {
		return usage{}, err
	}
	for {
		messages, _, err := b.bucket.Size(ctx)
		if err != nil {
			return usage{}, err
		}
		if messages == listedKeys+otherKeys {
			break
		}
		if err := sleep(ctx, time.Second); err != nil {
			return usage{}, err
		}
	}
	took := (processorTime() - began).Round(100 * time.Millisecond)
	b.report.Setup = append(b.report.Setup,
		fmt.Sprintf("in round %d, a walk and the expiry took %s of processor time", round, took))
	if err := sleep(ctx, settleTime); err != nil {
		return usage{}, err
	}
	return measureUsage(b.dir)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
