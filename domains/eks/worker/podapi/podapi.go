package podapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/foundation/apiaccess"
)

const (
	// Command is the first argument with which a node's runc wrapper starts this program.
	Command = "eks-container"

	metadataURL     = "http://169.254.169.254/latest/" + apiaccess.MetadataPath
	metadataTimeout = 2 * time.Second
	maxSymlinks     = 16
)

// Prepare gives a bundle's container the API's address and root certificate, unless guests have no API access. After an
// error the container still starts, with the environment that it had.
func Prepare(ctx context.Context, bundle string) error {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, metadataURL, nil)
	if err != nil {
		return err
	}
	response, err := new(http.Transport).RoundTrip(request) // never through a proxy
	if err != nil {
		return fmt.Errorf("get %s: %w", metadataURL, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return nil
	}
	var settings apiaccess.Document
	if err := json.NewDecoder(response.Body).Decode(&settings); err != nil {
		return fmt.Errorf("get %s: %s: %w", metadataURL, response.Status, err)
	}
	return apply(bundle, settings)
}

func apply(bundle string, settings apiaccess.Document) error {
	file := filepath.Join(bundle, "config.json")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var spec struct {
		Process *struct{ Env []string }
		Mounts  []mount
	}
	if err := json.Unmarshal(text, &spec); err != nil || spec.Process == nil {
		return errors.Join(fmt.Errorf("%s does not define a process", file), err)
	}
	files := containerFiles{root: filepath.Join(bundle, "rootfs"), mounts: spec.Mounts}
	if dir, _ := files.locate(apiaccess.Dir); dir != files.root {
		return fmt.Errorf("a volume is mounted over %s", apiaccess.Dir)
	}
	env := spec.Process.Env
	if !has(env, "AWS_CA_BUNDLE") { // a bundle of the user's may lack the cloud's root, and plain HTTP needs none
		env = slices.DeleteFunc(env, func(v string) bool { return v == "AWS_ENDPOINT_URL="+worker.CloudURL })
	}
	if !has(env, "AWS_REGION") && !has(env, "AWS_DEFAULT_REGION") {
		env = append(env, "AWS_REGION="+settings.Region, "AWS_DEFAULT_REGION="+settings.Region)
	}
	access := apiaccess.Plan(settings.URL, []byte(settings.CA), env, files.read)
	if access.Notice != "" {
		access.Files["README"] = []byte(access.Notice + "\n")
	}
	if err := files.write(access.Files); err != nil {
		return fmt.Errorf("write %s: %w", apiaccess.Dir, err)
	}
	if text, err = withEnv(text, append(env, access.Env...)); err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

func has(env []string, name string) bool {
	return slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") })
}

// withEnv replaces the environment in a config.json. It keeps all other members as they are.
func withEnv(text []byte, env []string) (_ []byte, err error) {
	var config, process map[string]json.RawMessage
	if err := json.Unmarshal(text, &config); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(config["process"], &process); err != nil {
		return nil, err
	}
	if process["env"], err = json.Marshal(env); err != nil {
		return nil, err
	}
	if config["process"], err = json.Marshal(process); err != nil {
		return nil, err
	}
	return json.Marshal(config)
}

// containerFiles is the file system that a container will see. Its owner controls the symbolic links, so every access
// goes through an os.Root.
type containerFiles struct {
	root   string
	mounts []mount
}

type mount struct{ Destination, Source string }

// locate returns the node's directory that has a file of the container, and the file's path there.
func (f containerFiles) locate(name string) (dir, relative string) {
	name = path.Clean("/" + name)
	dir, relative = f.root, name[1:]
	for _, m := range f.mounts { // later mounts cover earlier ones
		target := path.Clean(m.Destination)
		if name == target {
			dir, relative = filepath.Split(m.Source)
		} else if below, ok := strings.CutPrefix(name, target+"/"); ok {
			dir, relative = m.Source, below
		}
	}
	return dir, relative
}

// resolve replaces the symbolic links in a path as the container would, because os.Root refuses absolute ones.
func (f containerFiles) resolve(name string) string {
	for range maxSymlinks {
		next := f.followFirstLink(path.Clean("/" + name))
		if next == "" {
			break
		}
		name = next
	}
	return name
}

// followFirstLink returns a clean path with its first symbolic link replaced, or "" if it has none.
func (f containerFiles) followFirstLink(name string) string {
	parent := "/"
	parts := strings.Split(name[1:], "/")
	for i, part := range parts {
		if target := f.readlink(path.Join(parent, part)); target != "" {
			if !path.IsAbs(target) {
				target = path.Join(parent, target)
			}
			return path.Join(target, path.Join(parts[i+1:]...))
		}
		parent = path.Join(parent, part)
	}
	return ""
}

// readlink returns the target of a symbolic link, or "".
func (f containerFiles) readlink(name string) string {
	if slices.ContainsFunc(f.mounts, func(m mount) bool { return path.Clean(m.Destination) == name }) {
		return "" // if the mount's source is a link, its target is a path of the node
	}
	dir, relative := f.locate(name)
	root, err := os.OpenRoot(dir)
	if err != nil {
		return ""
	}
	defer root.Close()
	target, _ := root.Readlink(relative)
	return target
}

// read returns a regular file, or nil.
func (f containerFiles) read(name string) []byte {
	dir, relative := f.locate(f.resolve(name))
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil
	}
	defer root.Close()
	file, err := root.OpenFile(relative, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a named pipe
	if err != nil {
		return nil
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() > apiaccess.MaxFile {
		return nil
	}
	content, _ := io.ReadAll(io.LimitReader(file, apiaccess.MaxFile))
	return content
}

// write puts files into the container's own writable layer, which runc makes read-only later if the pod asks for that.
func (f containerFiles) write(files map[string][]byte) error {
	root, err := os.OpenRoot(f.root)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(apiaccess.Dir[1:], 0o755); err != nil {
		return err
	}
	for name, content := range files {
		name = path.Join(apiaccess.Dir[1:], name)
		if err := root.RemoveAll(name); err != nil {
			return err
		}
		if err := root.WriteFile(name, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
