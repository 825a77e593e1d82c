package repository

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Retention says which backups to keep: each that one of its rules keeps. The zero value keeps all.
type Retention struct {
	// Last keeps the newest backups.
	Last int `json:"last,omitempty"`
	// Daily, Weekly and Monthly keep the newest backup of each of the last days, ISO weeks and months that have one,
	// in UTC.
	Daily   int `json:"daily,omitempty"`
	Weekly  int `json:"weekly,omitempty"`
	Monthly int `json:"monthly,omitempty"`
}

// keeps returns the IDs of the backups to keep. backups must be sorted, oldest first. Unreadable backups have no known
// time and are kept.
func (r Retention) keeps(backups []Backup) map[string]bool {
	kept := map[string]bool{}
	for _, b := range backups {
		kept[b.ID] = r == Retention{} || b.Unreadable
	}
	keep := func(backups []Backup, periods int, periodOf func(Backup) string) {
		previous := ""
		for _, b := range slices.Backward(backups) {
			if period := periodOf(b); periods > 0 && period != previous && !b.Unreadable {
				kept[b.ID] = true
				previous = period
				periods--
			}
		}
	}
	keep(backups, max(r.Last, 1), func(b Backup) string { return b.ID })
	keepPeriods := func(backups []Backup) {
		keep(backups, r.Daily, func(b Backup) string { return b.Created.UTC().Format(time.DateOnly) })
		keep(backups, r.Weekly, func(b Backup) string { return fmt.Sprint(b.Created.UTC().ISOWeek()) })
		keep(backups, r.Monthly, func(b Backup) string { return b.Created.UTC().Format("2006-01") })
	}
	readable := slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool { return b.Unreadable })
	if len(readable) == 0 {
		return kept
	}
	// A wrong clock leaves the creation times out of order. Sorted by them, each period counts once.
	byTime := slices.SortedStableFunc(slices.Values(readable), func(a, b Backup) int {
		return a.Created.Compare(b.Created)
	})
	keepPeriods(byTime)
	// Either the newest backup's clock was behind, or that of the backups dated after it was ahead. In the second case
	// those must not take the places of the correctly dated ones.
	newest := readable[len(readable)-1]
	keepPeriods(slices.DeleteFunc(byTime, func(b Backup) bool { return b.Created.After(newest.Created) }))
	return kept
}

// String describes the rules, such as "last 3, daily 7".
func (r Retention) String() string {
	var rules []string
	counts := []int{r.Last, r.Daily, r.Weekly, r.Monthly}
	for i, name := range []string{"last", "daily", "weekly", "monthly"} {
		if counts[i] > 0 {
			rules = append(rules, fmt.Sprint(name, " ", counts[i]))
		}
	}
	return cmp.Or(strings.Join(rules, ", "), "all")
}
