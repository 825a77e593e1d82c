package forksafe

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	// releaseTimeout is how long a child may take to execute its program on a busy host.
	releaseTimeout = 2 * time.Second
	releasePoll    = 10 * time.Millisecond
)

// Bind calls listen, such as net.Listen, for an address that this process may just have closed. It retries briefly
// while the address is in use, and returns the last result.
func Bind[T any](ctx context.Context, listen func(network, addr string) (T, error), network, addr string) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for {
		socket, err := listen(network, addr)
		if !errors.Is(err, syscall.EADDRINUSE) || retry.Sleep(ctx, releasePoll) != nil {
			return socket, err
		}
	}
}

// WriteProgram is os.WriteFile for a file that may be executed as soon as it returns.
func WriteProgram(name string, content []byte, perm fs.FileMode) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(name, content, perm)
}
