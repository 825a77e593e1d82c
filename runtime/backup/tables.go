package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/logowner"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/engine"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/replica"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/runtime/objects"
	"github.com/mulgadc/spinifex/runtime/tables"
)

// ReadTables calls read with the rows of each log of a table store, or only of the log that has a partition. It builds
// a temporary view for each, which needs as much disk space as a node's.
func (c *Contents) ReadTables(ctx context.Context, store, partition string, read func(tablestore.Reader) error) error {
	var blobs objectstore.Store
	for _, stream := range c.Streams() {
		number, isLog := strings.CutPrefix(stream, engine.StreamPrefix(store))
		if !isLog || partition != "" && number != strconv.Itoa(engine.LogOf(partition)) {
			continue
		}
		if blobs == nil {
			stored, err := c.Select(ctx, func(key string) bool { return strings.HasPrefix(key, replica.BlobPrefix) })
			if err != nil {
				return adviseOnDamage(err)
			}
			if blobs, err = objects.ReadBackedUp(ctx, stored, c, c.sealer); err != nil {
				return err
			}
		}
		if err := c.readLog(ctx, stream, blobs, read); err != nil {
			return adviseOnDamage(err)
		}
	}
	return nil
}

func (c *Contents) readLog(
	ctx context.Context, stream string, blobs objectstore.Store, read func(tablestore.Reader) error,
) error {
	log := &spooledLog{records: c.newState()}
	defer log.records.close()
	err := c.ReadStream(ctx, stream, func(_ json.RawMessage, content io.Reader) error {
		return statebackup.ReadRecords(content, log.add)
	})
	if err != nil {
		return err
	}
	dir, remove, err := newScratch(c.spoolDir)
	if err != nil {
		return err
	}
	defer remove()
	source := replica.Copy{Dir: dir, Log: log, Blobs: reservingBlobs{Blobs: blobs, dir: dir}, Sealer: c.sealer}
	return replica.ReadCopy(ctx, source, read)
}

// reservingBlobs stops the loading of a temporary view before it takes the space that a running node needs.
type reservingBlobs struct {
	replica.Blobs
	dir string
}

// Get implements replica.Blobs.
func (b reservingBlobs) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(b.dir, &disk); err != nil {
		return nil, err
	}
	block := int64(disk.Bsize)
	if int64(disk.Bavail)*block < spoolReserve(int64(disk.Blocks)*block) {
		return nil, fmt.Errorf("%s has no room for a temporary copy of the tables: free some space", b.dir)
	}
	return b.Blobs.Get(ctx, key, offset, length)
}

// spooledLog implements replica.LogReader.
type spooledLog struct {
	records *spooledState
	numbers []uint64
}

func (l *spooledLog) add(number uint64, record []byte) error {
	l.numbers = append(l.numbers, number)
	return l.records.apply(kvstore.Entry{Key: strconv.FormatUint(number, 10), Value: record})
}

func (l *spooledLog) at(i int) (uint64, []byte, error) {
	if i < 0 || i >= len(l.numbers) {
		return 0, nil, nil
	}
	record, err := l.records.Get(strconv.FormatUint(l.numbers[i], 10))
	return l.numbers[i], bytes.Clone(record), err
}

// Next implements replica.LogReader.
func (l *spooledLog) Next(_ context.Context, after uint64) (uint64, []byte, error) {
	i, _ := slices.BinarySearch(l.numbers, after+1)
	return l.at(i)
}

// Last implements replica.LogReader.
func (l *spooledLog) Last(context.Context) (uint64, []byte, error) { return l.at(len(l.numbers) - 1) }

// HasTables reports whether the streams of a backup include a log of a table store.
func HasTables(streams []string) bool {
	return slices.ContainsFunc(tables.Names(), func(store string) bool {
		isLog := func(stream string) bool { return strings.HasPrefix(stream, engine.StreamPrefix(store)) }
		return slices.ContainsFunc(streams, isLog)
	})
}

// withoutLostLogs removes the streams of lost table logs, which may have no leader to take a snapshot, and describes
// what a backup therefore lacks.
func withoutLostLogs(ctx context.Context, conn *messaging.Conn, streams []string) (kept, missing []string) {
	if !slices.Contains(streams, kvstore.BucketStream(objects.Bucket)) {
		return streams, nil // reading a marker would create the bucket
	}
	for _, store := range tables.Names() {
		client := tables.NewClient(store, rpc.Endpoint{Conn: conn}, clustersize.Size{}, nil)
		for index := range logowner.Count {
			// After another error, the stream's snapshot decides whether the backup fails.
			if errors.Is(client.CheckLoss(ctx, index), engine.ErrLost) {
				lost := engine.StreamPrefix(store) + strconv.Itoa(index)
				streams = slices.DeleteFunc(streams, func(stream string) bool { return stream == lost })
				missing = append(missing, "the tables of log "+engine.LogName(store, index)+": its stream is lost")
			}
		}
	}
	return streams, missing
}
