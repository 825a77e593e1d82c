package keyadmin

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// checkKeyFileDurable rejects a key file that a reboot removes while the store survives. Such a file is filled from an
// earlier copy at each boot, so a new key would be lost together with everything that it seals.
func checkKeyFileDurable(keyFile, dataDir string) error {
	if inMemory(keyFile) && !inMemory(dataDir) {
		return fmt.Errorf("node.sealing_key = %q: the file is in memory, so a reboot would lose a new key: "+
			"move it to a disk first, and encrypt it with spinifex keys protect", keyFile)
	}
	return nil
}

func inMemory(path string) bool {
	var stat unix.Statfs_t
	if unix.Statfs(path, &stat) != nil {
		return false
	}
	return stat.Type == unix.TMPFS_MAGIC || stat.Type == unix.RAMFS_MAGIC
}
