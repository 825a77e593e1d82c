package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// streamFilter holds the flags that spinifex events and spinifex metrics share.
type streamFilter struct {
	account string
	since   span
	limit   int
}

func (f *streamFilter) addFlags(cmd *cobra.Command, items string) {
	flags := cmd.Flags()
	flags.StringVar(&f.account, "account", "", "only "+items+" of this account (12 digits)")
	flags.Var(&f.since, "since", "only "+items+" newer than this, such as 30m or 12h; 0 for all")
	flags.IntVar(&f.limit, "limit", 1000, "show at most this many of the newest "+items+", 1 to 100000")
}

// readNewest returns the newest items of a stream, oldest first. itemsOf picks the wanted items of one message.
func readNewest[Stored, Item any](
	cmd *cobra.Command, a *app, stream streamlog.Config, f streamFilter, itemsOf func(streamlog.Message[Stored]) []Item,
) ([]Item, error) {
	if err := (auditFilter{account: f.account, since: f.since, limit: f.limit}).check(); err != nil {
		return nil, err
	}
	query := streamlog.Query{Account: f.account}
	if f.since > 0 {
		query.Since = time.Now().Add(-time.Duration(f.since))
	}
	items := []Item{}
	err := a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
		size, err := cluster.DeclaredSize(cfg)
		if err != nil {
			return err
		}
		log := streamlog.New(conn.JetStream(), size, stream)
		for m, err := range streamlog.Read[Stored](cmd.Context(), log, query) {
			if err != nil {
				return failed(err)
			}
			items = append(items, itemsOf(m)...)
			items = items[max(0, len(items)-f.limit):]
		}
		return nil
	})
	return items, err
}

func newEvents(a *app) *cobra.Command {
	var f streamFilter
	var source string
	matching := func(m streamlog.Message[events.Envelope]) []events.Envelope {
		if source != "" && m.Value.Source != source {
			return nil
		}
		return []events.Envelope{m.Value}
	}
	cmd := &cobra.Command{
		Use:   "events",
		Short: "List the state changes that services reported in the last 24 hours",
		Long: `List the events that services emitted about accounts' resources in the last 24 hours, oldest first.
With --output json each event is complete, in the format of Amazon EventBridge.`,
		Example: "  spinifex events --source aws.ecs --since 1h --output json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := readNewest(cmd, a, events.StreamConfig(), f, matching)
			if err != nil {
				return err
			}
			return a.print(all, func(w io.Writer) { writeServiceEvents(w, all) })
		},
	}
	f.addFlags(cmd, "events")
	cmd.Flags().StringVar(&source, "source", "", "only events of this source, such as aws.ec2")
	return cmd
}

func writeServiceEvents(w io.Writer, all []events.Envelope) {
	const detailWidth = 80
	rows := [][]string{{"TIME", "ACCOUNT", "TYPE", "RESOURCES", "DETAIL"}}
	for _, e := range all {
		detail := []rune(string(e.Detail))
		if len(detail) > detailWidth {
			detail = append(detail[:detailWidth-1], '…')
		}
		resources := dash(strings.Join(e.Resources, ","))
		rows = append(rows, []string{e.Time.Format(time.RFC3339), e.Account, e.DetailType, resources, string(detail)})
	}
	listing(w, rows, "no events")
}

// accountSample is one row of spinifex metrics.
type accountSample struct {
	Account string `json:"account"`
	metrics.Sample
}

func newMetrics(a *app) *cobra.Command {
	var f streamFilter
	var namespace, name string
	matching := func(m streamlog.Message[[]metrics.Sample]) []accountSample {
		var samples []accountSample
		for _, s := range m.Value {
			if (namespace == "" || s.Namespace == namespace) && (name == "" || s.Name == name) {
				samples = append(samples, accountSample{Account: m.Account, Sample: s})
			}
		}
		return samples
	}
	cmd := &cobra.Command{
		Use:   "metrics",
		Short: "List the measurements that services reported in the last 24 hours",
		Long: `List the points that services reported about accounts' resources in the last 24 hours, in the order
of their arrival. The metrics of the cloud itself are served for Prometheus at telemetry.listen.`,
		Example: "  spinifex metrics --namespace AWS/ECS --name CPUUtilization --since 10m",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := readNewest(cmd, a, metrics.StreamConfig(), f, matching)
			if err != nil {
				return err
			}
			return a.print(all, func(w io.Writer) { writeSamples(w, all) })
		},
	}
	f.addFlags(cmd, "points")
	cmd.Flags().StringVar(&namespace, "namespace", "", "only points of this namespace, such as AWS/ECS")
	cmd.Flags().StringVar(&name, "name", "", "only points of this metric, such as CPUUtilization")
	return cmd
}

func writeSamples(w io.Writer, all []accountSample) {
	rows := [][]string{{"TIME", "ACCOUNT", "NAMESPACE", "METRIC", "DIMENSIONS", "VALUE", "UNIT"}}
	for _, s := range all {
		var dimensions []string
		for _, key := range slices.Sorted(maps.Keys(s.Dimensions)) {
			dimensions = append(dimensions, fmt.Sprintf("%s=%s", key, s.Dimensions[key]))
		}
		rows = append(rows, []string{
			s.Time.Format(time.RFC3339), s.Account, s.Namespace, s.Name, dash(strings.Join(dimensions, ",")),
			strconv.FormatFloat(s.Value, 'g', 6, 64), dash(s.Unit),
		})
	}
	listing(w, rows, "no points")
}
