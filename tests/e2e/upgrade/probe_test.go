package upgrade

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const (
	probeInterval = 250 * time.Millisecond
	// probeTimeout is long, so that an overloaded test machine shows as a slow request and not as a failure.
	probeTimeout = 30 * time.Second
)

// probe is a client that repeats one request.
type probe struct {
	name    string
	request func(context.Context) error

	sent     int
	slowest  time.Duration
	failures []string
}

func (p *probe) run(stop <-chan struct{}) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		start := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		err := p.request(ctx)
		cancel()
		p.sent++
		p.slowest = max(p.slowest, time.Since(start))
		if err != nil {
			p.failures = append(p.failures, fmt.Sprint(start.Format(time.TimeOnly), " ", err))
		}
	}
}

// uninterrupted runs the probes during a change, and checks that none of their requests fails.
func uninterrupted(t *testing.T, probes []probe, change func()) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	for _, p := range probes {
		running.Go(func() {
			p.run(stop)
			t.Logf("%s: %d of %d requests failed, the slowest took %s",
				p.name, len(p.failures), p.sent, p.slowest.Round(time.Millisecond))
			assert.NotZero(t, p.sent, p.name)
			assert.Empty(t, p.failures[:min(len(p.failures), 5)], p.name)
		})
	}
	defer running.Wait()
	defer close(stop)
	change()
}

// get returns a request that wants a text from a URL, over a new connection.
func get(url, want string) func(context.Context) error {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && string(body) != want {
			return fmt.Errorf("%s: %s: %q", url, response.Status, body)
		}
		return err
	}
}
