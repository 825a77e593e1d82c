package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

const (
	// historyFile has a line for every result on this machine.
	historyFile = ".tools/results.jsonl"
	// tableFile has the latest result of each long unit. It is committed, so that a run resumes on another machine.
	tableFile = "tests/results.md"
	tableTime = "2006-01-02 15:04:05"
	tableHead = "# Latest results of `make e2e`\n\n" +
		"The test runner generates this table; see [Tests](../docs/testing.md). " +
		"A release needs a pass in every row.\n" +
		"A plus after the commit means uncommitted changes. " +
		"The load is the machine's five-minute average at the end.\n\n" +
		"| unit | result | commit | ended (UTC) | took | load | inputs |\n|---|---|---|---|---|---|---|\n"
)

// The outcomes of a unit. A flaky one failed and then passed, which is still a failure.
const (
	outcomePass  = "pass"
	outcomeFail  = "fail"
	outcomeFlaky = "flaky"
	outcomeNone  = "not run"
)

type result struct {
	Unit       string    `json:"unit"`
	Outcome    string    `json:"result"`
	Commit     string    `json:"commit"`
	Inputs     string    `json:"inputs"`
	Ended      time.Time `json:"ended"`
	Seconds    int       `json:"seconds"`
	CPUSeconds int       `json:"cpu_seconds"`
	Load       float64   `json:"load"`
}

func (r result) duration() time.Duration { return time.Duration(r.Seconds) * time.Second }

// record knows the latest result of each unit.
type record struct {
	root string
	// tabled are the units that have a row in the table.
	tabled []string

	mu     sync.Mutex
	latest map[string]result
}

func loadRecord(root string, units []*unit) (*record, error) {
	r := &record{root: root, latest: map[string]result{}}
	for _, u := range units {
		if u.Tier == suite.TierE2E {
			r.tabled = append(r.tabled, u.name)
		}
	}
	return r, r.read()
}

// read merges both files. It ignores what it cannot parse, such as the last line of a killed run or a conflict marker.
func (r *record) read() error {
	for _, source := range []struct {
		file  string
		parse func([]byte) (result, error)
	}{{tableFile, parseRow}, {historyFile, parseHistoryLine}} {
		text, err := os.ReadFile(filepath.Join(r.root, source.file))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for line := range bytes.Lines(text) {
			found, err := source.parse(line)
			if err == nil && !found.Ended.Before(r.latest[found.Unit].Ended) {
				r.latest[found.Unit] = found
			}
		}
	}
	return nil
}

func parseHistoryLine(line []byte) (found result, err error) {
	err = json.Unmarshal(line, &found)
	return found, err
}

func parseRow(line []byte) (result, error) {
	cells := strings.Split(strings.Trim(string(line), "| \r\n"), "|")
	if len(cells) != 7 {
		return result{}, errors.New("not a result")
	}
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i]) // a formatter may have aligned the columns
	}
	ended, timeErr := time.Parse(tableTime, cells[3])
	took, tookErr := time.ParseDuration(cells[4])
	load, loadErr := strconv.ParseFloat(cells[5], 64)
	found := result{
		Unit: cells[0], Outcome: cells[1], Commit: cells[2], Ended: ended, Seconds: int(took.Seconds()), Load: load,
		Inputs: cells[6],
	}
	return found, errors.Join(timeErr, tookErr, loadErr)
}

func (r *record) latestOf(name string) result {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found, ok := r.latest[name]; ok {
		return found
	}
	return result{Unit: name, Outcome: outcomeNone}
}

func (r *record) add(u *unit, res result) error {
	if last := r.latestOf(u.name); last.Ended.After(res.Ended) { // from a machine whose clock is ahead
		res.Ended = last.Ended.Add(time.Second)
	}
	line, err := json.Marshal(res)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(r.root, historyFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	// The line break comes first, because a killed run may have left half a line.
	_, err = file.Write(append([]byte("\n"), line...))
	if err := errors.Join(err, file.Close()); err != nil || u.Tier != suite.TierE2E {
		return err
	}
	return r.writeTable()
}

func (r *record) writeTable() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.read(); err != nil { // another shard may run in this checkout
		return err
	}
	table := []byte(tableHead)
	for _, name := range r.tabled {
		row, ok := r.latest[name]
		if !ok {
			table = fmt.Appendf(table, "| %s | %s | | | | | |\n", name, outcomeNone)
			continue
		}
		table = fmt.Appendf(table, "| %s | %s | %s | %s | %v | %.1f | %s |\n",
			name, row.Outcome, row.Commit, row.Ended.UTC().Format(tableTime), row.duration(), row.Load, row.Inputs)
	}
	target := filepath.Join(r.root, tableFile)
	temporary := fmt.Sprint(target, ".", os.Getpid())
	if err := os.WriteFile(temporary, table, 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, target)
}

// loadAverage returns the five-minute average, or 0 if it is unavailable.
func loadAverage() float64 {
	text, _ := os.ReadFile("/proc/loadavg")
	var oneMinute, fiveMinutes float64
	_, _ = fmt.Sscan(string(text), &oneMinute, &fiveMinutes)
	return fiveMinutes
}
