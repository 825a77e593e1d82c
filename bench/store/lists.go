package main

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	live      = 5
	deleted   = 100_000
	listTimes = 10
)

// lists compares a list of the same few keys where many others were deleted with one where none were.
func lists(ctx context.Context, js jetstream.JetStream, r *report.Report) error {
	none, among := kvstore.Open(js, "none"), kvstore.Open(js, "among")
	for _, b := range []*kvstore.Bucket{none, among} {
		for i := range live {
			if _, err := b.Put(ctx, fmt.Sprint("live.", i), []byte("x")); err != nil {
				return err
			}
		}
	}
	if err := fill(ctx, js, among.Name(), deleted, []byte("x"), nil); err != nil {
		return err
	}
	marker := nats.Header{"KV-Operation": {"DEL"}}
	if err := fill(ctx, js, among.Name(), deleted, nil, marker); err != nil {
		return err
	}
	times, err := timeLists(ctx, listTimes, none, among)
	if err != nil {
		return err
	}
	r.More = append(r.More, report.Table{
		Title:   fmt.Sprintf("A list of %d keys", live),
		Columns: report.TimesColumns(),
		Rows: [][]string{
			report.TimesRow("alone", times[0], "alone", times[0]),
			report.TimesRow(fmt.Sprintf("%d others deleted", deleted), times[1], "alone", times[0]),
		},
	})
	r.Goals = append(r.Goals, report.Goal{
		What:  fmt.Sprintf("time of a list of %d keys among %d deleted ones, of one among none", live, deleted),
		Value: report.Ratio(report.Median(times[1]), report.Median(times[0])), Limit: mostTimesList,
	})
	return nil
}

// timeLists lists all of some buckets in turn. A list of everything is never answered from memory.
func timeLists(ctx context.Context, times int, buckets ...*kvstore.Bucket) ([][]time.Duration, error) {
	took := make([][]time.Duration, len(buckets))
	for range times {
		for i, b := range buckets {
			begin, found := time.Now(), 0
			for _, err := range b.List(ctx, "") {
				if err != nil {
					return nil, err
				}
				found++
			}
			took[i] = append(took[i], time.Since(begin))
			if found != live {
				return nil, fmt.Errorf("%s: %d keys listed, want %d", b.Name(), found, live)
			}
		}
	}
	return took, nil
}
