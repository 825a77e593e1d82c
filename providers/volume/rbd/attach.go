package rbd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/providers/volume/luks"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// Files of an attachment's directory, besides the daemon's.
const (
	configName = "ceph.conf"
	// openedName appears once the disk may have a user.
	openedName = "opened"
)

// watchTimeout is shorter than the time after which an OSD drops the watch of a silent client.
const watchTimeout = 20 * time.Second

// daemonSettings have no timeouts: a guest waits for the pool rather than get I/O errors.
const daemonSettings = `keyring = /dev/null
# QEMU 7.2's FUSE export reuses the buffer of a write, so librbd must copy it.
rbd_disable_zero_copy_writes = true
# A punched hole must read as zeros.
rbd_skip_partial_discard = false
# Writes are sent immediately, and a flush waits for the OSDs.
rbd_cache_policy = writearound
rbd_cache_writethrough_until_flush = false
`

// IsPlain reports whether a path is that of an attached image that is not encrypted.
func IsPlain(disk string) bool { return filepath.Base(disk) == storagedaemon.PlainName }

// Check returns what the host lacks to use a Pool.
func Check(ctx context.Context) error {
	for _, program := range []string{"rbd", "ceph"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%s is not installed (apt-get install ceph-common)", program)
		}
	}
	if os.Geteuid() != 0 {
		return errors.New("replicated volumes need root")
	}
	if err := storagedaemon.Check(ctx); err != nil {
		return err
	}
	// Only the driver itself complains about the missing file, and it contacts nothing before.
	const missing = "/proc/self/no-such-file"
	probe := "driver=rbd,node-name=probe,pool=none,image=none,conf=" + missing
	output, err := exec.CommandContext(ctx, storagedaemon.Program, "--blockdev", probe).CombinedOutput()
	if exit, ran := errors.AsType[*exec.ExitError](err); err != nil && (!ran || !exit.Exited()) {
		return causeOr(ctx, fmt.Errorf("run %s: %w", storagedaemon.Program, err))
	}
	if !bytes.Contains(output, []byte("conf file "+missing)) {
		return causeOr(ctx, errors.New("QEMU's rbd driver is not installed (apt-get install qemu-block-extra)"))
	}
	return nil
}

func (p *Pool) daemon(name string) storagedaemon.Daemon {
	return storagedaemon.Daemon{Dir: filepath.Join(p.opts.Dir, name)}
}

// Attach connects to an image under a name of the caller's choice, and returns the address of the client. Nothing is
// written before Open. The passphrase is nil unless the image is a LUKS disk. Call Detach after an error.
func (p *Pool) Attach(ctx context.Context, name, image string, passphrase []byte) (client string, err error) {
	if err := p.Detach(ctx, name); err != nil {
		return "", err
	}
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	ctx, stop := p.whileNotFull(ctx) // a watch counts as a write
	defer stop()
	before, err := p.watchers(ctx, image)
	if err != nil {
		return "", err
	}
	if err := p.startDaemon(ctx, p.daemon(name), image, passphrase); err != nil {
		return "", err
	}
	// Ceph does not tell which client is ours. It is the only new one, unless the node was frozen and its watch lapsed.
	started := time.Now().Round(0) // the wall clock also counts a suspension
	after, err := p.watchers(ctx, image)
	if err != nil {
		return "", err
	}
	added := slices.DeleteFunc(after, func(address string) bool { return slices.Contains(before, address) })
	if len(added) != 1 || time.Since(started) > watchTimeout {
		return "", fmt.Errorf("%w: cannot identify the client of image %s among %v", ErrUnavailable, image, added)
	}
	return added[0], nil
}

func (p *Pool) startDaemon(ctx context.Context, daemon storagedaemon.Daemon, image string, passphrase []byte) error {
	access, err := p.access(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(daemon.Dir, 0o700); err != nil {
		return err
	}
	settings := access.Config + commonSettings + daemonSettings
	if err := os.WriteFile(filepath.Join(daemon.Dir, configName), []byte(settings), 0o600); err != nil {
		return err
	}
	node := "disk"
	if passphrase != nil {
		node = "file"
	}
	escape := strings.NewReplacer(",", ",,").Replace
	blockdev := fmt.Sprintf("driver=rbd,node-name=%s,pool=%s,image=%s,user=%s,conf=%s,key-secret=cephx,discard=unmap",
		node, escape(access.Pool), escape(image), escape(access.User), configName)
	config := storagedaemon.Config{
		Arguments: []string{"--object", "secret,id=cephx,format=base64,file=/dev/fd/3", "--blockdev", blockdev},
		Secrets:   [][]byte{[]byte(access.Key)},
	}
	if passphrase != nil {
		err = luks.DecryptRemote(&config, daemon.Dir, image, passphrase)
	} else {
		err = os.Symlink(storagedaemon.DiskName, filepath.Join(daemon.Dir, storagedaemon.PlainName))
	}
	if err != nil {
		return err
	}
	err = daemon.Start(ctx, config)
	if err != nil && ctx.Err() == nil && !strings.Contains(err.Error(), "Invalid password") {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// Open returns the path of an attached disk, which it first extends to size bytes if it is smaller. It may be repeated.
func (p *Pool) Open(ctx context.Context, name string, size int64) (string, error) {
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	ctx, stop := p.whileNotFull(ctx)
	defer stop()
	type result struct {
		path string
		err  error
	}
	// Calls on the export cannot be interrupted. They end when the pool responds or the daemon is killed.
	done := make(chan result, 1)
	go func() {
		path, err := open(ctx, p.daemon(name), size)
		done <- result{path, err}
	}()
	select {
	case r := <-done:
		if r.err != nil {
			return "", causeOr(ctx, fmt.Errorf("%w: %w", ErrUnavailable, r.err))
		}
		return r.path, nil
	case <-ctx.Done():
	}
	if daemon := p.daemon(name); !isOpened(daemon) { // so that no preparation overlaps with a later use
		return "", errors.Join(context.Cause(ctx), daemon.Kill(context.WithoutCancel(ctx)))
	}
	return "", context.Cause(ctx)
}

func isOpened(daemon storagedaemon.Daemon) bool {
	_, err := os.Stat(filepath.Join(daemon.Dir, openedName))
	return !errors.Is(err, fs.ErrNotExist)
}

func open(ctx context.Context, daemon storagedaemon.Daemon, size int64) (string, error) {
	path := filepath.Join(daemon.Dir, storagedaemon.PlainName)
	if _, err := os.Lstat(path); err != nil {
		path = filepath.Join(daemon.Dir, storagedaemon.DiskName)
	}
	if !daemon.IsOpen() {
		return "", fmt.Errorf("%s has exited", storagedaemon.Program)
	}
	if !isOpened(daemon) && !IsPlain(path) {
		if err := luks.DiscardUnfinishedRemote(path); err != nil {
			return "", err
		}
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if info.Size() < size {
		if err := daemon.Grow(ctx, size); err != nil {
			return "", err
		}
	}
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	return path, os.WriteFile(filepath.Join(daemon.Dir, openedName), nil, 0o600)
}

// Works reports whether an attachment exists, its process runs, and it has not found itself blocklisted.
func (p *Pool) Works(name string) bool {
	daemon := p.daemon(name)
	return daemon.IsOpen() && !strings.Contains(daemon.Log(), "client blocklisted")
}

// Kill stops the process of an attachment, even if its disk is in use. Detach is still needed.
func (p *Pool) Kill(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return p.daemon(name).Kill(ctx)
}

// Detach removes an attachment, and returns once its process has exited. One that does not exist is no error, and one
// that is in use is storagedaemon.ErrBusy.
func (p *Pool) Detach(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	daemon := p.daemon(name)
	if err := daemon.Close(ctx); err != nil {
		return err
	}
	return os.RemoveAll(daemon.Dir)
}
