package selftest

import (
	"archive/tar"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

const (
	// perlPath is the interpreter, on the host and in guests. Every Debian and Ubuntu system has it, it needs no
	// module for sockets, and with its libraries it is a twentieth of the size of spinifex.
	perlPath = "/usr/bin/perl"
	// guestPath is where guests have guest.pl.
	guestPath = "/sbin/init"
)

//go:embed guest.pl
var guestProgram []byte

// buildRootFS returns the guests' root file system as a tar archive. It is the same in every run on a host.
func buildRootFS(ctx context.Context) ([]byte, error) {
	// With this variable the dynamic loader lists the program's libraries, as it does for ldd.
	list := exec.CommandContext(ctx, perlPath, "-e1")
	list.Env = []string{"LD_TRACE_LOADED_OBJECTS=1"}
	libraries, err := list.Output()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, withRemedy(fmt.Errorf("the guests' image needs %s", perlPath), "install Perl on this host")
	}
	if err != nil {
		return nil, during("list the libraries of "+perlPath, err)
	}
	files := map[string][]byte{
		guestPath:        guestProgram,
		"/sbin/poweroff": []byte("#!" + perlPath + "\nkill 'TERM', 1;\n"),
		"/etc/passwd":    []byte("root:x:0:0::/:/sbin/nologin\n"),
		"/etc/group":     []byte("root:x:0:\n"),
	}
	for _, name := range append(strings.Fields(string(libraries)), perlPath) {
		if !path.IsAbs(name) {
			continue
		}
		if files[name], err = os.ReadFile(name); err != nil {
			return nil, err
		}
	}
	return archive(files, "/dev", "/mnt", "/proc", "/run", "/sys", "/tmp")
}

// archive packs executable files, their directories and further directories. All paths are absolute.
func archive(files map[string][]byte, dirs ...string) ([]byte, error) {
	for name := range files {
		for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
			dirs = append(dirs, dir)
		}
	}
	names := slices.AppendSeq(dirs, maps.Keys(files))
	slices.Sort(names)
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Compact(names) {
		content, isFile := files[name]
		header := tar.Header{Name: name[1:], Mode: 0o755, Size: int64(len(content))}
		if !isFile {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
