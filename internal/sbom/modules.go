package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/build"
	"maps"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
)

// standardLibrary is the name of Go's runtime and library in vulnerability databases.
const standardLibrary = "stdlib"

// goPackage and goModule are the output of "go list".
type goPackage struct {
	ImportPath, Dir string
	Module          *goModule
	EmbedFiles      []string
}

type goModule struct {
	Path, Version, Dir string
	Main               bool
	Replace            *goModule
}

// listPackages returns the packages that the program in a directory links.
func listPackages(ctx context.Context, dir string, env []string) ([]goPackage, error) {
	cmd := exec.CommandContext(ctx, "go", "-C", dir, "list", "-deps", "-json=ImportPath,Dir,Module,EmbedFiles")
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages of %s: %w", dir, err)
	}
	var packages []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// goComponents returns Go itself and the third-party modules of the packages.
func goComponents(packages []goPackage, goVersion string) ([]component, error) {
	byPath := map[string]component{}
	for _, p := range packages {
		m := p.Module
		if m == nil {
			// The field Root of "go list" is wrong for the packages that Go vendors.
			root := strings.TrimSuffix(p.Dir, "/src/"+p.ImportPath)
			m = &goModule{Path: standardLibrary, Version: strings.TrimPrefix(goVersion, "go"), Dir: root}
		}
		if m.Replace != nil {
			m = m.Replace
		}
		if m.Main || build.IsLocalImport(m.Path) {
			continue
		}
		c, ok := byPath[m.Path]
		if !ok {
			purl := packageURL("golang", m.Path, m.Version)
			c = component{name: m.Path, version: m.Version, purl: purl, texts: map[string]string{}}
			byPath[m.Path] = c
		}
		if err := readLicenses(c.texts, m.Dir, p.Dir); err != nil {
			return nil, err
		}
	}
	// Distributions move Go's licence out of its root. The Go project's modules have the same text.
	if std, ok := byPath[standardLibrary]; ok && std.texts["LICENSE"] == "" {
		maps.Copy(std.texts, byPath["golang.org/x/sys"].texts)
	}
	var components []component
	for _, name := range slices.Sorted(maps.Keys(byPath)) {
		c := byPath[name]
		license, err := identifyLicense(c.texts)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", c.name, c.version, err)
		}
		c.license = license
		components = append(components, c)
	}
	return components, nil
}

// checkLinked returns an error if the components lack a module that the binary records.
func checkLinked(linked []*debug.Module, components []component) error {
	for _, m := range linked {
		if m.Replace != nil {
			m = m.Replace
		}
		matches := func(c component) bool { return c.name == m.Path && c.version == m.Version }
		if !build.IsLocalImport(m.Path) && !slices.ContainsFunc(components, matches) {
			return fmt.Errorf("it links %s %s, which this tree does not: build it again", m.Path, m.Version)
		}
	}
	return nil
}
