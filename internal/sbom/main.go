// Command sbom writes what must accompany the binaries: LICENSE, THIRD-PARTY-LICENSES, and a CycloneDX software bill of
// materials, sbom.cdx.json. Run it in the root of the tree that the binaries were built from:
//
//	go run ./internal/sbom VERSION DIRECTORY BINARY...
//
// It fails if a component has no known licence, or if packaging/embedded.toml does not give an embedded file's origin.
package main

import (
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
)

const ownModule = "github.com/mulgadc/spinifex"

// component is third-party code or data in a binary.
type component struct {
	name, version string
	// purl is the package URL, by which vulnerability scanners identify the component.
	purl string
	// license is an SPDX expression.
	license string
	// texts has the licences and notices by file name.
	texts map[string]string
}

// program is one binary and its contents.
type program struct {
	name, sha256 string
	components   []component
}

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: sbom VERSION DIRECTORY BINARY...")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, version, dir string, binaries []string) error {
	var programs []program
	for _, binary := range binaries {
		p, err := inspect(ctx, binary)
		if err != nil {
			return fmt.Errorf("%s: %w", binary, err)
		}
		programs = append(programs, p)
	}
	license, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}
	bom, err := renderBOM(version, programs)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, content := range map[string][]byte{
		"LICENSE":              license,
		"THIRD-PARTY-LICENSES": renderLicenses(programs),
		"sbom.cdx.json":        bom,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func inspect(ctx context.Context, binary string) (program, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return program{}, err
	}
	dir, ok := strings.CutPrefix(info.Path, ownModule+"/")
	if !ok {
		return program{}, fmt.Errorf("%s is not a program of this repository", info.Path)
	}
	var env []string
	for _, setting := range info.Settings {
		if setting.Key == "GOARCH" || setting.Key == "CGO_ENABLED" {
			env = append(env, setting.Key+"="+setting.Value)
		}
	}
	packages, err := listPackages(ctx, dir, env)
	if err != nil {
		return program{}, err
	}
	modules, err := goComponents(packages, info.GoVersion)
	if err != nil {
		return program{}, err
	}
	if err := checkLinked(info.Deps, modules); err != nil {
		return program{}, err
	}
	embedded, err := embeddedComponents(packages)
	if err != nil {
		return program{}, err
	}
	content, err := os.ReadFile(binary)
	if err != nil {
		return program{}, err
	}
	digest := fmt.Sprintf("%x", sha256.Sum256(content))
	return program{name: path.Base(dir), sha256: digest, components: append(modules, embedded...)}, nil
}

func packageURL(kind, name, version string) string {
	escape := strings.NewReplacer("@", "%40", "+", "%2B", " ", "%20").Replace
	return "pkg:" + kind + "/" + escape(name) + "@" + escape(version)
}
