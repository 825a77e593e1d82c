package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// mergeComponents returns each component of the programs once, with all its texts, sorted by package URL.
func mergeComponents(programs ...program) []component {
	byURL := map[string]component{}
	for _, p := range programs {
		for _, c := range p.components {
			c.texts = maps.Clone(c.texts)
			maps.Copy(c.texts, byURL[c.purl].texts)
			byURL[c.purl] = c
		}
	}
	return slices.SortedFunc(maps.Values(byURL), func(a, b component) int { return strings.Compare(a.purl, b.purl) })
}

const licensesPreface = `Spinifex contains the following third-party software and data.
"stdlib" is Go's runtime and library.
The Go modules are unmodified. To get the source code of one, run: go mod download -json NAME@VERSION
`

func renderLicenses(programs []program) []byte {
	out := bytes.NewBufferString(licensesPreface)
	for _, c := range mergeComponents(programs...) {
		fmt.Fprintf(out, "\n%s\n%s %s (%s)\n", strings.Repeat("=", 80), c.name, c.version, c.license)
		for _, name := range slices.Sorted(maps.Keys(c.texts)) {
			fmt.Fprintf(out, "\n--- %s ---\n\n%s\n", name, strings.Trim(c.texts[name], "\n"))
		}
	}
	return out.Bytes()
}

// renderBOM returns a CycloneDX 1.6 document. It omits the optional time and serial number, to be reproducible.
func renderBOM(version string, programs []program) ([]byte, error) {
	type object = map[string]any
	describe := func(kind, ref, name, version, license string) object {
		licenses := []object{{"expression": license}}
		return object{"type": kind, "bom-ref": ref, "name": name, "version": version, "licenses": licenses}
	}
	var components, dependencies []object
	var names []string
	for _, p := range programs {
		// No package URL: the module's path would identify another project.
		entry := describe("application", p.name, p.name, version, "Apache-2.0")
		entry["hashes"] = []object{{"alg": "SHA-256", "content": p.sha256}}
		components = append(components, entry)
		names = append(names, p.name)
		var refs []string
		for _, c := range mergeComponents(p) {
			refs = append(refs, c.purl)
		}
		dependencies = append(dependencies, object{"ref": p.name, "dependsOn": refs})
	}
	for _, c := range mergeComponents(programs...) {
		entry := describe("library", c.purl, c.name, c.version, c.license)
		entry["purl"] = c.purl
		components = append(components, entry)
	}
	return json.MarshalIndent(object{
		"bomFormat":    "CycloneDX",
		"specVersion":  "1.6",
		"version":      1,
		"metadata":     object{"component": describe("application", "package", "Spinifex", version, "Apache-2.0")},
		"components":   components,
		"dependencies": append(dependencies, object{"ref": "package", "dependsOn": names}),
	}, "", "  ")
}
