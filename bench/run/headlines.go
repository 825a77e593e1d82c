package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/bench/report"
)

// headline is a figure that another page shows beside its peer's.
type headline struct {
	what, section, peer string
	ours, theirs        cell
}

// cell is a place in a report. Its row is the row's first cells, joined by "|".
type cell struct{ row, column string }

// headlines returns the rows of each page's table.
func headlines() map[string][]headline {
	locks := func(what, ours, theirs string) headline {
		return headline{what, "locks", "etcd", cell{ours, "p50"}, cell{theirs, "p50"}}
	}
	pair := locks("`kvsync`: lock and unlock, three servers", "R3 TryLock+Unlock, warm", "etcd-3 Mutex Lock+Unlock")
	takeover := locks("`kvsync`: a waiter's takeover after a crash, 2 s lease",
		"R3 take-over after a kill, watched, T = 2 s", "etcd-3 take-over after a kill, session of 2 s")
	return map[string][]headline{
		"README.md": {
			pair,
			takeover,
			{
				"IAM `ListRoles` calls a second", "gateway", "moto",
				cell{"spinifex|ListRoles", "calls/s"}, cell{"moto|ListRoles", "calls/s"},
			},
			{
				"S3 gets of 4 KiB a second", "s3-small", "versitygw",
				cell{"4 KiB gets/s", "spinifex"}, cell{"4 KiB gets/s", "versitygw"},
			},
			{
				"Lambda cold start, Python", "Lambda latency", "bare runc",
				cell{"python3.13", "cold start"}, cell{"python3.13", "runc run"},
			},
		},
		"docs/kvsync.md": {
			locks("lock and unlock, one client", pair.ours.row, pair.theirs.row),
			locks("lock and unlock, 64 clients with a key each",
				"R3 TryLock+Unlock, 64 clients", "etcd-3 Mutex Lock+Unlock, 64 clients"),
			locks("handover among 20 contenders",
				"R3 hand-over, 20 contenders", "etcd-3 Mutex hand-over, 20 contenders"),
			locks("takeover after the holder's crash, T = 2 s", takeover.ours.row, takeover.theirs.row),
			locks("the same by polling, on a store without watches",
				"R3 take-over after a kill, not watched", takeover.theirs.row),
		},
	}
}

func (all results) headlineTable(rows []headline) (string, error) {
	var table strings.Builder
	table.WriteString("\n| what | Spinifex | peer | version measured |\n|---|---|---|---|\n")
	for _, h := range rows {
		r, found := all[h.section]
		if !found {
			fmt.Fprintf(&table, "| %s | not yet measured | %s | |\n", h.what, h.peer)
			continue
		}
		ours, err := h.ours.find(r.Report)
		if err != nil {
			return "", err
		}
		theirs, err := h.theirs.find(r.Report)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&table, "| %s | %s | %s: %s | %s |\n", h.what, ours, h.peer, theirs, r.Version)
	}
	return table.String(), nil
}

func (c cell) find(r report.Report) (string, error) {
	column := slices.Index(r.Columns, c.column)
	for _, row := range r.Rows {
		if column >= 0 && strings.HasPrefix(strings.Join(row, "|"), c.row+"|") {
			return rounded(row[column]), nil
		}
	}
	return "", fmt.Errorf("the result of %s has no row %q with a column %q", r.Name, c.row, c.column)
}

// rounded shortens a duration, and returns other text unchanged.
func rounded(text string) string {
	d, err := time.ParseDuration(strings.ReplaceAll(text, " ", ""))
	switch {
	case err != nil || d == 0:
		return text
	case d >= time.Second:
		return fmt.Sprintf("%.2f s", d.Seconds())
	default:
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	}
}
