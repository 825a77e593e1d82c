package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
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
	psql := []string{"--no-psqlrc", "--set=ON_ERROR_STOP=1", "--quiet", "--tuples-only", "--no-align", source}
	// Until its first checkpoint a promoted server shows the old timeline, and pg_rewind would find nothing to do.
	var out strings.Builder
	if err := p.run(ctx, strings.NewReader("CHECKPOINT; "+selectWALEnd), &out, p.tool("psql"), psql...); err != nil {
		return err
	}
	end, err := parseWALCursor(out.String())
	if err != nil {
		return fmt.Errorf("parse the end of the upstream's WAL: %w", err)
	}
	err = p.run(ctx, nil, nil, p.tool("pg_rewind"), "--target-pgdata", dataDir, "--source-server", source, "--no-sync")
	if err != nil {
		return err
	}
	if err := checkRewoundWAL(dataDir, end); err != nil {
		return err
	}
	// If the upstream's WAL ended at a page boundary, recovery waits for one more record, which an idle server does not
	// write. This commit is one. The case is rare, so a failure is no reason to discard the rewind.
	_ = p.run(ctx, strings.NewReader("SELECT pg_current_xact_id()"), nil, p.tool("psql"), psql...)
	return nil
}

// checkRewoundWAL fails if a rewound data directory lacks a WAL segment between the start of its recovery and end, the
// upstream's position before the rewind. pg_rewind succeeds although the upstream has removed such a segment, and the
// server would then wait for it forever.
func checkRewoundWAL(dir string, end walCursor) error {
	label, err := os.ReadFile(dir + "/backup_label")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // there was nothing to rewind
	}
	if err != nil {
		return err
	}
	var cursor walCursor
	var high, low uint32
	_, err = fmt.Sscanf(string(label), "START WAL LOCATION: %X/%X (file %8X", &high, &low, &cursor.timeline)
	if err != nil {
		return fmt.Errorf("parse backup_label: %w", err)
	}
	cursor.position = lsn(high)<<32 | lsn(low)
	history, err := os.ReadFile(dir + "/pg_wal/" + historyFile(end.timeline))
	if err != nil {
		return err
	}
	for cursor != end {
		next, err := cursor.advance(end, string(history))
		if err != nil {
			return err
		}
		if next.timeline == cursor.timeline && !exists(dir+"/pg_wal/"+cursor.segment()) {
			return fmt.Errorf("the upstream has removed the WAL segment %s, so a full copy is needed", cursor.segment())
		}
		cursor = next
	}
	return nil
}
