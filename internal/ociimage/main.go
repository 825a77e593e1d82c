// Command ociimage writes a container image of the binary, as an archive for "podman load" and "docker load".
// With tar files as further layers, it writes the image for functions in throwaway clouds.
package main

import (
	"archive/tar"
	"bytes"
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: ociimage BINARY DOCS-DIRECTORY ARCHIVE [LAYER...]")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3], os.Args[4:]); err != nil {
		fmt.Fprintln(os.Stderr, "ociimage:", err)
		os.Exit(1)
	}
}

func write(binary, docs, archive string, lowerLayers []string) error {
	arch, err := architecture(binary)
	if err != nil {
		return err
	}
	var layers []v1.Layer
	for _, file := range lowerLayers {
		layer, err := tarball.LayerFromFile(file, tarball.WithCompressedCaching)
		if err != nil {
			return err
		}
		layers = append(layers, layer)
	}
	top, err := rootLayer(binary, docs)
	if err != nil {
		return err
	}
	config := baseConfig()
	reference := name.MustParseReference("localhost/spinifex:latest")
	if len(layers) > 0 {
		reference = name.MustParseReference("localhost/spinifex-functions:latest")
		config.Env = append(config.Env, "XDG_CACHE_HOME=/var/cache")
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"}, Config: config,
	})
	if err == nil {
		image, err = mutate.AppendLayers(image, append(layers, top)...)
	}
	if err != nil {
		return err
	}
	return tarball.WriteToFile(archive, reference, image)
}

// baseConfig exposes no port, because "run -P" would publish it on all addresses.
func baseConfig() v1.Config {
	return v1.Config{
		Entrypoint: []string{"spinifex"},
		Cmd:        []string{"up"},
		Env: []string{
			"PATH=/usr/bin",
			"SPINIFEX_NODE_NAME=spinifex", // a container's host name changes with each run
			"SPINIFEX_NETWORK_DRIVER=none", "SPINIFEX_MACHINES_DRIVER=none",
		},
		Healthcheck: &v1.HealthConfig{
			Test:        []string{"CMD", "spinifex", "container-health"},
			Interval:    5 * time.Second,
			Timeout:     10 * time.Second,
			StartPeriod: 10 * time.Minute, // for init scripts
			Retries:     3,
		},
	}
}

func architecture(binary string) (string, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return "", err
	}
	for _, setting := range info.Settings {
		if setting.Key == "GOARCH" {
			return setting.Value, nil
		}
	}
	return "", fmt.Errorf("%s does not record its architecture", binary)
}

func addFile(w *tar.Writer, source, target string, mode int64) error {
	content, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: target, Mode: mode, Size: int64(len(content))}); err != nil {
		return err
	}
	_, err = w.Write(content)
	return err
}

func rootLayer(binary, docs string) (v1.Layer, error) {
	const docsTarget = "usr/share/doc/spinifex/"
	entries, err := os.ReadDir(docs)
	if err != nil {
		return nil, err
	}
	var files bytes.Buffer
	w := tar.NewWriter(&files)
	for _, h := range []tar.Header{
		{Name: "tmp/", Mode: 0o1777}, {Name: "usr/", Mode: 0o755}, {Name: "usr/bin/", Mode: 0o755},
		{Name: "usr/share/", Mode: 0o755}, {Name: "usr/share/doc/", Mode: 0o755}, {Name: docsTarget, Mode: 0o755},
	} {
		if err := w.WriteHeader(&h); err != nil {
			return nil, err
		}
	}
	if err := addFile(w, binary, "usr/bin/spinifex", 0o755); err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if err := addFile(w, filepath.Join(docs, entry.Name()), docsTarget+entry.Name(), 0o644); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files.Bytes())), nil })
}
