package tables

import (
	"context"
	"path/filepath"
	"syscall"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/logowner"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/engine"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/replica"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/objects"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

const (
	// Dir is the part of a data directory that has the views.
	Dir = "tables"
	// DynamoDB names the store of DynamoDB's tables.
	DynamoDB = "dynamodb"
	// DynamoDBLeases is the prefix of that store's lease group.
	DynamoDBLeases = DynamoDB + ".log."
	// States names the store of Step Functions' executions.
	States = "states"
	// StatesLeases is the prefix of that store's lease group.
	StatesLeases = States + ".log."
)

// Names lists the stores.
func Names() []string { return []string{DynamoDB, States} }

// Stores has a daemon's engine for each store.
type Stores struct {
	node    string
	engines map[string]*engine.Engine
}

// New creates the engines. It does no I/O.
func New(host domainapi.Host, size clustersize.Size) *Stores {
	s := &Stores{node: host.RPC.Node, engines: map[string]*engine.Engine{}}
	cache := replica.NewCache()
	for _, name := range Names() {
		s.engines[name] = engine.New(engine.Config{
			Name:       name,
			RPC:        host.RPC,
			Size:       size,
			Sealer:     host.Sealer,
			Markers:    host.Bucket(objects.Bucket),
			CountEmpty: survey.CountEmptyCopies,
			Dir:        filepath.Join(host.Config.Node.DataDir, Dir),
			Blobs:      host.Blobs,
			IsBlobLoss: objectstore.IsLoss,
			Cache:      cache,
			Logger:     host.Log,
			Now:        host.Clock.Now,
			DiskFull:   func() bool { return diskFull(host.Config.Node.DataDir) },
		})
	}
	return s
}

// NewClient returns a store for a process that keeps no views. Only calls need the sealer. It does no I/O.
func NewClient(name string, endpoint rpc.Endpoint, size clustersize.Size, sealer *seal.Sealer) *engine.Engine {
	markers := kvstore.Open(endpoint.Conn.JetStream(), objects.Bucket, kvstore.WithSize(size))
	return engine.New(engine.Config{
		Name: name, RPC: endpoint, Size: size, Sealer: sealer, Markers: markers, CountEmpty: survey.CountEmptyCopies,
	})
}

// diskFull measures the disk itself, because a node with an external NATS server does not monitor it.
func diskFull(dir string) bool {
	var stat syscall.Statfs_t
	if syscall.Statfs(dir, &stat) != nil {
		return false
	}
	block := int64(stat.Bsize)
	return int64(stat.Bavail)*block < node.BlobReserve(int64(stat.Blocks)*block)
}

// Store returns the store with one of the Names.
func (s *Stores) Store(name string) tablestore.Store { return s.engines[name] }

// Serve returns what the daemon runs for one store. A drained node keeps its views current.
func (s *Stores) Serve(name string, leases *kvsync.LeaseGroup, handler tablestore.Handler) domainapi.Domain {
	e := s.engines[name]
	campaign := func(ctx context.Context) error { return e.Campaign(ctx, leases, handler) }
	check := func(ctx context.Context) ([]domainapi.Problem, error) { return s.checkLogs(ctx, name) }
	return domainapi.Domain{
		Health: []domainapi.HealthCheck{{Name: name + ".logs", Find: check, Local: true}},
		Loops: []domainapi.Loop{
			{Name: name + ".notices", Run: e.ServeNotices},
			{Name: name + ".views", Run: e.Follow},
			{Name: name + ".logs", Leases: leases, Run: campaign},
		},
	}
}

// Domain returns what all stores share. Each log owns its blobs, so that an unreadable one stops only its own sweep.
func (s *Stores) Domain() domainapi.Domain {
	var domain domainapi.Domain
	for _, name := range Names() {
		for index := range logowner.Count {
			domain.BlobOwners = append(domain.BlobOwners, objectstore.Owner{
				Prefix: replica.BlobPrefixOf(engine.LogName(name, index)),
				Named: func(ctx context.Context, keep func(key string)) error {
					return s.engines[name].ListBlobs(ctx, index, keep)
				},
			})
		}
	}
	return domain
}
