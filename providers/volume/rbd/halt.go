package rbd

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// KillAll stops the processes of all attachments in an Options.Dir, even if their disks are in use. It needs no access
// to the pool. Whatever waits for the pool then gets I/O errors, and writes that were not flushed are lost.
func KillAll(ctx context.Context, dir string) error {
	configs, err := filepath.Glob(filepath.Join(dir, "*", configName))
	for _, config := range configs {
		err = errors.Join(err, storagedaemon.Daemon{Dir: filepath.Dir(config)}.Kill(ctx))
	}
	return err
}

// AnyAttached reports whether an Options.Dir has an attachment.
func AnyAttached(dir string) bool {
	configs, _ := filepath.Glob(filepath.Join(dir, "*", configName))
	return len(configs) > 0
}
