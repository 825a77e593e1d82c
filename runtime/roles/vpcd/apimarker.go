package vpcd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// apiMarker is a file in the data directory that exists while this host's guests have API access. It is for the agent,
// which may be another process and may not read the network's records. A plug returns only after the file is current.
const apiMarker = "guest-api"

// MarkGuestAPI records whether this host's guests have API access.
func MarkGuestAPI(dataDir string, enabled bool) error {
	marked, err := HasGuestAPI(dataDir)
	if err != nil || marked == enabled {
		return err
	}
	if enabled {
		return os.WriteFile(filepath.Join(dataDir, apiMarker), nil, 0o600)
	}
	return os.Remove(filepath.Join(dataDir, apiMarker))
}

// HasGuestAPI returns what MarkGuestAPI has recorded.
func HasGuestAPI(dataDir string) (bool, error) {
	_, err := os.Stat(filepath.Join(dataDir, apiMarker))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
