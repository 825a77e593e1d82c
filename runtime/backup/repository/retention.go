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
	// After a wrong clock the times are out of order, and a period would count once for each time that it appears.
	byTime := slices.SortedStableFunc(slices.Values(backups), func(a, b Backup) int {
		return a.Created.Compare(b.Created)
	})
	keep(byTime, r.Daily, func(b Backup) string { return b.Created.UTC().Format(time.DateOnly) })
	keep(byTime, r.Weekly, func(b Backup) string { return fmt.Sprint(b.Created.UTC().ISOWeek()) })
	keep(byTime, r.Monthly, func(b Backup) string { return b.Created.UTC().Format("2006-01") })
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
