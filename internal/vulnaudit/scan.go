package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

const (
	scanner        = ".tools/govulncheck"
	scannerPackage = "golang.org/x/vuln/cmd/govulncheck"
)

// finding is an advisory that applies to a dependency, which has the form PATH@VERSION.
type finding struct{ advisory, dependency, fixedIn string }

type report struct {
	goVersion, lastAdvisory string
	// findings is true for those with an affected package that is imported.
	findings map[finding]bool
}

// message is an element of govulncheck's JSON output.
type message struct {
	Config *struct {
		GoVersion string `json:"go_version"`
	}
	OSV *struct {
		ID       string
		Affected []struct{ Package struct{ Name string } }
	}
	Finding *struct {
		OSV          string
		FixedVersion string `json:"fixed_version"`
		Trace        []struct{ Module, Version, Package string }
	}
}

func databaseURL(location string) (string, error) {
	if strings.Contains(location, "://") {
		return location, nil
	}
	dir, err := filepath.Abs(location)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(dir); err != nil {
		return "", fmt.Errorf("no vulnerability database: %w", err)
	}
	return (&url.URL{Scheme: "file", Path: dir}).String(), nil
}

func scan(ctx context.Context, database string, t target) (report, error) {
	var messages bytes.Buffer
	for _, arch := range []string{"amd64", "arm64"} {
		out, err := output(ctx, []string{"GOARCH=" + arch},
			scanner, "-C", t.Dir, "-db", database, "-scan", "package", "-format", "json", t.Packages)
		if err != nil {
			return report{}, err
		}
		messages.Write(out)
	}
	return parseReport(&messages)
}

func parseReport(messages io.Reader) (report, error) {
	r := report{findings: map[finding]bool{}}
	coversGo := false
	for decoder := json.NewDecoder(messages); decoder.More(); {
		var m message
		if err := decoder.Decode(&m); err != nil {
			return report{}, err
		}
		switch {
		case m.Config != nil:
			r.goVersion = m.Config.GoVersion
		case m.OSV != nil:
			r.lastAdvisory = max(r.lastAdvisory, m.OSV.ID)
			for _, affected := range m.OSV.Affected {
				coversGo = coversGo || affected.Package.Name == "stdlib"
			}
		case m.Finding != nil:
			if len(m.Finding.Trace) == 0 {
				return report{}, fmt.Errorf("the finding %s names no module", m.Finding.OSV)
			}
			at := m.Finding.Trace[0]
			f := finding{m.Finding.OSV, at.Module + "@" + at.Version, m.Finding.FixedVersion}
			r.findings[f] = r.findings[f] || at.Package != ""
		}
	}
	// govulncheck also prints the advisories of earlier Go versions, so a real database always yields some.
	if !coversGo {
		return report{}, errors.New("the database is empty or incomplete: it has no advisories for Go itself")
	}
	return r, nil
}
