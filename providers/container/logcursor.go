package container

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
)

// LogCursor is a position in a container's log that stays valid when the log is rotated. Zero is the start.
type LogCursor struct {
	// File is the time of a file's first line. Inodes would not do: they are reused.
	File   string `json:"file"`
	Offset int64  `json:"offset"`
}

// Next returns the lines after the cursor, about limit bytes of them, and moves it on. gap means that the cursor's
// file was rotated away, so lines may be missing before these.
func (c *LogCursor) Next(dir string, limit int64) (lines []Line, gap bool, err error) {
	// The newer file is opened first. After a rotation in between both are the same, and none is skipped.
	newer, newerID, newerErr := openLog(path.Join(dir, "log"))
	older, olderID, olderErr := openLog(path.Join(dir, "log.1"))
	defer func() { _, _ = newer.Close(), older.Close() }()
	if err := errors.Join(newerErr, olderErr); err != nil {
		return nil, false, err
	}
	parser := &lineParser{dir: dir}
	if olderID != "" && (c.File != newerID || newerID == "") {
		if c.File != olderID {
			gap, *c = c.File != "", LogCursor{File: olderID}
		}
		if lines, err = c.read(older, parser, limit); len(lines) > 0 || err != nil {
			return lines, gap, err
		}
	}
	if newerID == "" {
		return nil, gap, nil
	}
	if c.File != newerID {
		*c = LogCursor{File: newerID}
	}
	lines, err = c.read(newer, parser, limit)
	return lines, gap, err
}

// openLog returns the id "" for a file that is missing or empty.
func openLog(name string) (f *os.File, id string, err error) {
	if f, err = os.Open(name); errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	} else if err != nil {
		return nil, "", err
	}
	var head [40]byte
	n, err := f.ReadAt(head[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return f, "", err
	}
	if id, _, whole := strings.Cut(string(head[:n]), " "); whole {
		return f, id, nil
	}
	return f, "", nil
}

func (c *LogCursor) read(f *os.File, parser *lineParser, limit int64) (lines []Line, err error) {
	if _, err := f.Seek(c.Offset, io.SeekStart); err != nil {
		return nil, err
	}
	for in, end := bufio.NewReader(f), c.Offset+limit; c.Offset < end || len(lines) == 0; {
		text, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return lines, err
		}
		c.Offset += int64(len(text))
		line, err := parser.parse(text[:len(text)-1])
		if errors.Is(err, errLogKey) {
			return nil, err
		}
		if err == nil { // else torn by a power cut
			lines = append(lines, line)
		}
	}
	return lines, nil
}
