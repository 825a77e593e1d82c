package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/lambda/invoke"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/keyadmin"
)

// backupTempPattern names the temporary files and directories that are created next to a backup.
const backupTempPattern = ".spinifex-backup-*"

// listAttempts bounds how often a backup file is written because the list of streams has grown.
const listAttempts = 10

// ExcludedStreams returns the streams that a backup omits: the locks, the cluster's nodes with their keys, the status
// of running servers, the nodes' Ceph cluster and shares of concurrency, and the schedule of backups. Restored
// elsewhere, they would describe things that do not exist, or that belong to the original cloud.
func ExcludedStreams() []string {
	buckets := []string{
		kvstore.SyncBucket, messaging.NodesBucket, cluster.Bucket, dnsapi.ServersBucket, cephapi.Bucket, BackupsBucket,
		invoke.Bucket,
	}
	var streams []string
	for _, bucket := range buckets {
		streams = append(streams, kvstore.BucketStream(bucket))
	}
	return streams
}

// BackupResult describes a backup that has been written.
type BackupResult struct {
	statebackup.Header
	Size int64
	// Missing describes the state that the cloud had already lost.
	Missing []string
}

// Backup writes the state of a running cloud to a new file with mode 0600. Secrets stay sealed.
func Backup(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, version, path string, progress statebackup.Progress,
) (BackupResult, error) {
	header := statebackup.Header{Created: time.Now().UTC(), Version: version}
	return writeBackup(ctx, cfg, conn, header, path, progress)
}

// writeBackup completes the header and writes the backup file.
func writeBackup(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn,
	header statebackup.Header, path string, progress statebackup.Progress,
) (BackupResult, error) {
	header, err := completeHeader(ctx, cfg, conn, header)
	if err != nil {
		return BackupResult{}, err
	}
	missing := describeLogGaps(ctx, conn, header.Streams)
	size, err := writeNewFile(path, func(file *os.File) (int64, error) {
		write := func(w io.Writer) (int64, error) {
			return statebackup.Write(ctx, conn.JetStream(), w, header, progress)
		}
		for range listAttempts {
			size, err := writeDespiteStalls(file, cfg.Node.DataDir, write)
			if err != nil {
				return size, err
			}
			added, lost, err := addedLogs(ctx, conn, header.Streams)
			if err != nil {
				return size, err
			}
			if len(added) == 0 {
				missing = append(missing, lost...)
				return size, checkKeyUnchanged(ctx, cfg, conn, header)
			}
			// The file begins with the list of streams, so start again. Other logs may have been deleted meanwhile.
			if header.Streams, err = streamsToCopy(ctx, conn); err != nil {
				return size, err
			}
		}
		return 0, fmt.Errorf("new logs were created during each of %d attempts: run the backup again, "+
			"or use spinifex backups create", listAttempts)
	})
	if err != nil {
		return BackupResult{}, err
	}
	return BackupResult{Header: header, Size: size, Missing: missing}, nil
}

// rewindable is a file that can be written again from its start.
type rewindable interface {
	io.WriteSeeker
	Truncate(size int64) error
}

// writeDespiteStalls calls write with the target. NATS aborts a snapshot that is not read for 5 seconds, so after a
// stall it calls write with a temporary file in spoolDir instead, and copies that at the target's pace.
func writeDespiteStalls(target rewindable, spoolDir string, write func(io.Writer) (int64, error)) (int64, error) {
	const spoolAttempts = 5
	attempt := func(file rewindable) (size int64, stalled bool, err error) {
		if err := rewind(file); err != nil {
			return 0, false, err
		}
		detector := stallDetector{to: file}
		size, err = write(&detector)
		return size, err != nil && detector.stalled, err
	}
	size, stalled, err := attempt(target)
	if !stalled {
		return size, err
	}
	spool, spoolErr := os.CreateTemp(spoolDir, backupTempPattern)
	if spoolErr != nil {
		return 0, fmt.Errorf("the target has stalled, and there is no room for a local copy: %w", spoolErr)
	}
	defer spool.Close()
	if err := os.Remove(spool.Name()); err != nil { // so that a killed command leaves nothing
		return 0, err
	}
	for try := 0; stalled && try < spoolAttempts; try++ {
		size, stalled, err = attempt(spoolFile{File: spool, reserve: spoolReserve})
	}
	if err != nil {
		return 0, fmt.Errorf("the target has stalled, and a temporary copy failed: %w", err)
	}
	if err := rewind(target); err != nil {
		return 0, err
	}
	return io.Copy(target, io.NewSectionReader(spool, 0, size))
}

// spoolReserve returns the bytes that a temporary copy leaves free for the running node on a disk of that size.
func spoolReserve(size int64) int64 { return min(size/10, 2<<30) }

// spoolFile refuses a write that would take its disk's reserve.
type spoolFile struct {
	*os.File
	reserve func(size int64) int64
}

func (f spoolFile) Write(data []byte) (int, error) {
	var disk unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &disk); err != nil {
		return 0, err
	}
	block := int64(disk.Bsize)
	if int64(disk.Bavail)*block-int64(len(data)) < f.reserve(int64(disk.Blocks)*block) {
		return 0, fmt.Errorf("%s has no room for a local copy: free some space", filepath.Dir(f.Name()))
	}
	return f.File.Write(data)
}

func rewind(file rewindable) error {
	_, err := file.Seek(0, io.SeekStart)
	return errors.Join(err, file.Truncate(0))
}

// completeHeader adds the streams, the keys and the generation to a header.
func completeHeader(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, header statebackup.Header,
) (statebackup.Header, error) {
	var err error
	if header.Streams, err = streamsToCopy(ctx, conn); err != nil {
		return header, err
	}
	keys, err := keyadmin.ReadState(ctx, cfg, conn)
	if err != nil {
		return header, err
	}
	header.SealingKey = keys.Current
	header.KeySerial = keys.Serial
	header.Authorities = keys.Authorities
	lockBucket, err := kvstore.Inspect(ctx, conn.JetStream(), kvstore.SyncBucket, clustersize.Size{})
	if err != nil {
		return header, err
	}
	header.Generation = lockBucket.LastSeq
	return header, nil
}

// streamsToCopy lists the streams of a backup. Buckets sort before logs; see addedLogs.
func streamsToCopy(ctx context.Context, conn *messaging.Conn) ([]string, error) {
	streams, err := kvstore.StreamNames(ctx, conn.JetStream())
	if err != nil {
		return nil, err
	}
	streams = slices.DeleteFunc(streams, func(stream string) bool { return slices.Contains(ExcludedStreams(), stream) })
	streams, _ = withoutLostLogs(ctx, conn, streams) // addedLogs reports them
	slices.Sort(streams)
	return streams, nil
}

// addedLogs returns the logs that were created after a listing, and describes the lost table logs.
//
// Logs are copied after the buckets, because a bucket records that something is in a log: the marker of a table log,
// or the cursor of a schedule whose delivery is in a queue. This is also true of a log that is created later.
func addedLogs(ctx context.Context, conn *messaging.Conn, listed []string) (added, missing []string, _ error) {
	streams, err := kvstore.StreamNames(ctx, conn.JetStream())
	if err != nil {
		return nil, nil, err
	}
	streams, missing = withoutLostLogs(ctx, conn, streams)
	return slices.DeleteFunc(streams, func(stream string) bool {
		_, isBucket := kvstore.StreamBucket(stream)
		return isBucket || slices.Contains(listed, stream)
	}), missing, nil
}

// checkKeyUnchanged fails if the copied streams may have secrets under a newer key than the header names.
func checkKeyUnchanged(ctx context.Context, cfg *config.Config, conn *messaging.Conn, header statebackup.Header) error {
	current, err := keyadmin.CurrentKeyID(ctx, cfg, conn)
	if err == nil && current != header.SealingKey {
		err = errors.New("the sealing key was rotated during the backup: run the backup again")
	}
	return err
}

// writeNewFile creates a file atomically. It never replaces an existing file.
func writeNewFile(path string, write func(file *os.File) (int64, error)) (int64, error) {
	if _, err := os.Lstat(path); err == nil {
		return 0, fmt.Errorf("%s: %w: specify a directory to get a file name with a timestamp", path, fs.ErrExist)
	}
	parent := filepath.Dir(path)
	if info, err := os.Stat(parent); err != nil || !info.IsDir() {
		return 0, fmt.Errorf("%s is not a directory: create it first", parent)
	}
	file, err := os.CreateTemp(parent, backupTempPattern) // mode 0600
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name()) // on success, the file remains under path
	size, err := write(file)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return size, err
	}
	if err := os.Link(file.Name(), path); err != nil {
		return size, err
	}
	dir, err := os.Open(parent)
	if err != nil {
		return size, err
	}
	return size, errors.Join(dir.Sync(), dir.Close())
}
