package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newBackup(a *app) *cobra.Command {
	var stopped bool
	var endpoint string
	cmd := &cobra.Command{
		Use: "backup [FILE | DIRECTORY]", Short: "Write the state of the cloud, which goes on running, into a new file", Args: cobra.MaximumNArgs(1),
		Long: `Write the state of the cloud, which goes on running, into a new file that only its owner may read. Without FILE it is
spinifex-DATE-TIME.backup, in the directory that is named, or in this one.

Each bucket is as it was at one moment. Secrets stay sealed: keep the sealing key too, and elsewhere, for without it they
are lost. It is the file keys/sealing.key in the data directory, unless node.sealing_key names another one. Locks and the
members of the cluster are not in a backup, nor are the bytes of S3 objects, images and snapshots.

With --stopped the state is what this node alone has on its disk. That is the way out when most nodes of a cluster are
lost for good: those that are left can serve nothing. The last changes may be missing.` + s3BackupHelp,
		Example: "  spinifex backup /var/backups\n  spinifex backup s3://backups/cloud/ --endpoint-url https://s3.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, location := cmd.Context(), strings.Join(args, "")
			if inS3(location) {
				return a.withS3Backup(location, endpoint, func(b *operator.S3Backup, file string) error {
					if err := b.Reserve(ctx, backupFile("", time.Now())); err != nil {
						return failed(err)
					}
					return a.backup(ctx, file, b.String(), stopped, func(size int64) error { return b.Upload(ctx, file, size) })
				})
			}
			if endpoint != "" {
				return errEndpointWithoutS3
			}
			file := backupFile(location, time.Now())
			return a.backup(ctx, file, file, stopped, func(int64) error { return nil })
		},
	}
	cmd.Flags().BoolVar(&stopped, "stopped", false, "of what this node, which is stopped, has on its disk")
	cmd.Flags().StringVar(&endpoint, "endpoint-url", "", endpointUsage)
	return cmd
}

// backup writes a file, has deliver take it to its destination and prints the result.
func (a *app) backup(ctx context.Context, file, destination string, stopped bool, deliver func(size int64) error) error {
	a.about(destination)
	done := func(cfg *config.Config, size int64, asOf time.Time) error {
		if err := deliver(size); err != nil {
			return failed(err)
		}
		a.say("the bytes of S3 objects, images and snapshots are not in a backup")
		return a.print(map[string]any{"file": destination, "bytes": size, "as_of": asOf}, func(w io.Writer) {
			fmt.Fprintf(w, "%s has the state of the cloud as of %s, %d bytes; its secrets need the key %s\n",
				destination, asOf.Format(time.RFC3339), size, cfg.Node.SealingKey)
		})
	}
	if stopped {
		cfg, err := a.load()
		if err != nil {
			return err
		}
		size, asOf, err := operator.BackupStopped(ctx, cfg, thisBuild().Version, file, a.logger(cfg), a.streamDone)
		if err != nil {
			return failed(err)
		}
		return done(cfg, size, asOf)
	}
	return a.withCloud(ctx, func(cfg *config.Config, conn *messaging.Conn) error {
		if err := operator.CheckBackupSource(ctx, cfg, conn); err != nil {
			return failed(err)
		}
		now := time.Now().UTC()
		size, err := operator.Backup(ctx, cfg, conn, thisBuild().Version, file, a.streamDone)
		if err != nil {
			return failed(err)
		}
		return done(cfg, size, now)
	})
}

// backupFile is where a backup goes: a file that is named, or one with the time in its name in a directory.
func backupFile(path string, now time.Time) string {
	if info, err := os.Stat(path); path != "" && (err != nil || !info.IsDir()) {
		return path
	}
	return filepath.Join(path, "spinifex-"+now.UTC().Format("20060102-150405")+".backup")
}

// newestBackup is the backup at a path, which may be a directory of them.
func newestBackup(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return path, nil
	}
	files, err := filepath.Glob(filepath.Join(path, "spinifex-*.backup"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no file spinifex-*.backup", path)
	}
	if err != nil {
		return "", err
	}
	return slices.Max(files), nil
}

func newRestore(a *app) *cobra.Command {
	var endpoint string
	cmd := &cobra.Command{
		Use: "restore FILE | DIRECTORY", Short: "Make the state of a backup that of a new cloud", Args: cobra.ExactArgs(1),
		Long: `Make the state of a backup that of a new cloud: of this node, before it has ever been started, or of the empty
NATS server at nats.url. Of a directory it takes the newest spinifex-DATE-TIME.backup.

Copy the old cloud's sealing key first, to keys/sealing.key in the data directory, or where node.sealing_key says.

Start the node afterwards. It may then become the first of a cluster: see "spinifex cluster init".` + s3BackupHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if inS3(args[0]) {
				return a.withS3Backup(args[0], endpoint, func(b *operator.S3Backup, file string) error {
					if err := b.Download(cmd.Context(), file); err != nil {
						return failed(err)
					}
					return a.restore(cmd.Context(), file, b.String())
				})
			}
			if endpoint != "" {
				return errEndpointWithoutS3
			}
			file, err := newestBackup(args[0])
			if err != nil {
				return failed(err)
			}
			return a.restore(cmd.Context(), file, file)
		},
	}
	cmd.Flags().StringVar(&endpoint, "endpoint-url", "", endpointUsage)
	return cmd
}

// restore restores a file that has come from source.
func (a *app) restore(ctx context.Context, file, source string) error {
	cfg, err := a.load()
	if err != nil {
		return err
	}
	h, err := operator.Restore(ctx, cfg, file, a.logger(cfg), a.streamDone)
	if err != nil {
		return failed(err)
	}
	return a.print(h, func(w io.Writer) {
		fmt.Fprintf(w, "restored %d streams of %s as of %s\n", len(h.Streams), source, h.Created.Format(time.RFC3339))
	})
}

// streamDone shows progress.
func (a *app) streamDone(stream string, size int64, done, all int) {
	fmt.Fprintf(a.stderr, "spinifex: %d of %d: %s, %d bytes\n", done, all, stream, size)
}
