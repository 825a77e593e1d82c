package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/mulgadc/spinifex/bench/report"
)

const versionFile = "cmd/spinifex/VERSION"

// result is a published measurement.
type result struct {
	Version, Machine, Load string
	// Peers has versions by name.
	Peers  map[string]string
	Report report.Report
}

// results has the published measurements by section.
type results map[string]result

func anchor(section string) string { return strings.ReplaceAll(strings.ToLower(section), " ", "-") }

func resultFile(dir string, b benchmark) string {
	return filepath.Join(dir, anchor(b.section)+".json")
}

func loadResults(dir string) (results, error) {
	all := results{}
	for _, b := range catalog {
		file := resultFile(dir, b)
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		var r result
		if err := json.Unmarshal(text, &r); err != nil {
			return nil, fmt.Errorf("parse %s: %w", file, err)
		}
		all[b.section] = r
	}
	return all, nil
}

// save replaces a benchmark's result, and regenerates the pages.
func (h *host) save(b benchmark, m measurement) error {
	number, err := os.ReadFile(filepath.Join(h.root, versionFile))
	if err != nil {
		return err
	}
	r := result{
		Version: strings.TrimSpace(string(number)),
		Machine: fmt.Sprintf("%s, %d CPUs, %s", processor(), runtime.NumCPU(), runtime.Version()),
		Load:    fmt.Sprintf("other processes used %.2f cores", m.load.Mean),
		Peers:   map[string]string{},
		Report:  m.report,
	}
	r.Report.Tracked = nil
	for _, peer := range b.peers {
		r.Peers[peer] = h.peerVersions[peer]
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(h.outDir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(resultFile(h.outDir, b), append(text, '\n'), 0o644); err != nil {
		return err
	}
	return h.regenerate()
}

// regenerate writes the repository's pages if the results are the repository's, and else one page beside them.
func (h *host) regenerate() error {
	out, outErr := os.Stat(h.outDir)
	published, err := os.Stat(filepath.Join(h.root, resultsDir))
	if err := errors.Join(outErr, err); err != nil {
		return err
	}
	if os.SameFile(out, published) {
		return writePages(h.root)
	}
	all, err := loadResults(h.outDir)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(h.outDir, "details.md"), []byte("# Benchmarks\n"+all.sections()), 0o644)
}

// processor returns the CPU's model name, or else its architecture.
func processor() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(info)) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return runtime.GOARCH
}
