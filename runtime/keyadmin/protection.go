package keyadmin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// loadOwnKeyFile loads the key file for a command that rewrites it.
func loadOwnKeyFile(cfg *config.Config) (*seal.Sealer, error) {
	path := cfg.Node.SealingKey
	if info, err := os.Stat(path); err == nil {
		// The new file would belong to this user, and the node could no longer read it.
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) != os.Geteuid() {
			return nil, fmt.Errorf("node.sealing_key = %q: the file belongs to user %d: run the command as that user",
				path, stat.Uid)
		}
	}
	sealer, err := cfg.KeyFile().Load()
	if err != nil {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", path, err)
	}
	return sealer, nil
}

// SetPassphrase encrypts this host's key file, and the other keys in the data directory that lead to the sealing key.
// A nil passphrase decrypts them. The node may be running. An interrupted call can be repeated.
func SetPassphrase(cfg *config.Config, passphrase []byte) error {
	if _, err := loadOwnKeyFile(cfg); err != nil {
		return err
	}
	if err := cfg.KeyFile().Protect(passphrase); err != nil {
		return err
	}
	return FinishProtection(cfg)
}

// FinishProtection does what remains if SetPassphrase was interrupted after it had rewritten the key file.
func FinishProtection(cfg *config.Config) error {
	if _, err := loadOwnKeyFile(cfg); err != nil {
		return err
	}
	if err := cluster.LocalOf(cfg).MatchProtection(); err != nil {
		return err
	}
	// A process that was killed while it wrote a key has left an unencrypted temporary file.
	var errs []error
	for _, dir := range []string{filepath.Dir(cfg.Node.SealingKey), cluster.LocalOf(cfg).KeyDir()} {
		leftovers, _ := filepath.Glob(filepath.Join(dir, ".new-*")) // the pattern is valid
		for _, path := range leftovers {
			errs = append(errs, os.RemoveAll(path))
		}
	}
	return errors.Join(errs...)
}
