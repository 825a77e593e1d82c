package testkit

import (
	"testing"
	"time"
)

const (
	minPollInterval = 10 * time.Millisecond
	maxPollInterval = 500 * time.Millisecond
	// pollFraction keeps the interval at a tenth of the time waited so far, which bounds how late a change is seen.
	pollFraction = 10
)

// Eventually calls look until it is done, and fails the test when that takes longer than within,
// with the state that look reported last. It is for what only the outside world can show, such as
// an election of real servers; inside a bubble synctest.Wait needs no deadline.
//
// It polls ever less often, because many polls start a client and take the processors from what they wait for.
// Benchmarks measure the wait, so for them it is EventuallyPrecise.
func Eventually(t testing.TB, within time.Duration, look func() (done bool, state string)) {
	t.Helper()
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		EventuallyPrecise(t, within, look)
		return
	}
	poll(t, within, maxPollInterval, look)
}

// EventuallyPrecise is Eventually without the back-off, for a test that measures the wait or catches a brief state.
func EventuallyPrecise(t testing.TB, within time.Duration, look func() (done bool, state string)) {
	t.Helper()
	poll(t, within, minPollInterval, look)
}

func poll(t testing.TB, within, maxInterval time.Duration, look func() (done bool, state string)) {
	t.Helper()
	start := time.Now()
	for {
		polled := time.Now()
		done, state := look()
		if done {
			return
		}
		waited := time.Since(start)
		if waited > within {
			t.Fatalf("not within %s; last seen: %s", within, state)
		}
		interval := min(max(waited/pollFraction, minPollInterval), maxInterval)
		<-time.After(interval - time.Since(polled))
	}
}
