package supervisor

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

const (
	// A file is closed at that age or compressed size.
	logAge  = time.Minute
	logSize = 2 << 20
	// maxLogs is how many files await delivery before the oldest is dropped.
	maxLogs = 100
)

// spool keeps access logs until the control plane has delivered them. A crash loses the file that is still open.
type spool struct {
	dir    string
	log    *slog.Logger
	config atomic.Pointer[dataplane.Config]

	mu     sync.Mutex // guards what follows
	buffer bytes.Buffer
	open   *gzip.Writer // into buffer, so it cannot fail
	opened time.Time
}

func (s *spool) read(output io.Reader) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if entry := s.config.Load().AccessLogEntry(lines.Text()); entry != "" {
			s.add(entry)
		}
	}
}

func (s *spool) add(entry string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open, _ = gzip.NewWriterLevel(&s.buffer, gzip.BestSpeed)
		s.opened = time.Now()
	}
	_, _ = io.WriteString(s.open, entry)
	if s.buffer.Len() >= logSize {
		s.rotate()
	}
}

func (s *spool) rotateIfDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open != nil && (time.Since(s.opened) >= logAge || !s.config.Load().AccessLogs) {
		s.rotate()
	}
}

func (s *spool) rotate() {
	_ = s.open.Close()
	if waiting := s.waiting(); len(waiting) >= maxLogs {
		err := os.Remove(filepath.Join(s.dir, waiting[0]+".gz"))
		s.log.Warn("dropping undelivered access log", "name", waiting[0], "error", err)
	}
	name := time.Now().UTC().Format(dataplane.LogTime) + "_" + strings.ToLower(rand.Text()[:8])
	if err := writeFile(filepath.Join(s.dir, name+".gz"), s.buffer.Bytes()); err != nil {
		s.log.Warn("access log lost", "error", err)
	}
	s.open = nil
	s.buffer.Reset()
}

// waiting returns the names of the closed files, the oldest first.
func (s *spool) waiting() (names []string) {
	files, _ := os.ReadDir(s.dir) // they are reported when they can be read again
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), ".gz"); ok {
			names = append(names, name)
		}
	}
	return names
}
