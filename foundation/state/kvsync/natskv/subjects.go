package natskv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// listTimeouts are the attempts to get one page of a stream's subjects: a server sorts them all for each.
var listTimeouts = [...]time.Duration{time.Second, 2 * time.Second, 4 * time.Second}

// ErrListMoves means that a list spanning several pages could not be completed, because too many keys were created or
// deleted while it was read.
var ErrListMoves = errors.New(
	"natskv: keys change faster than they can be listed: list them by prefix, or when there are fewer writes")

// subjectPage is a part of the subjects of a stream that match a filter, in their order.
type subjectPage struct {
	Error *jetstream.APIError `json:"error"`
	Total int                 `json:"total"` // of all pages
	Limit int                 `json:"limit"` // of one
	*jetstream.StreamInfo
}

// Subjects returns the stream's info with all subjects that match filter, read from the leader. The result includes
// every subject that exists throughout the call, and those written up to the returned LastSeq.
//
// It replaces jetstream.WithSubjectFilter, which loops forever if a subject is created between two pages.
func Subjects(ctx context.Context, js jetstream.JetStream, stream, filter string) (*jetstream.StreamInfo, error) {
	prefix := apiPrefix(js)
	return allPages(func(offset int) (*subjectPage, error) {
		body, err := json.Marshal(map[string]any{"subjects_filter": filter, "offset": offset})
		if err != nil {
			return nil, err
		}
		return askedFor(ctx, listTimeouts[:], func(ctx context.Context) (*subjectPage, error) {
			msg, err := js.Conn().RequestWithContext(ctx, prefix+"STREAM.INFO."+stream, body)
			if err != nil {
				return nil, err
			}
			page := &subjectPage{}
			if err := json.Unmarshal(msg.Data, page); err != nil {
				return nil, fmt.Errorf("subjects of %s: %w", stream, err)
			}
			if page.Error != nil {
				return nil, page.Error
			}
			if page.StreamInfo == nil {
				return nil, fmt.Errorf("subjects of %s: the response has no stream info", stream)
			}
			return page, nil
		})
	})
}

// apiPrefix returns the start of the subjects of JetStream's API.
func apiPrefix(js jetstream.JetStream) string {
	switch opts := js.Options(); {
	case opts.Domain != "":
		return "$JS." + opts.Domain + ".API."
	case opts.APIPrefix != "":
		return strings.TrimSuffix(opts.APIPrefix, ".") + "."
	}
	return jetstream.DefaultAPIPrefix
}

// allPages puts the pages together that ask returns from an offset on. A page begins before the end of the one before
// it, so that a subject that went meanwhile, which moves all behind it, hides none of them.
func allPages(ask func(offset int) (*subjectPage, error)) (*jetstream.StreamInfo, error) {
	first, err := ask(0)
	if err != nil || len(first.State.Subjects) >= first.Total {
		return firstInfo(first), err
	}
	all := first.State.Subjects
	_, last := ends(all)
	least := first.Limit/100 + 1
	offset, overlap := len(all), least
	for range 2*first.Total/max(1, first.Limit) + 8 {
		from := max(0, offset-overlap)
		page, err := ask(from)
		if err != nil {
			return nil, err
		}
		begin, end := ends(page.State.Subjects)
		if from > 0 && (begin == "" || begin > last) { // more have gone than the pages overlap
			offset, overlap = min(offset, page.Total), 4*overlap
			continue
		}
		for subject, n := range page.State.Subjects {
			all[subject] = n
		}
		last, offset, overlap = max(last, end), from+len(page.State.Subjects), least
		if offset >= page.Total {
			return first.StreamInfo, nil
		}
	}
	return nil, ErrListMoves
}

func firstInfo(p *subjectPage) *jetstream.StreamInfo {
	if p == nil {
		return nil
	}
	return p.StreamInfo
}

// ends are the first and the last of some subjects, "" of none.
func ends(subjects map[string]uint64) (first, last string) {
	for s := range subjects {
		if first == "" || s < first {
			first = s
		}
		last = max(last, s)
	}
	return first, last
}
