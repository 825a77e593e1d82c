package storecheck

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

const (
	reportFile = "damage.json"
	// The server's names for the account of the streams, the account of the Raft logs, and the configuration of either.
	streamAccount = "$G"
	systemAccount = "$SYS"
	configFile    = "meta.inf"
)

// State is what has become of a damaged copy of a stream.
type State string

const (
	// Damaged is a copy that is still in place.
	Damaged State = "damaged"
	// Salvaged is a replica without its damaged records. It serves only if no other node has an intact one.
	Salvaged State = "salvaged"
	// Rebuilding is a copy that was moved aside, while the server fetches the stream from the other nodes.
	Rebuilding State = "rebuilding"
	// Repaired is a copy that was moved aside and has been replaced.
	Repaired State = "repaired"
	// Unverified is a copy whose files could not be checked.
	Unverified State = "unverified"
)

// Report describes a damaged copy of a stream.
type Report struct {
	Stream string    `json:"stream"`
	State  State     `json:"state"`
	Detail string    `json:"detail"`
	Found  time.Time `json:"found"`
	// LastSeq is the highest sequence that could still be read.
	LastSeq uint64 `json:"last_seq"`
	// SourceTerm is set if another copy that may be damaged could be elected during the rebuild. It is the Raft term
	// in which the rebuild began; in any other term that copy may have been the source.
	SourceTerm uint64 `json:"source_term,omitzero"`
	// Path is the directory that has the damaged files.
	Path string `json:"path"`
	// InRaftLog says that the stream's Raft log is damaged, which a salvage does not repair.
	InRaftLog bool `json:"-"`
	// lastEntry is set for StreamList.
	lastEntry position
}

// Store is the store directory of a NATS server.
type Store struct {
	Dir string
	// Clustered is true for a server of a cluster.
	Clustered bool
}

func (s Store) streamsDir() string {
	return filepath.Join(s.Dir, "jetstream", streamAccount, "streams")
}

func (s Store) streamDir(stream string) string { return filepath.Join(s.streamsDir(), stream) }
func (s Store) blocksDir(stream string) string { return filepath.Join(s.streamDir(stream), "msgs") }
func (s Store) asideDir() string               { return filepath.Join(s.Dir, "damaged") }

func (s Store) blockFile(stream string, index int) string {
	return filepath.Join(s.blocksDir(stream), strconv.Itoa(index)+".blk")
}

func (s Store) streams() ([]string, error) { return subdirectories(s.streamsDir()) }

// subdirectories returns the names of those in dir, without the hidden ones that the server is deleting.
func subdirectories(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// blocks returns the numbers of a stream's block files in ascending order.
func (s Store) blocks(stream string) ([]int, error) { return blocksIn(s.blocksDir(stream)) }

func blocksIn(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var indexes []int
	for _, e := range entries {
		number, isBlock := strings.CutSuffix(e.Name(), ".blk")
		if index, err := strconv.Atoi(number); isBlock && err == nil {
			indexes = append(indexes, index)
		}
	}
	slices.Sort(indexes)
	return indexes, err
}

type streamConfig struct {
	Replicas int               `json:"num_replicas"`
	Metadata map[string]string `json:"metadata"`
	Subjects []string          `json:"subjects"`
}

// readConfig reads the configuration of the stream or Raft log in dir. It is empty if it cannot be read.
func readConfig(dir string) streamConfig {
	var config streamConfig
	text, err := os.ReadFile(filepath.Join(dir, configFile))
	if err != nil || json.Unmarshal(text, &config) != nil {
		return streamConfig{}
	}
	return config
}

// readReport returns the report in dir, or nil if there is none. An unreadable one still means damage.
func readReport(dir, stream string) *Report {
	text, err := os.ReadFile(filepath.Join(dir, reportFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	r := &Report{}
	if err == nil {
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		r = &Report{Stream: stream, State: Damaged, Detail: fmt.Sprintf("%s cannot be read: %v", reportFile, err)}
	}
	r.Path = dir
	return r
}

// streamReport returns the report of a copy that is in place, or nil. The file has no checksum, so a wrong state or
// name in it must neither hide the damage nor attribute it to another stream.
func (s Store) streamReport(stream string) *Report {
	r := readReport(s.streamDir(stream), stream)
	if r == nil {
		return nil
	}
	r.Stream = stream
	if r.State != Salvaged {
		r.State = Damaged
	}
	return r
}

func writeReport(r Report) error {
	// privatefile would create the directory of a stream that the server has just deleted.
	if _, err := os.Stat(r.Path); err != nil {
		return err
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return privatefile.Write(filepath.Join(r.Path, reportFile), text)
}

// Reports returns the recorded damage, of the copies in place and of those that were moved aside. It reads no block.
func (s Store) Reports() ([]Report, error) {
	streams, err := s.streams()
	if err != nil {
		return nil, err
	}
	var reports []Report
	for _, stream := range streams {
		if r := s.streamReport(stream); r != nil {
			reports = append(reports, *r)
		}
	}
	aside, err := s.asideReports()
	return append(reports, aside...), err
}

func (s Store) asideReports() ([]Report, error) {
	names, err := subdirectories(s.asideDir())
	var reports []Report
	for _, name := range names {
		r := readReport(filepath.Join(s.asideDir(), name), name)
		if r == nil {
			continue
		}
		if r.State != Repaired {
			r.State = Rebuilding
		}
		reports = append(reports, *r)
	}
	return reports, err
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
