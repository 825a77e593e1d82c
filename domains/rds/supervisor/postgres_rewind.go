package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// rewindSettings are in the data directory, where only the crash recovery that pg_rewind runs reads them. It must not
// delete the WAL that the rewind needs.
const rewindSettings = "wal_keep_size = 1TB\nmax_replication_slots = 40\nmax_prepared_transactions = 1000\n" +
	"recovery_init_sync_method = syncfs\n"

func (p *postgres) rewind(ctx context.Context, c *Config) error {
	if err := errors.Join(p.writeAll(p.render(c, nil)), os.RemoveAll(dataDir+"/postmaster.pid")); err != nil {
		return err
	}
	// pg_rewind discards the slots anyway, and its crash recovery would not start with a logical one.
	if err := p.emptyDir(dataDir + "/pg_replslot"); err != nil {
		return err
	}
	source := upstreamOf(c) + " options='" + p.adminOptions() + "'"
	checkpoint := func() error {
		return p.run(ctx, nil, nil, p.tool("psql"), "--no-psqlrc", "--command=CHECKPOINT", source)
	}
	// Until its first checkpoint a promoted server shows the old timeline, and pg_rewind would find nothing to do.
	if err := checkpoint(); err != nil {
		return err
	}
	err := p.run(ctx, nil, nil, p.tool("pg_rewind"), "--target-pgdata", dataDir, "--source-server", source, "--no-sync")
	if err != nil {
		return err
	}
	if err := checkRecoveryStart(dataDir); err != nil {
		return err
	}
	// If the upstream's WAL ended at a page boundary, recovery waits for one more record, which an idle server does not
	// write. That is rare, so a failure is no reason to discard the rewind.
	_ = checkpoint()
	return nil
}

// checkRecoveryStart fails if a rewound data directory lacks the WAL segment in which its recovery starts. pg_rewind
// succeeds although the upstream has removed that segment, and the server would then wait for it forever.
func checkRecoveryStart(dir string) error {
	label, err := os.ReadFile(dir + "/backup_label")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // there was nothing to rewind
	}
	if err != nil {
		return err
	}
	var high, low uint32
	if _, err := fmt.Sscanf(string(label), "START WAL LOCATION: %X/%X", &high, &low); err != nil {
		return fmt.Errorf("parse backup_label: %w", err)
	}
	start := walCursor{position: lsn(high)<<32 | lsn(low)}
	// The first segment of a timeline repeats the start of the one that it forks from, so any timeline will do.
	const anyTimeline = "????????"
	found, err := filepath.Glob(dir + "/pg_wal/" + anyTimeline + start.segment()[len(anyTimeline):])
	if err == nil && len(found) == 0 {
		return fmt.Errorf("the upstream no longer has the WAL from %s on, so a full copy is needed", start.position)
	}
	return err
}
