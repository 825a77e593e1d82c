package programs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// Kine is the set that has the one program of the same name.
const Kine = "spinifex-kine"

const kubernetesPrefix = "kubernetes-"

var kubernetesPrograms = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy"}

// Kubernetes is the set of a minor version, such as "1.34".
func Kubernetes(version string) string { return kubernetesPrefix + version }

// Store has the programs of a node. It is safe for concurrent use.
type Store struct {
	// Cache is the Store's own directory, Supplied the operator's or "", Installed the one that has spinifex.
	Cache, Supplied, Installed string
	// Mirror is a URL with the layout of https://dl.k8s.io/release.
	Mirror string
	// Added are the operator's releases.
	Added []Release
}

// Dir returns the directory of a set. A download may take long and tells its progress.
func (s Store) Dir(ctx context.Context, set string, progress func(string)) (string, error) {
	names := []string{Kine}
	var release Release
	var versions []string
	for _, r := range Releases(s.Added) {
		versions = append(versions, r.Version)
		if set == Kubernetes(r.Minor()) {
			names, release = kubernetesPrograms, r
		}
	}
	if release.Version == "" && set != Kine {
		return "", fmt.Errorf("programs %.80q: expected %s, or %s of one of %v (see eks.releases on this node)",
			set, Kine, Kubernetes("MAJOR.MINOR"), versions)
	}
	if s.Supplied != "" {
		if dir, err := filepath.EvalSymlinks(filepath.Join(s.Supplied, set)); err == nil {
			return dir, checkSupplied(dir, names)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	if err := os.MkdirAll(s.Cache, 0o700); err != nil {
		return "", err
	}
	if set == Kine {
		return s.copyKine(ctx)
	}
	dir := s.cached(release)
	err := images.Install(ctx, dir, func(scratch string) error { return s.download(ctx, release, scratch, progress) })
	if err != nil {
		return "", fmt.Errorf("download Kubernetes %s (see machines.kubernetes_mirror and machines.programs_dir): %w",
			release.Version, err)
	}
	return dir, nil
}

// checkSupplied fails for what a guest could not run: it has no user of the host, and sees only this directory.
func checkSupplied(dir string, names []string) error {
	for _, name := range append([]string{"."}, names...) {
		path := filepath.Join(dir, name)
		info, err := os.Lstat(path)
		if err != nil {
			return fmt.Errorf("machines.programs_dir: %w", err)
		}
		if info.Mode().Perm()&0o005 != 0o005 || name != "." && !info.Mode().IsRegular() {
			return fmt.Errorf(
				"machines.programs_dir: %s must be readable and executable by all, and not a symbolic link", path)
		}
	}
	return nil
}

// copyKine keeps one copy for all builds, since a guest's mount follows the directory and not the file.
func (s Store) copyKine(ctx context.Context) (string, error) {
	source, err := os.Open(filepath.Join(s.Installed, Kine))
	if err != nil {
		return "", fmt.Errorf("%s comes with the package, or from \"make kine\": %w", Kine, err)
	}
	defer func() { _ = source.Close() }()
	info, err := source.Stat()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(s.Cache, Kine)
	if err := images.Install(ctx, dir, func(string) error { return nil }); err != nil {
		return "", err
	}
	path := filepath.Join(dir, Kine)
	if have, err := os.Stat(path); err == nil && have.Size() == info.Size() && have.ModTime().Equal(info.ModTime()) {
		return dir, nil
	}
	if err := writeProgram(path, source); err != nil {
		return "", err
	}
	return dir, os.Chtimes(path, info.ModTime(), info.ModTime())
}

func writeProgram(path string, content io.Reader) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err := errors.Join(err, f.Chmod(0o555), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), path)
}
