package files

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A segment is a sequence of records. Each has a CRC-32C (4 bytes), the lengths of the name and of the data (4 each),
// the name and the data. The CRC covers the rest of the record and the segment's file name, because after a power cut
// some file systems show the blocks of a deleted segment at the end of a new one.
const recordHeader = 12

// record is a blob in the journal.
type record struct {
	name string
	data []byte
}

func recordCRC(segmentPath string, rest []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum([]byte(filepath.Base(segmentPath)), table), table, rest)
}

// appendTo appends the stored form of a record for a segment.
func (r record) appendTo(buffer []byte, segmentPath string) []byte {
	start := len(buffer)
	buffer = binary.BigEndian.AppendUint32(buffer, 0)
	buffer = binary.BigEndian.AppendUint32(buffer, uint32(len(r.name)))
	buffer = binary.BigEndian.AppendUint32(buffer, uint32(len(r.data)))
	buffer = append(buffer, r.name...)
	buffer = append(buffer, r.data...)
	binary.BigEndian.PutUint32(buffer[start:], recordCRC(segmentPath, buffer[start+crc32.Size:]))
	return buffer
}

// decodeRecords yields the intact records of a segment. It searches on after a bad one, which is usually the torn last
// append, but can also be damage in front of acknowledged blobs.
func decodeRecords(segmentPath string, content []byte) iter.Seq[record] {
	return func(yield func(record) bool) {
		for rest := content; len(rest) >= recordHeader; {
			r, size := decodeRecord(segmentPath, rest)
			if size > 0 && !yield(r) {
				return
			}
			rest = rest[max(size, 1):]
		}
	}
}

// decodeRecord returns the record at the start of content and its size, which is 0 if there is no intact record.
func decodeRecord(segmentPath string, content []byte) (record, int64) {
	nameSize := int64(binary.BigEndian.Uint32(content[4:]))
	dataSize := int64(binary.BigEndian.Uint32(content[8:]))
	// The bounds spare most offsets of a search the checksum.
	if nameSize == 0 || nameSize > unix.PathMax || dataSize > maxJournaled {
		return record{}, 0
	}
	nameEnd := recordHeader + nameSize
	end := nameEnd + dataSize
	checksum := binary.BigEndian.Uint32(content)
	if end > int64(len(content)) || checksum != recordCRC(segmentPath, content[crc32.Size:end]) {
		return record{}, 0
	}
	return record{name: string(content[recordHeader:nameEnd]), data: content[nameEnd:end]}, end
}

// segment is a file of the journal.
type segment struct {
	path string
	file *os.File
	size int
	// full is set once nothing more may be appended.
	full bool
	// unsynced has the paths of the blob files that only this segment makes durable.
	unsynced []string
	// writing counts the files among them that are not written yet.
	writing sync.WaitGroup
}

// createSegment creates an empty segment that survives a power cut. Names sort by time, and are unique across nodes
// because operators merge the directories of several nodes for a restore.
func (s *Store) createSegment() (*segment, error) {
	dir := filepath.Join(s.dir, journalDir)
	path := filepath.Join(dir, fmt.Sprintf("%016x-%s", time.Now().UnixNano(), rand.Text()))
	var file *os.File
	err := s.inDir(dir, func() (err error) {
		file, err = open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(file.Sync(), Sync(dir)); err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(path))
	}
	return &segment{path: path, file: file}, nil
}

// append writes encoded records and syncs them.
func (g *segment) append(records []byte) error {
	_, err := g.file.Write(records)
	if err == nil {
		err = g.file.Sync()
	}
	g.size += len(records)
	g.full = err != nil || g.size >= maxSegmentSize // after a failed sync, later ones prove nothing
	return err
}

// writing returns a function that writes data, for Store.replace.
func writing(data []byte) func(*os.File) error {
	return func(file *os.File) error {
		_, err := file.Write(data)
		return err
	}
}

// replay writes and syncs the files of a segment's blobs, and removes the segment. It also rewrites files that look
// intact: their content may be in the page cache only.
func (s *Store) replay(segmentPath string) error {
	content, err := os.ReadFile(segmentPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var paths []string
	for r := range decodeRecords(segmentPath, content) {
		path, err := s.path(r.name)
		if err == nil {
			err = s.replace(path, writing(r.data))
		}
		if err != nil {
			return fmt.Errorf("restore %s: %w", r.name, err)
		}
		paths = append(paths, path)
	}
	return checkpoint(segmentPath, paths)
}

// checkpoint syncs the files of a segment's blobs with their directories, and then removes the segment.
func checkpoint(segmentPath string, paths []string) error {
	dirs := map[string]bool{}
	for _, path := range paths {
		dirs[filepath.Dir(path)] = true
		startWriteback(path)
	}
	for dir := range dirs {
		paths = append(paths, dir)
	}
	for _, path := range paths {
		if err := Sync(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // the blob may have been deleted
			return err
		}
	}
	if err := os.Remove(segmentPath); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// startWriteback lets the disk work on many files at once, so that the first sync commits the metadata of all.
func startWriteback(path string) {
	if file, err := open(path, unix.O_RDONLY); err == nil { // a hint: Sync reports what fails
		_ = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
		_ = file.Close()
	}
}
