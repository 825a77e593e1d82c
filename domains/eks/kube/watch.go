package kube

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	pageSize = 250
	// maxCollection bounds the JSON that List reads, and maxMirror that of the fields that a mirror keeps.
	maxCollection = 64 << 20
	maxMirror     = 16 << 20
	maxEvent      = maxResponse
	watchSeconds  = 600
	// The pauses before a mirror lists again.
	firstPause, longestPause = 250 * time.Millisecond, 8 * time.Second
)

// List reads a collection, page by page. The path may have selectors.
func List[T any](ctx context.Context, c *Client, path string) ([]T, error) {
	var all []T
	total := 0
	_, err := c.list(ctx, path, func(data json.RawMessage) error {
		if total += len(data); total > maxCollection {
			return ErrTooLarge
		}
		all = append(all, *new(T))
		return json.Unmarshal(data, &all[len(all)-1])
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

func (c *Client) list(ctx context.Context, path string, each func(json.RawMessage) error) (version string, err error) {
	limit, next := pageSize, ""
	for {
		var page struct {
			Metadata struct{ ResourceVersion, Continue string }
			Items    []json.RawMessage
		}
		err := c.Get(ctx, Query(Query(path, "limit", strconv.Itoa(limit)), "continue", next), &page)
		if errors.Is(err, ErrTooLarge) && limit > 1 {
			limit = max(1, limit/10)
			continue
		}
		if err != nil {
			return "", err
		}
		for _, item := range page.Items {
			if err := each(item); err != nil {
				return "", fmt.Errorf("list %s: %w", path, err)
			}
		}
		if next = page.Metadata.Continue; next == "" {
			return page.Metadata.ResourceVersion, nil
		}
	}
}

// Event is a change of an object.
type Event struct {
	// Type is ADDED, MODIFIED, DELETED or BOOKMARK.
	Type   string
	Object json.RawMessage
}

// Watch calls each with the changes of a collection after a resource version, until each fails. It returns nil when
// the server ends the watch, which it does after ten minutes.
func (c *Client) Watch(ctx context.Context, path, version string, each func(Event) error) error {
	ctx, cancel := context.WithTimeout(ctx, watchSeconds*time.Second+callTimeout)
	defer cancel()
	body, err := c.open(ctx, http.MethodGet, Query(path, "resourceVersion", version)+
		"&watch=true&allowWatchBookmarks=true&timeoutSeconds="+strconv.Itoa(watchSeconds), "", nil)
	if err != nil {
		return fmt.Errorf("watch %s: %w", path, err)
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxEvent)
	for lines.Scan() {
		var event Event
		if err = json.Unmarshal(lines.Bytes(), &event); err == nil && event.Type == "ERROR" {
			status := &Status{}
			err = cmp.Or[error](json.Unmarshal(event.Object, status), status)
		} else if err == nil {
			err = each(event)
		}
		if err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
	}
	return lines.Err()
}

// ErrNotListed is the error of a Mirror that has not read its collection yet.
var ErrNotListed = errors.New("kubernetes: the collection has not been listed yet")

// Mirror keeps a copy of a collection while Run runs. It is safe for concurrent use.
type Mirror[T Object] struct {
	client *Client
	path   string

	mu    sync.Mutex
	items map[string]sized[T] // by Meta.Key
	bytes int
	err   error
}

type sized[T any] struct {
	object T
	bytes  int
}

// NewMirror makes a Mirror of the collection at a path, which may have selectors.
func NewMirror[T Object](client *Client, path string) *Mirror[T] {
	return &Mirror[T]{client: client, path: path, err: ErrNotListed}
}

// All returns the objects by namespace and name; callers must not change them. It fails while the mirror does not
// follow the server, so that a failed read is never taken for absence.
func (m *Mirror[T]) All() ([]T, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return nil, m.err
	}
	all := make([]T, 0, len(m.items))
	for _, key := range slices.Sorted(maps.Keys(m.items)) {
		all = append(all, m.items[key].object)
	}
	return all, nil
}

// Run lists and watches until ctx ends, again after any failure. It calls changed, which must not block, when the
// result of All may have changed.
func (m *Mirror[T]) Run(ctx context.Context, changed func()) error {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		began := time.Now()
		err := m.follow(ctx, changed)
		m.mu.Lock()
		m.items, m.err = nil, err
		m.mu.Unlock()
		changed()
		if errors.Is(err, ErrTooLarge) {
			pause = time.Minute
		} else if time.Since(began) > time.Minute {
			pause = firstPause
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
			changed()
		}
	}
}

// follow never returns nil.
func (m *Mirror[T]) follow(ctx context.Context, changed func()) error {
	m.mu.Lock()
	m.items, m.bytes = map[string]sized[T]{}, 0
	m.mu.Unlock()
	version, err := m.client.list(ctx, m.path, func(data json.RawMessage) error {
		_, err := m.apply(Event{Object: data})
		return err
	})
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.err = nil
	m.mu.Unlock()
	changed()
	for {
		began := time.Now()
		err := m.client.Watch(ctx, m.path, version, func(e Event) (err error) {
			if version, err = m.apply(e); e.Type != "BOOKMARK" {
				changed()
			}
			return err
		})
		if err != nil {
			return err
		}
		if time.Since(began) < time.Second {
			return fmt.Errorf("watch %s: the server closed it immediately", m.path)
		}
	}
}

func (m *Mirror[T]) apply(e Event) (version string, err error) {
	var object T
	if err := json.Unmarshal(e.Object, &object); err != nil {
		return "", err
	}
	meta := object.Metadata()
	delete(meta.Annotations, "kubectl.kubernetes.io/last-applied-configuration") // a copy of the whole object
	kept, err := json.Marshal(object)
	if err != nil {
		return "", err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bytes -= m.items[meta.Key()].bytes
	delete(m.items, meta.Key())
	if e.Type != "DELETED" && e.Type != "BOOKMARK" {
		if m.bytes += len(kept); m.bytes > maxMirror {
			m.err = ErrTooLarge
			return "", m.err
		}
		m.items[meta.Key()] = sized[T]{object, len(kept)}
	}
	return meta.ResourceVersion, nil
}
