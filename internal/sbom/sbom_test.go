package main

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const mit = "Permission is hereby granted, free of charge,\nto any person"

func TestComponents_OfTheProduct(t *testing.T) {
	t.Chdir("../..")
	packages, err := listPackages(t.Context(), "cmd/spinifex", []string{"CGO_ENABLED=0"})
	require.NoError(t, err)
	modules, err := goComponents(packages, "go1.26.1")
	require.NoError(t, err)
	embedded, err := embeddedComponents(packages)
	require.NoError(t, err)
	programs := []program{{name: "spinifex", components: append(modules, embedded...)}}

	licenses := string(renderLicenses(programs))
	for _, text := range []string{"stdlib 1.26.1 (BSD-3-Clause)", "nats-server", "\nreact ", "OPEN FONT", "IBM Corp"} {
		assert.True(t, strings.Contains(licenses, text), text)
	}
	for _, c := range modules {
		for name := range c.texts {
			assert.True(t, filepath.IsLocal(name), "%s depends on the machine's directories", name)
		}
	}
	bom, err := renderBOM("1.2.3", programs)
	require.NoError(t, err)
	assert.Equal(t, 1, strings.Count(string(bom), `"purl": "pkg:npm/%40cloudscape-design/components@`))
	assert.NotContains(t, string(bom), ownModule)

	// Whoever updates the files changes these texts, and could forget the list.
	policies, err := os.ReadFile("domains/iam/managed/index.txt")
	require.NoError(t, err)
	policiesSource, _, _ := strings.Cut(string(policies), "\n")
	for _, c := range embedded {
		for name, text := range c.texts {
			if filepath.Base(name) == "NOTICE" {
				assert.Contains(t, text+policiesSource, c.version, "the version of %s in %s", c.name, originsFile)
			}
		}
	}
}

// moduleWith returns the package "used" of a module that has these files.
func moduleWith(t *testing.T, files map[string]string) []goPackage {
	tree := fstest.MapFS{"used/notice.go": {}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	module := &goModule{Path: "example.com/m", Version: "v1.0.0", Dir: t.TempDir()}
	require.NoError(t, os.CopyFS(module.Dir, tree))
	return []goPackage{{Dir: filepath.Join(module.Dir, "used"), Module: module}}
}

func TestGoComponents_NestedLicenses(t *testing.T) {
	files := map[string]string{"LICENSE": mit, "licenses/BSD.txt": "a", "used/NOTICE": "b", "unused/LICENSE": "c"}
	components, err := goComponents(moduleWith(t, files), "")
	require.NoError(t, err)
	require.Len(t, components, 1)
	delete(files, "unused/LICENSE")
	assert.Equal(t, files, components[0].texts)
	assert.Equal(t, "MIT", components[0].license)
}

func TestGoComponents_MissingLicense(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"no file":     nil,
		"empty":       {"LICENSE": ""},
		"only nested": {"used/LICENSE": mit},
		"unaccepted":  {"COPYING": "GNU GENERAL PUBLIC LICENSE"},
	} {
		_, err := goComponents(moduleWith(t, files), "")
		assert.ErrorContains(t, err, "example.com/m v1.0.0: its licence is missing", name)
	}
}

func TestCheckLinked_StaleBinary(t *testing.T) {
	components := []component{{name: "example.com/m", version: "v1.1.0"}}
	assert.NoError(t, checkLinked([]*debug.Module{{Path: "example.com/m", Version: "v1.1.0"}}, components))
	assert.Error(t, checkLinked([]*debug.Module{{Path: "example.com/m", Version: "v1.0.0"}}, components))
}

func TestEmbeddedComponents_UndeclaredFile(t *testing.T) {
	t.Chdir("../..")
	_, err := embeddedComponents([]goPackage{{ImportPath: ownModule + "/domains/ceph", EmbedFiles: []string{"x.js"}}})
	assert.ErrorContains(t, err, "domains/ceph/x.js")
}

func TestParseNPMLicenses_MissingLicense(t *testing.T) {
	for _, content := range []string{"", "# Licenses\n## a - 1.0.0 (MIT)\n", "# Licenses\n## a - 1.0.0\ntext\n"} {
		_, err := parseNPMLicenses("licenses.txt", content)
		assert.Error(t, err, content)
	}
}
