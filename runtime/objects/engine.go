package objects

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/framed"
	"github.com/mulgadc/spinifex/providers/objectstore/replicated"
	"github.com/mulgadc/spinifex/providers/objectstore/s3"
	"github.com/mulgadc/spinifex/providers/objectstore/seaweed"
)

const (
	// streamMemory is about what the buffers of any upload take: framing, hashing and the copy to a disk or node.
	streamMemory = 512 << 10
	// defaultUploadMiB is the default of objects.upload_memory_mib.
	defaultUploadMiB = 512
	// memoryWait is how long an upload waits for memory before its client is told to try again.
	memoryWait = 30 * time.Second
)

// engine is an engine of the layout as owners see it: by key, with the content decrypted and verified.
type engine struct {
	framed.Mixed
	spec engineSpec
	// raw has the stored names and bytes.
	raw rawEngine
}

type rawEngine interface {
	objectstore.Engine
	Usage(context.Context) (objectstore.Usage, error)
}

func (s *Store) newEngine(spec engineSpec, raw rawEngine, keyring framed.Keyring) engine {
	return engine{spec: spec, raw: raw, Mixed: framed.Mixed{
		Framed:     framed.Store{Engine: raw, Keys: keyring, Damaged: s.reportDamage},
		Form:       s.form,
		CheckPlain: s.rejectKnownCorrupt,
	}}
}

// responding returns the engine without the nodes that do not answer, and their names. Only the files engine has such
// a part: the others are returned whole.
func (s *Store) responding(ctx context.Context, e engine) (engine, []string, error) {
	nodes, ok := e.raw.(replicated.Store)
	if !ok {
		return e, nil, nil
	}
	up, down := nodes.Responding(ctx)
	if len(up) == 0 {
		return e, down, fmt.Errorf("%w: no node is responding", objectstore.ErrUnavailable)
	}
	return s.newEngine(e.spec, up, e.Framed.Keys), down, nil
}

// reserveMemory waits until the buffers of an upload fit the budget that all uploads of this process share.
func (s *Store) reserveMemory(ctx context.Context, e engine, key string, size int64) (release func(), err error) {
	if s.uploadMemory == nil && s.uploadShares == nil {
		return func() {}, nil
	}
	need := int64(streamMemory)
	switch e.spec.Kind {
	case S3:
		need += s3.PutMemory(size)
	case SeaweedFS:
		need += seaweed.PutMemory(size)
	}
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	if s.uploadShares != nil {
		service, _, _ := strings.Cut(key, "/")
		release, err = s.uploadShares.Reserve(ctx, service+" "+memorylimit.Owner(ctx), need)
	} else {
		err = s.uploadMemory.Acquire(ctx, need)
		release = func() { s.uploadMemory.Release(need) }
	}
	if err != nil {
		return nil, fmt.Errorf("%w: other uploads use all of objects.upload_memory_mib: %w",
			objectstore.ErrUnavailable, err)
	}
	return release, nil
}
