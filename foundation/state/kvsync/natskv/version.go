package natskv

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

// MinServerVersion is the oldest supported NATS server. Earlier versions mishandle batches with a condition on another
// key.
const MinServerVersion = "2.14.4"

// ErrServerTooOld means that the NATS server is older than [MinServerVersion].
var ErrServerTooOld = errors.New("NATS server too old")

// CheckServer returns an error that matches [ErrServerTooOld] if the connected server is not supported.
func CheckServer(conn *nats.Conn) error {
	version := conn.ConnectedServerVersion()
	if version == "" {
		return nil // disconnected, which the next request reports
	}
	if !atLeast(version, MinServerVersion) {
		return fmt.Errorf("%w: nats-server %s (%s), %s or newer is needed",
			ErrServerTooOld, version, conn.ConnectedServerName(), MinServerVersion)
	}
	return nil
}

// atLeast compares versions of the form major.minor.patch. It ignores a leading v and a pre-release suffix, and counts
// a part that is not a number as 0.
func atLeast(version, least string) bool {
	a, b := versionParts(version), versionParts(least)
	for i := range a {
		if a[i] != b[i] {
			return a[i] > b[i]
		}
	}
	return true
}

func versionParts(v string) (parts [3]int) {
	v, _, _ = strings.Cut(strings.TrimPrefix(v, "v"), "-")
	for i, p := range strings.SplitN(v, ".", 3) {
		parts[i], _ = strconv.Atoi(p)
	}
	return parts
}
