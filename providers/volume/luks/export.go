package luks

import (
	"context"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// export is the mapping of the engine StorageDaemon.
type export struct{ daemon storagedaemon.Daemon }

func newExport(dir string) export { return export{storagedaemon.Daemon{Dir: dir}} }

// decrypt adds the block node "disk", the plaintext of the node "file", to a daemon's configuration.
//
// QEMU 7.2's FUSE export has two faults that this stack of drivers avoids. It reuses a write's buffer for the next
// request, which is harmless only because "luks" copies whole sectors before it waits: never put a driver that can wait
// above it. And it reports a punched hole as zeroed although "luks" ignores it, so "blkdebug" fails those requests with
// ENOSYS, after which the kernel writes the zeros itself.
func decrypt(c *storagedaemon.Config, passphrase []byte) {
	rejectHoles := fmt.Sprintf("inject-error.0.event=none,inject-error.0.iotype=discard,inject-error.0.errno=%d",
		int(unix.ENOSYS))
	c.Arguments = append(c.Arguments,
		"--object", fmt.Sprintf("secret,id=key,file=/dev/fd/%d", 3+len(c.Secrets)),
		"--blockdev", "driver=luks,node-name=luks,file=file,key-secret=key",
		"--blockdev", "driver=blkdebug,node-name=disk,image=luks,discard=unmap,"+rejectHoles,
	)
	c.Secrets = append(c.Secrets, passphrase)
}

func supportsDirectIO(file string) bool {
	f, err := os.OpenFile(file, os.O_RDONLY|unix.O_DIRECT, 0)
	return err == nil && f.Close() == nil
}

func (e export) open(ctx context.Context, file string, passphrase []byte) error {
	node := "driver=file,node-name=file,filename=" + fileLink
	if supportsDirectIO(file) {
		node += ",cache.direct=on"
	}
	config := storagedaemon.Config{Arguments: []string{"--blockdev", node}}
	decrypt(&config, passphrase)
	return e.daemon.Start(ctx, config)
}

func (e export) isOpen() bool { return e.daemon.IsOpen() }

func (e export) grow(ctx context.Context, size int64) error { return e.daemon.Grow(ctx, size) }

func (e export) close(ctx context.Context) error { return e.daemon.Close(ctx) }
