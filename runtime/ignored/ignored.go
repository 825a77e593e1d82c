package ignored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// MaxIgnored is the most settings in one report, so that it fits into a message.
	MaxIgnored = 5000
	// maxIgnoredText bounds a resource's name and a value, in characters.
	maxIgnoredText = 100
	ignoredTimeout = 30 * time.Second
)

// IgnoredQuery selects the settings of a report. Account and Service are empty for all.
type IgnoredQuery struct {
	Account string `json:"account,omitzero"`
	Service string `json:"service,omitzero"`
	Limit   int    `json:"limit"`
}

// IgnoredReport lists the settings that resources store but that have no effect.
type IgnoredReport struct {
	Settings []domainapi.IgnoredSetting `json:"settings"`
	// Total also counts the settings beyond the query's limit.
	Total int `json:"total"`
	// Error says why the report is incomplete.
	Error string `json:"error,omitzero"`
}

func ignoredMethod() rpc.Method[IgnoredQuery, IgnoredReport] {
	return rpc.Method[IgnoredQuery, IgnoredReport]{
		Subject:  "spinifex.settings.ignored",
		Route:    rpc.AllDaemons, // one that hangs must not delay the report
		Request:  rpc.JSON[IgnoredQuery]{},
		Response: rpc.ValueOnly[IgnoredReport]{Codec: rpc.JSON[IgnoredReport]{}},
		Timeout:  ignoredTimeout,
	}
}

// ServeIgnored returns the daemon's loop that responds to ListIgnored.
func ServeIgnored(at rpc.Endpoint, finders []domainapi.IgnoredFinder) domainapi.Loop {
	report := func(ctx context.Context, _ string, query IgnoredQuery) (IgnoredReport, error) {
		return findIgnored(ctx, finders, query), nil
	}
	return domainapi.Serve("settings.ignored", at, ignoredMethod(), report)
}

// ListIgnored asks a daemon for a report.
func ListIgnored(ctx context.Context, conn *messaging.Conn, query IgnoredQuery) (IgnoredReport, error) {
	if names := all.Modules().SigningNames(); query.Service != "" && !slices.Contains(names, query.Service) {
		allowed := strings.Join(names, ", ")
		return IgnoredReport{}, fmt.Errorf("unknown service %q: expected one of %s", query.Service, allowed)
	}
	ctx, cancel := context.WithTimeout(ctx, ignoredTimeout+time.Second)
	defer cancel()
	report, err := ignoredMethod().Call(ctx, rpc.Endpoint{Conn: conn}, query)
	if errors.Is(err, messaging.ErrNoResponders) {
		return report, fmt.Errorf("no daemon of this release is running; start or upgrade one: %w", err)
	}
	return report, err
}

func findIgnored(ctx context.Context, finders []domainapi.IgnoredFinder, query IgnoredQuery) IgnoredReport {
	settings := []domainapi.IgnoredSetting{}
	var failures error
	keys := newConditionKeys()
	for _, find := range finders {
		found, err := find(ctx, query.Account)
		failures = errors.Join(failures, err)
		for _, setting := range found {
			switch {
			case query.Service != "" && setting.Service != query.Service:
			case setting.Policy == "":
				settings = append(settings, setting)
			default:
				unset, err := keys.inPolicy(setting)
				failures = errors.Join(failures, err)
				settings = append(settings, unset...)
			}
		}
	}
	slices.SortFunc(settings, func(a, b domainapi.IgnoredSetting) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Service, b.Service),
			cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value))
	})
	report := IgnoredReport{Total: len(settings)}
	report.Settings = settings[:max(0, min(len(settings), query.Limit, MaxIgnored))]
	for i := range report.Settings {
		setting := &report.Settings[i]
		setting.Resource = shorten(setting.Resource)
		setting.Value = shorten(setting.Value)
	}
	if failures != nil {
		report.Error = failures.Error()
	}
	return report
}

func shorten(text string) string {
	if runes := []rune(text); len(runes) > maxIgnoredText {
		return string(runes[:maxIgnoredText-1]) + "…"
	}
	return text
}
