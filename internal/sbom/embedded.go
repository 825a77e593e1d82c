package main

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

const (
	originsFile = "packaging/embedded.toml"
	consoleDir  = "console/dist"
)

// origins is the content of originsFile.
type origins struct {
	Own       []string
	Component []struct {
		Type, Name, License, Notice string
		Versions, Paths             []string
	}
}

// embeddedComponents returns the third-party files that this repository's own packages contain.
func embeddedComponents(packages []goPackage) ([]component, error) {
	content, err := os.ReadFile(originsFile)
	if err != nil {
		return nil, err
	}
	var declared origins
	if err := toml.NewDecoder(bytes.NewReader(content)).DisallowUnknownFields().Decode(&declared); err != nil {
		return nil, fmt.Errorf("%s: %w", originsFile, err)
	}
	var dirs, files []string
	for _, p := range packages {
		if dir, ok := strings.CutPrefix(p.ImportPath, ownModule+"/"); ok {
			dirs = append(dirs, dir)
			for _, file := range p.EmbedFiles {
				files = append(files, path.Join(dir, file))
			}
		}
	}

	var components []component
	if slices.ContainsFunc(files, matchesAny(consoleDir)) {
		if components, err = consoleComponents(); err != nil {
			return nil, err
		}
	}
	known := append(declared.Own, consoleDir)
	for _, c := range declared.Component {
		known = append(known, c.Paths...)
		if !slices.ContainsFunc(slices.Concat(dirs, files), matchesAny(c.Paths...)) {
			continue
		}
		notice, err := os.ReadFile(c.Notice)
		if err != nil {
			return nil, fmt.Errorf("the licence of %s: %w", c.Name, err)
		}
		if len(notice) == 0 || c.License == "" || len(c.Versions) == 0 {
			return nil, fmt.Errorf("%s: %s needs a notice, a license and versions", originsFile, c.Name)
		}
		for _, version := range c.Versions {
			components = append(components, component{
				name: c.Name, version: version, purl: packageURL(c.Type, c.Name, version), license: c.License,
				texts: map[string]string{c.Notice: string(notice)},
			})
		}
	}
	if unknown := slices.DeleteFunc(files, matchesAny(known...)); len(unknown) > 0 {
		return nil, fmt.Errorf("add the origin of these embedded files to %s: %v", originsFile, unknown)
	}
	return components, nil
}

// matchesAny returns a test for whether a name is one of the paths, or inside one.
func matchesAny(paths ...string) func(string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(name+"/", p+"/") })
	}
}

var npmHeading = regexp.MustCompile(`(?m)^## (\S+) - (\d\S*)(?: \((.+)\))?$`)

// consoleComponents returns the npm packages that the console's build has recorded, once for each text.
func consoleComponents() ([]component, error) {
	var components []component
	for _, file := range []string{"licenses.txt", "notices.txt"} {
		content, err := os.ReadFile(path.Join(consoleDir, file))
		if err != nil {
			return nil, err
		}
		found, err := parseNPMLicenses(file, string(content))
		if err != nil {
			return nil, fmt.Errorf("%s/%s: %w", consoleDir, file, err)
		}
		components = append(components, found...)
	}
	return components, nil
}

func parseNPMLicenses(file, content string) ([]component, error) {
	var components []component
	texts := npmHeading.Split(content, -1)
	for i, heading := range npmHeading.FindAllStringSubmatch(content, -1) {
		c := component{name: heading[1], version: heading[2], license: heading[3]}
		text := strings.TrimSpace(texts[i+1])
		if c.license == "" || text == "" {
			return nil, fmt.Errorf("the licence of %s is missing", c.name)
		}
		c.purl = packageURL("npm", c.name, c.version)
		c.texts = map[string]string{file: text}
		components = append(components, c)
	}
	if len(components) == 0 {
		return nil, fmt.Errorf("no line matches %s", npmHeading)
	}
	return components, nil
}
