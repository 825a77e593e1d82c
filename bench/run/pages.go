package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	resultsDir  = "bench/results"
	resultsPage = resultsDir + "/README.md"
	startMarker = "<!-- written by make bench -->\n"
	endMarker   = "<!-- end -->\n"
)

// renderPages returns the text of every page that has figures, by its path in the repository.
func renderPages(root string) (map[string]string, error) {
	all, err := loadResults(filepath.Join(root, resultsDir))
	if err != nil {
		return nil, err
	}
	pages := map[string]string{resultsPage: all.sections()}
	for path, rows := range headlines() {
		if pages[path], err = all.headlineTable(rows); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	for path, figures := range pages {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		before, rest, _ := strings.Cut(string(text), startMarker)
		_, after, found := strings.Cut(rest, endMarker)
		if !found {
			return nil, fmt.Errorf("%s lacks the lines %q and %q", path, startMarker, endMarker)
		}
		pages[path] = before + startMarker + figures + "\n" + endMarker + after
	}
	return pages, nil
}

func writePages(root string) error {
	pages, err := renderPages(root)
	if err != nil {
		return err
	}
	for path, text := range pages {
		if err := os.WriteFile(filepath.Join(root, path), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// sections also has a heading for each benchmark without a result, because other pages link to it.
func (all results) sections() string {
	var measured, missing strings.Builder
	for _, b := range catalog {
		args := b.id
		if b.needsMirror {
			args = `"-mirror URL ` + b.id + `"`
		}
		heading := fmt.Sprintf("%s\n\n%s `make bench ARGS=%s`\n", b.section, b.about, args)
		r, found := all[b.section]
		if !found {
			fmt.Fprintf(&missing, "\n### %s", heading)
			continue
		}
		software := []string{"Spinifex " + r.Version}
		for _, peer := range slices.Sorted(maps.Keys(r.Peers)) {
			software = append(software, peer+" "+r.Peers[peer])
		}
		fmt.Fprintf(&measured, "\n## %s\n- software: %s\n- machine: %s; %s\n%s",
			heading, strings.Join(software, ", "), r.Machine, r.Load, r.Report.Markdown())
	}
	if missing.Len() > 0 {
		fmt.Fprintf(&measured, "\n## Not yet measured on a quiet machine\n%s", &missing)
	}
	return measured.String()
}
