package lambdaapi

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/ecr/ecrapi"
)

// Cloud is what a node's sandboxes need from the daemons.
type Cloud interface {
	// Launch returns what a new sandbox starts with. Its errors are ErrStale, an *aws.Error for the invocation's caller,
	// or a temporary failure. Sandboxes of one revision may share a Launch for a minute.
	Launch(ctx context.Context, ref VersionRef) (*Launch, error)
	// PutLogs stores at most MaxLogBytes as the execution role, and creates the group and the stream. It drops lines that
	// the role may not write, as AWS does. After an error, the caller may send the same Logs again.
	PutLogs(ctx context.Context, logs Logs) error
}

// MaxLogBytes limits the text of Logs, counting LogLineOverhead for each line.
const (
	MaxLogBytes     = 512 << 10
	LogLineOverhead = 32
)

// Launch contains secrets, and must be neither logged nor written to a disk.
type Launch struct {
	Version Version `json:"version"`
	// Environment has the function's own variables, its role's credentials and the region.
	Environment map[string]string `json:"environment"`
	// Expires is when the credentials expire. A sandbox must not get an invocation that could last beyond it.
	Expires time.Time `json:"expires"`
	// LogTicket goes into Logs.
	LogTicket string `json:"log_ticket"`
	// Image is set for a container image. The node reads it from the object store.
	Image *ecrapi.Image `json:"image,omitzero"`
	// Network is how the node attaches the sandbox.
	Network Network `json:"network,omitzero"`
}

// Logs are lines of one sandbox.
type Logs struct {
	Ticket string    `json:"ticket"`
	Stream string    `json:"stream"`
	Lines  []LogLine `json:"lines"`
}

// LogLine is one log event.
type LogLine struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}
