package container

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"strings"
	"time"
)

// ReadLog yields the lines of a container's log, "log" and before it "log.1" of a directory, as the shim writes them. At the
// end it asks more, which waits a little: while that is true it goes on with what has come meanwhile, and once more when
// it is false. nil reads what there is.
func ReadLog(dir string, since time.Time, more func() bool) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		r := &logReader{path: path.Join(dir, "log"), parser: lineParser{dir: dir}, since: since, yield: yield}
		defer r.close()
		if !r.before() {
			return
		}
		for last := more == nil; ; last = !more() {
			if !r.read() || last {
				return
			}
		}
	}
}

// logReader reads a log that others write to and rename.
type logReader struct {
	path   string
	parser lineParser
	since  time.Time
	yield  func(Line, error) bool
	file   *os.File // nil while there is none
}

func (r *logReader) close() {
	if r.file != nil {
		_ = r.file.Close()
		r.file = nil
	}
}

// before yields the log that was begun anew, and leaves the reader at the start of the next one. It is false when nobody
// wants more.
func (r *logReader) before() bool {
	next, _ := os.Open(r.path) // first, as it may lose its name meanwhile; without it read looks again
	old, err := os.Open(r.path + ".1")
	if err != nil || next != nil && !renamed(next, r.path+".1") {
		_ = old.Close() // it is the next one, which has just lost its name
		r.file = next
		return true
	}
	r.file = old
	more := r.lines()
	r.close()
	r.file = next
	return more
}

// read yields what has come, also in a log that was begun anew. It is false when nobody wants more.
func (r *logReader) read() bool {
	for {
		if r.file == nil {
			f, err := os.Open(r.path)
			if errors.Is(err, fs.ErrNotExist) {
				return true
			}
			if err != nil {
				return r.yield(Line{}, err) && false
			}
			r.file = f
		}
		moved := renamed(r.file, r.path) // asked first: what was written before is read below
		if !r.lines() {
			return false
		}
		if !moved {
			return true
		}
		r.close()
	}
}

// renamed reports whether a file is no longer the one of that name.
func renamed(f *os.File, name string) bool {
	mine, err := f.Stat()
	now, nerr := os.Stat(name)
	return err == nil && nerr == nil && !os.SameFile(mine, now)
}

// lines yields the whole lines from where the file stands, and leaves it behind the last one. It is false when nobody
// wants more.
func (r *logReader) lines() bool {
	at, err := r.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return r.yield(Line{}, err) && false
	}
	in := bufio.NewReaderSize(r.file, 64<<10)
	for {
		text, err := in.ReadString('\n')
		if err != nil {
			if _, serr := r.file.Seek(at, io.SeekStart); serr != nil {
				return r.yield(Line{}, serr) && false
			}
			return errors.Is(err, io.EOF) || r.yield(Line{}, err)
		}
		at += int64(len(text))
		line, err := r.parser.parse(strings.TrimSuffix(text, "\n"))
		if err == nil && line.Time.Before(r.since) {
			continue
		}
		if !r.yield(line, err) {
			return false
		}
	}
}

// errLogKey marks the errors that concern a whole log, not one line.
var errLogKey = errors.New("cannot decrypt a container's log")

// lineParser parses the lines of the log in a directory. It loads the key when it meets the first encrypted line.
type lineParser struct {
	dir    string
	cipher *LogCipher
}

func (p *lineParser) decrypt(text string) (string, error) {
	if p.cipher == nil {
		cipher, err := LoadLogCipher(p.dir)
		if cipher == nil {
			return "", errors.Join(errLogKey, err)
		}
		p.cipher = cipher
	}
	plain, err := p.cipher.Decrypt(text)
	if err != nil {
		return "", fmt.Errorf("cannot decrypt a container log line: %w", err)
	}
	return string(plain), nil
}

// parse reads "<time> <stream> <F or P> <text>". EncryptedTag may follow F or P.
func (p *lineParser) parse(text string) (Line, error) {
	parts := strings.SplitN(text, " ", 4)
	if len(parts) != 4 {
		return Line{}, fmt.Errorf("cannot parse a container log line: %.80q", text)
	}
	at, err := time.Parse(time.RFC3339Nano, parts[0])
	if err != nil {
		return Line{}, fmt.Errorf("cannot parse a container log line: %w", err)
	}
	tag, encrypted := strings.CutSuffix(parts[2], EncryptedTag)
	line := Line{Time: at, Stderr: parts[1] == "stderr", Partial: tag == "P", Text: parts[3]}
	if encrypted {
		line.Text, err = p.decrypt(line.Text)
	}
	return line, err
}
