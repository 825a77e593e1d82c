package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

// Entry is a record of a Log. Numbers begin at 1.
type Entry struct {
	Number uint64
	Data   []byte
}

// Page is a run of entries. Without More, the log ended with them at some moment of the call.
type Page struct {
	Entries []Entry
	More    bool
}

// Log is a durable sequence of records.
type Log interface {
	// Append adds a record if after is the last number. ErrNoSpace and ErrTooLarge mean that it has not.
	Append(ctx context.Context, after uint64, data []byte) (bool, error)
	// Read returns the entries that are kept after a number.
	Read(ctx context.Context, after uint64) (Page, error)
	// Last returns the zero Entry for an empty log.
	Last(ctx context.Context) (Entry, error)
	// Trim drops the entries before a number.
	Trim(ctx context.Context, before uint64) error
	// Await returns when another writer may have appended, and within a few seconds in any case.
	Await(ctx context.Context) error
}

const (
	// maxRecord has room for a full batch and as much that is carried, each ending with the largest object.
	maxRecord = 6 << 20
	// Handler gives up before Remote does, so that a log without a leader is not taken for a dead daemon.
	serveTimeout, remoteTimeout = 3 * time.Second, 5 * time.Second

	entryHeader = 8 + 4
	// Success is not 200, which net/http also sends for a handler that has written nothing.
	statusDone, statusMore = http.StatusCreated, http.StatusPartialContent
)

var (
	errOutrun = errors.New("the record number is already in use")
	statuses  = map[int]error{
		http.StatusConflict: errOutrun, http.StatusInsufficientStorage: ErrNoSpace, http.StatusRequestEntityTooLarge: ErrTooLarge,
	}
)

// Handler serves a log to a Remote, which it does not trust.
func Handler(log Log) http.Handler {
	mux := http.NewServeMux()
	// One call of each kind at a time is all that a Store makes, and bounds what a machine can have a daemon hold.
	handle := func(name string, serve func(ctx context.Context, number uint64, body io.Reader) (Page, error)) {
		turn := make(chan struct{}, 1)
		mux.HandleFunc("POST /"+name+"/{number}", func(w http.ResponseWriter, r *http.Request) {
			select {
			case turn <- struct{}{}:
				defer func() { <-turn }()
			case <-r.Context().Done(): // also when the daemon stops, and then the caller still listens
				respond(w, Page{}, r.Context().Err())
				return
			}
			ctx, cancel := context.WithTimeout(r.Context(), serveTimeout)
			defer cancel()
			var page Page
			number, err := strconv.ParseUint(r.PathValue("number"), 10, 63)
			if err == nil {
				page, err = serve(ctx, number, r.Body)
			}
			respond(w, page, err)
		})
	}
	handle("append", func(ctx context.Context, after uint64, body io.Reader) (Page, error) {
		data, err := io.ReadAll(io.LimitReader(body, maxRecord+1))
		if len(data) > maxRecord {
			err = ErrTooLarge
		}
		if err != nil {
			return Page{}, err
		}
		won, err := log.Append(ctx, after, data)
		if err == nil && !won {
			err = errOutrun
		}
		return Page{}, err
	})
	handle("read", func(ctx context.Context, after uint64, _ io.Reader) (Page, error) { return log.Read(ctx, after) })
	handle("last", func(ctx context.Context, _ uint64, _ io.Reader) (Page, error) {
		last, err := log.Last(ctx)
		return Page{Entries: []Entry{last}}, err
	})
	handle("trim", func(ctx context.Context, n uint64, _ io.Reader) (Page, error) { return Page{}, log.Trim(ctx, n) })
	handle("await", func(ctx context.Context, _ uint64, _ io.Reader) (Page, error) { return Page{}, log.Await(ctx) })
	return mux
}

func respond(w http.ResponseWriter, page Page, err error) {
	if err != nil {
		status := http.StatusServiceUnavailable
		for code, known := range statuses {
			if errors.Is(err, known) {
				status = code
			}
		}
		http.Error(w, err.Error(), status)
		return
	}
	if page.More {
		w.WriteHeader(statusMore)
	} else {
		w.WriteHeader(statusDone)
	}
	var body []byte
	for _, e := range page.Entries {
		body = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(body, e.Number), uint32(len(e.Data)))
		body = append(body, e.Data...)
	}
	_, _ = w.Write(body) // a caller that has gone asks again
}

// Remote is the Log behind a Handler.
type Remote struct{ Transport http.RoundTripper }

func (r Remote) call(ctx context.Context, name string, number uint64, data []byte) (page Page, err error) {
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://log/%s/%d", name, number), bytes.NewReader(data))
	if err != nil {
		return page, err
	}
	response, err := r.Transport.RoundTrip(request)
	if err != nil {
		return page, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	switch page.More = response.StatusCode == statusMore; {
	case err != nil:
		return page, err
	case statuses[response.StatusCode] != nil:
		return page, statuses[response.StatusCode]
	case response.StatusCode != statusDone && !page.More:
		return page, fmt.Errorf("%s: status %d: %.300s", name, response.StatusCode, bytes.TrimSpace(body))
	}
	for len(body) > 0 {
		if len(body) < entryHeader || len(body)-entryHeader < int(binary.BigEndian.Uint32(body[8:])) {
			return page, io.ErrUnexpectedEOF
		}
		end := entryHeader + int(binary.BigEndian.Uint32(body[8:]))
		page.Entries, body = append(page.Entries, Entry{binary.BigEndian.Uint64(body), body[entryHeader:end]}), body[end:]
	}
	return page, nil
}

// Append implements Log.
func (r Remote) Append(ctx context.Context, after uint64, data []byte) (bool, error) {
	_, err := r.call(ctx, "append", after, data)
	if errors.Is(err, errOutrun) {
		return false, nil
	}
	return err == nil, err
}

// Read implements Log.
func (r Remote) Read(ctx context.Context, after uint64) (Page, error) {
	return r.call(ctx, "read", after, nil)
}

// Last implements Log.
func (r Remote) Last(ctx context.Context) (Entry, error) {
	page, err := r.call(ctx, "last", 0, nil)
	if err != nil {
		return Entry{}, err
	}
	if len(page.Entries) != 1 {
		return Entry{}, io.ErrUnexpectedEOF
	}
	return page.Entries[0], nil
}

// Trim implements Log.
func (r Remote) Trim(ctx context.Context, before uint64) error {
	_, err := r.call(ctx, "trim", before, nil)
	return err
}

// Await implements Log.
func (r Remote) Await(ctx context.Context) error {
	_, err := r.call(ctx, "await", 0, nil)
	return err
}
