package seaweed

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/supervise"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

// volumeMiB is the size at which a volume is full.
const volumeMiB = 1024

// Server runs a node's part of SeaweedFS.
type Server struct {
	// Program is the path of weed, or its name on PATH.
	Program string
	Dir     string
	// Addr is the node's Member.Addr.
	Addr netip.AddrPort
	// CA certifies every server and client.
	CA *pki.CA
	// Reserve is how many bytes of the disk stay free.
	Reserve int64
	Log     *slog.Logger
}

// MasterList names the masters as weed's flags want them. A Server must be run again when it changes.
func (c *Cluster) MasterList() string {
	var list []string
	for _, m := range c.masters() {
		list = append(list, masterName(m.Addr))
	}
	return strings.Join(list, ",")
}

func masterName(addr netip.AddrPort) string { return fmt.Sprintf("%s.%d", addr, addr.Port()+1) }

// Run runs the volume server and, if the node is among the masters, a master, and restarts them when they exit. They
// are two processes because "weed server" also listens on sockets in the shared temporary directory.
func (s *Server) Run(ctx context.Context, masters string) error {
	const day = 24 * time.Hour
	for ctx.Err() == nil {
		if err := s.writeConfig(); err != nil {
			return fmt.Errorf("configure SeaweedFS: %w", err)
		}
		// weed reads its 90-day certificate once. Nodes that started together renew on different days.
		term, cancel := context.WithTimeout(ctx, 45*day+rand.N(30*day))
		var wg sync.WaitGroup
		keep := func(name string, run func(context.Context, string) error) {
			_ = supervise.Run(term, supervise.Options{Name: name, Log: s.Log}, // returns the cause of term
				func(ctx context.Context) error { return run(ctx, masters) })
		}
		if slices.Contains(strings.Split(masters, ","), masterName(s.Addr)) {
			wg.Go(func() { keep("weed master", s.runMaster) })
		}
		keep("weed volume", s.runVolume)
		wg.Wait()
		cancel()
	}
	return context.Cause(ctx)
}

func (s *Server) writeConfig() error {
	host := s.Addr.Addr().String()
	cert, err := s.CA.Mutual(pki.Name{Node: host, Use: "seaweedfs", Hosts: []string{host}}, time.Now())
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return err
	}
	security := "[grpc]\nca = 'ca.pem'\n"
	for _, section := range []string{
		"grpc.master", "grpc.volume", "grpc.client", "https.master", "https.volume", "https.client",
	} {
		security += "[" + section + "]\nenabled = true\nca = 'ca.pem'\ncert = 'cert.pem'\nkey = 'key.pem'\n"
	}
	if err := os.MkdirAll(filepath.Join(s.Dir, "volumes"), 0o700); err != nil {
		return err
	}
	for name, content := range map[string][]byte{
		"ca.pem":        s.CA.Certificate(),
		"cert.pem":      pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Leaf.Raw}),
		"key.pem":       pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"security.toml": []byte(security),
		// Enough volumes that every pair of nodes is likely to have one. No scripts: the default ones erasure-code.
		"master.toml": []byte("[master.maintenance]\nscripts = ''\n[master.volume_growth]\ncopy_2 = 12\n"),
	} {
		if err := privatefile.Write(filepath.Join(s.Dir, name), content); err != nil {
			return err
		}
	}
	return files.Sync(filepath.Dir(s.Dir))
}

func (s *Server) listenFlags(port uint16) []string {
	return []string{"-ip=" + s.Addr.Addr().String(), fmt.Sprint("-port=", port), fmt.Sprint("-port.grpc=", port+1)}
}

func (s *Server) runMaster(ctx context.Context, masters string) error {
	state := filepath.Join(s.Dir, "master")
	if err := os.MkdirAll(state, 0o700); err != nil {
		return err
	}
	// Bound to any other single address, a master also listens on 127.0.0.1, without TLS.
	bind := "0.0.0.0"
	if s.Addr.Addr().String() == "127.0.0.1" {
		bind = "127.0.0.1"
	}
	err := s.weed(ctx, "master", "", append(s.listenFlags(s.Addr.Port()),
		"-ip.bind="+bind, "-mdir=master", "-peers="+masters, "-defaultReplication=001",
		fmt.Sprint("-volumeSizeLimitMB=", volumeMiB), "-electionTimeout=2s", "-telemetry=false")...)
	if err != nil && strings.Contains(err.Error(), "Split-brain") {
		// It has been part of another set of masters. All it needs to know, the leader and the volume servers tell it.
		return errors.Join(err, os.RemoveAll(state))
	}
	return err
}

func (s *Server) runVolume(ctx context.Context, masters string) error {
	return s.weed(ctx, "volume", "", append(s.listenFlags(s.Addr.Port()+2),
		"-dir=volumes", "-master="+masters, "-max=100000", "-readMode=local", "-preStopSeconds=0",
		fmt.Sprintf("-minFreeSpace=%dMiB", s.Reserve>>20+chunkSize>>20), "-concurrentUploadLimitMB=128")...)
}

// weed runs a subcommand until it exits or ctx ends. It dies with this process.
func (s *Server) weed(ctx context.Context, command, input string, flags ...string) error {
	runtime.LockOSThread() // the death signal is tied to the thread
	defer runtime.UnlockOSThread()
	out := &output{log: s.Log.With("command", command)}
	cmd := exec.CommandContext(ctx, s.Program, append([]string{"-logtostderr", command}, flags...)...)
	cmd.Dir, cmd.Env = s.Dir, []string{"HOME=" + s.Dir, "TMPDIR=" + s.Dir}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, 3*time.Second
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("weed %s: %w: %s", command, err, out.reason)
	}
	return nil
}

// output logs what weed prints, and keeps the line that best explains an exit.
type output struct {
	log    *slog.Logger
	reason string
	fatal  bool
}

func (o *output) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		text := string(bytes.TrimSpace(line))
		o.log.Debug("weed output", "line", text)
		if !o.fatal && text != "" {
			o.reason = text
			o.fatal = slices.ContainsFunc([]string{"F0", "F1", "panic:", "flag provided"},
				func(start string) bool { return strings.HasPrefix(text, start) })
		}
	}
	return len(p), nil
}

// SyncVolume flushes what the volume server has written to a volume, and the directory in case the volume is new.
func (s *Server) SyncVolume(id uint32) error {
	base := filepath.Join(s.Dir, "volumes", fmt.Sprint(id))
	return errors.Join(files.Sync(base+".dat"), files.Sync(base+".idx"), files.Sync(filepath.Dir(base)))
}
