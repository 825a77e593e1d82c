package volumes

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// attachmentsDir has a file for each attachment, with the address of its Ceph client.
const attachmentsDir = "attachments"

// attachment is a machine's use of a replicated volume on this node.
type attachment struct{ volume, machine string }

// name is the attachment's in the pool and in attachmentsDir.
func (a attachment) name() string { return a.volume + "@" + a.machine }

// attachments lists what this node has attached, whatever the records say by now. It survives a reboot, after which it
// shows that the clients have exited. The files are not synced: a client that is missing here is fenced for good.
type attachments struct {
	dir  string
	load func()

	mu      sync.Mutex
	clients map[attachment]string // protected by mu; "" until the client is known
}

func newAttachments(dir string, log *slog.Logger) *attachments {
	s := &attachments{dir: dir, clients: map[attachment]string{}}
	s.load = sync.OnceFunc(func() {
		if err := s.readAll(); err != nil {
			log.Warn("cannot read the attachments of replicated volumes", "error", err)
		}
	})
	return s
}

func (s *attachments) readAll() error {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		volume, machine, found := strings.Cut(entry.Name(), "@")
		if !found {
			continue
		}
		client, readErr := os.ReadFile(filepath.Join(s.dir, entry.Name()))
		err = errors.Join(err, readErr)
		s.clients[attachment{volume: volume, machine: machine}] = string(client)
	}
	return err
}

// all returns the client of each attachment.
func (s *attachments) all() map[attachment]string {
	s.load()
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.clients)
}

func (s *attachments) lookup(a attachment) (client string, found bool) {
	s.load()
	s.mu.Lock()
	defer s.mu.Unlock()
	client, found = s.clients[a]
	return client, found
}

func (s *attachments) client(a attachment) string {
	client, _ := s.lookup(a)
	return client
}

func (s *attachments) set(a attachment, client string) error {
	s.load()
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(s.dir, a.name()), []byte(client), 0o600); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients[a] = client
	return nil
}

func (s *attachments) remove(a attachment) error {
	s.load()
	if err := os.Remove(filepath.Join(s.dir, a.name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.clients, a)
	return nil
}
