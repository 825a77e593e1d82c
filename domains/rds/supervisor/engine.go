package supervisor

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

const (
	dataDir = Volume + "/db"
	// runDir is in memory, so that secrets reach no disk and a full volume blocks no configuration.
	runDir = "/run/rds"
	// replayDir has the archived log during a restore.
	replayDir = "/var/lib/rds-replay"
)

// engine is what differs between PostgreSQL and MariaDB. observe, measure, backup, dump and readLog may be called at
// any time; the others one at a time.
type engine interface {
	// create makes an empty database in dataDir, and runs dump in it unless that is nil.
	create(ctx context.Context, c *Config, dump io.Reader) error
	// unpack fills dataDir from what backup wrote. Either replay or follow comes next.
	unpack(ctx context.Context, backup io.Reader) error
	// replay applies the log in replayDir up to a time, or all of it for the zero time.
	replay(ctx context.Context, c *Config, until time.Time) error
	// follow marks dataDir as a replica's, and following reports that mark.
	follow() error
	following() bool
	// rewind undoes what a former primary has that its upstream lacks.
	rewind(ctx context.Context, c *Config) error

	// start does not wait for the server to answer.
	start(ctx context.Context, c *Config) (*server, error)
	// reload applies a Config to the running server. It is cheap when nothing has changed.
	reload(ctx context.Context, c *Config) error
	promote(ctx context.Context, c *Config) error
	// tend keeps users, replication and log retention as configured, and reports Status.InSync.
	tend(ctx context.Context, c *Config) (inSync bool, err error)
	observe(ctx context.Context, c *Config) (observation, error)
	measure(ctx context.Context, c *Config) (Measurement, error)

	backup(ctx context.Context, w io.Writer) error
	dump(ctx context.Context, w io.Writer) error
	// readLog returns what follows a cursor. The empty cursor stands for the end of the log.
	readLog(ctx context.Context, c *Config, cursor string) (Piece, []byte, error)
}

// errParameters is a reload that failed because of Config.Parameters.
var errParameters = errors.New("invalid parameters")

type observation struct {
	version string
	// streaming is about this server, syncStreaming about its standby.
	streaming, syncStreaming bool
	// ahead means that a replica has replayed more than its upstream has of the same history.
	ahead bool
	// position changes while a replica makes progress.
	position     string
	needsRestart bool
}

// keepsUp reports whether a replica follows its upstream, given its previous position. One that is ahead after a
// failover also streams for a moment on each attempt, but never advances.
func (o observation) keepsUp(previous string) bool {
	return o.streaming && !o.ahead || o.position != previous
}

func newEngine(name string, log io.Writer) (engine, *account, error) {
	switch name {
	case Postgres:
		return newPostgres(log)
	case MariaDB:
		return newMariaDB(log)
	}
	return nil, nil, fmt.Errorf("unknown engine %q", name)
}

// adminPassword is that of Admin. The engine knows it, so it must not give the Secret away.
func (c *Config) adminPassword() string {
	mac := hmac.New(sha256.New, c.Secret)
	mac.Write([]byte(Admin))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

func (c *Config) with(parameters map[string]string) *Config {
	changed := *c
	changed.Parameters = parameters
	return &changed
}

// ManagedParameters names the parameters that do not have the engine's own default.
func ManagedParameters(engine string) []string {
	if engine == MariaDB {
		return slices.Collect(maps.Keys(mariaSettings(&Config{})))
	}
	return slices.Collect(maps.Keys(new(postgres).settings(&Config{})))
}
