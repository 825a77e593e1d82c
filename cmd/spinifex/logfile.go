package main

import (
	"errors"
	"os"
)

// logFile appends to a file, which it renames to path+".1" when it reaches the limit. It opens the file for each line,
// because the node creates the directory later, and so that deleting the log frees its space. slog's handlers serialize
// the calls.
type logFile struct {
	path  string
	limit int64
}

func (l *logFile) Write(line []byte) (int, error) {
	if info, err := os.Stat(l.path); err == nil && info.Size() >= l.limit {
		if err := os.Rename(l.path, l.path+".1"); err != nil {
			return 0, err
		}
	}
	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := file.Write(line)
	return n, errors.Join(err, file.Close())
}
