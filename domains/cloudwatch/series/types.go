package series

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// Database is the part of a Store that the API uses. It works on every daemon.
type Database interface {
	// Put returns once all points are stored and can be read. At a limit it stores none and returns a *LimitError.
	Put(ctx context.Context, account string, points []Point) error
	// Read aggregates one series into periods, oldest first. Periods without data are omitted, and a period has one
	// Aggregate for each unit. Data that is only kept at a coarser resolution than the period is omitted.
	Read(ctx context.Context, account string, query Query) ([]Aggregate, error)
	// List yields the series that match, and those that it had to skip, in the order of their keys.
	List(ctx context.Context, account string, filter Filter) iter.Seq2[Listed, error]
}

// Errors of Put after which nothing was stored and the caller may try again later.
var (
	ErrNotEnabled = fmt.Errorf("metrics %w", formats.ErrNotEnabled)
	ErrDiskFull   = errors.New("metrics cannot be stored because a disk is almost full")
	ErrBusy       = errors.New("metrics arrive faster than they can be stored")
)

// ErrIncomplete is the error of a Query with Complete set.
var ErrIncomplete = errors.New("recent data points may be missing because they could not be stored")

// LimitError says which limit a Put or a Read would exceed.
type LimitError struct{ Message string }

func (e *LimitError) Error() string { return e.Message }

// Summary describes a set of values.
type Summary struct{ Count, Sum, Min, Max float64 }

// Weighted is a value with the number of times that it occurred.
type Weighted struct{ Value, Count float64 }

// Point is one datum of a metric. It has Values or, as a statistic set, a Summary.
type Point struct {
	cloudwatchapi.Metric
	Unit string
	Time time.Time
	// HighResolution keeps the point's second, instead of only its minute, for three hours.
	HighResolution bool
	Values         []Weighted
	Summary        *Summary
}

// Query selects the data of a series. Periods begin at Start; End is exclusive.
type Query struct {
	cloudwatchapi.Metric
	Start, End time.Time
	Period     time.Duration
	// Distribution asks for Aggregate.Values, which percentiles need.
	Distribution bool
	// Complete fails the read if it may lack points that were recently rejected or delayed, so that an alarm does not
	// take them for missing data.
	Complete bool
}

// Aggregate is the data of one period in one unit.
type Aggregate struct {
	Time time.Time
	Unit string
	Summary
	// Values approximates the distribution, in ascending order. It is nil if a statistic set hides it.
	Values []Weighted
}

// Filter selects series. Empty fields select all.
type Filter struct {
	Namespace, Name string
	// After is the Key after which the list continues.
	After string
	// ActiveSince omits series that received no data since then. It may be up to an hour too generous.
	ActiveSince time.Time
}

// Listed is a series in a list.
type Listed struct {
	cloudwatchapi.Metric
	Key string
	// Skipped marks a series that the filter rejects. It has only a Key, so that the caller can bound its scan.
	Skipped bool
}
