package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/runtime/backup"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

const repositoryHelp = `

In place of DIRECTORY, s3://BUCKET/FOLDER names a folder at --endpoint-url. Credentials come from
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from AWS_PROFILE.`

func newBackups(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "Create, verify, prune and schedule complete backups, and restore single resources",
		Long: `A complete backup has the state, all blobs and a snapshot of every volume. Backups are stored
incrementally and encrypted, in a repository in a directory or an S3 bucket. "spinifex restore" restores them.

Only the cloud's sealing key opens the repository, so keep a copy of the key file in a separate place.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newBackupsCreate(a), newBackupsLs(a), newBackupsVerify(a), newBackupsPrune(a),
		newBackupsSchedule(a), newBackupsStatus(a), newBackupsContents(a), newBackupsRestore(a))
	return cmd
}

// repositoryFlags say how to reach and open a repository.
type repositoryFlags struct{ endpoint, key string }

func (f *repositoryFlags) addEndpoint(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.endpoint, "endpoint-url", "", endpointUsage)
}

func (f *repositoryFlags) addKey(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.key, "key", "", "copy of the cloud's sealing key file (default: node.sealing_key)")
}

func (f *repositoryFlags) endpointURL(a *app) string {
	return cmp.Or(f.endpoint,
		config.Lookup(a.environ, "AWS_ENDPOINT_URL_S3"), config.Lookup(a.environ, "AWS_ENDPOINT_URL"))
}

func (f *repositoryFlags) location(a *app, name string) (backup.BackupLocation, error) {
	switch {
	case name == "":
		return backup.BackupLocation{}, errors.New("expected a directory or s3://BUCKET/FOLDER")
	case f.endpoint != "" && !inS3(name):
		return backup.BackupLocation{}, errEndpointWithoutS3
	}
	return backup.ParseBackupLocation(name, f.endpointURL(a), a.environ)
}

// destination is location for new backups, which must not go to the cloud itself: each would contain the earlier ones.
func (f *repositoryFlags) destination(a *app, cfg *config.Config, name string) (backup.BackupLocation, error) {
	own, err := awsgw.ReadClientConfig(filepath.Join(cfg.Node.DataDir, "aws"))
	endpoint := strings.TrimRight(f.endpointURL(a), "/")
	// After host setup, spinifex env exports a name in place of the address.
	ownName := strings.HasSuffix(endpoint, "."+cfg.AWS.Region+"."+cfg.DNS.BaseDomain)
	if err == nil && inS3(name) && (endpoint == own.Endpoint || ownName) {
		return backup.BackupLocation{},
			fmt.Errorf("%s is this cloud's own S3: name another endpoint with --endpoint-url", endpoint)
	}
	return f.location(a, name)
}

// keyFile returns the file of --key, or else the node's own.
func (f *repositoryFlags) keyFile(cfg *config.Config) *seal.File {
	own := cfg.KeyFile()
	if f.key == "" || f.key == own.Path {
		return own
	}
	// A restore reads the file and then its copy, and must not prompt twice.
	ask := own.Passphrase
	var passphrase []byte
	own.Passphrase = func(required bool) (_ []byte, err error) {
		if passphrase == nil {
			passphrase, err = ask(required)
		}
		return passphrase, err
	}
	return &seal.File{Path: f.key, Passphrase: own.Passphrase}
}

// withRepository opens a repository with repository.Open or repository.Init, and calls do.
func (a *app) withRepository(
	ctx context.Context, location backup.BackupLocation, key *seal.File,
	open func(context.Context, repository.Target, *seal.Sealer) (*repository.Repository, error),
	do func(*repository.Repository) error,
) error {
	sealer, err := key.Load()
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s does not exist: name a copy of the cloud's sealing key with --key", key.Path)
	}
	if err != nil {
		return failed(err)
	}
	target, done, err := location.Target(a.say)
	if err != nil {
		return err
	}
	defer done()
	repo, err := open(ctx, target, sealer)
	if err != nil {
		return failed(err)
	}
	repo.Notify = a.say
	return do(repo)
}

// offlineCommand completes a command that works on an existing repository and needs no running cloud.
func (a *app) offlineCommand(cmd *cobra.Command, run func(context.Context, *repository.Repository) error) {
	var flags repositoryFlags
	flags.addEndpoint(cmd)
	flags.addKey(cmd)
	cmd.Args = cobra.ExactArgs(1)
	cmd.Long += repositoryHelp
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cfg, err := a.load()
		if err != nil {
			return err
		}
		location, err := flags.location(a, args[0])
		if err != nil {
			return err
		}
		do := func(repo *repository.Repository) error { return run(cmd.Context(), repo) }
		return a.withRepository(cmd.Context(), location, flags.keyFile(cfg), repository.Open, do)
	}
}

func addMaxPause(cmd *cobra.Command, maxPause *time.Duration) {
	cmd.Flags().DurationVar(maxPause, "max-pause", 0,
		"longest pause of a machine for the snapshots of its volumes (default: depends on the machine)")
}

var errNegativePause = errors.New("--max-pause must not be negative")

func newBackupsCreate(a *app) *cobra.Command {
	var flags repositoryFlags
	opts := backup.CompleteBackupOptions{Version: thisBuild().Version, Progress: a.say}
	cmd := &cobra.Command{
		Use:   "create DIRECTORY",
		Short: "Take a complete backup while the cloud keeps running",
		Args:  cobra.ExactArgs(1),
		Long: `Take a snapshot of every volume, and copy the state and the blobs of all nodes to the repository in
DIRECTORY, which the first backup creates. Only what the repository lacks is transferred, so an
interrupted backup continues when you run the command again.

Exit status 3 means that the backup was written but lacks what is listed.` + repositoryHelp,
		Example: "  spinifex backups create /mnt/backups\n" +
			"  spinifex backups create s3://backups/cloud --endpoint-url https://s3.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			if opts.MaxPause < 0 {
				return errNegativePause
			}
			ctx := cmd.Context()
			return a.withCloud(ctx, func(cfg *config.Config, conn *messaging.Conn) error {
				location, err := flags.destination(a, cfg, args[0])
				if err != nil {
					return err
				}
				create := func(repo *repository.Repository) error {
					created, err := operator.CreateBackup(ctx, cfg, conn, repo, opts)
					if err != nil {
						return failed(err)
					}
					return a.printCreated(cfg, created)
				}
				return a.withRepository(ctx, location, cfg.KeyFile(), repository.Init, create)
			})
		},
	}
	flags.addEndpoint(cmd)
	addMaxPause(cmd, &opts.MaxPause)
	return cmd
}

func (a *app) printCreated(cfg *config.Config, b backup.CompleteBackup) error {
	a.about(b.ID)
	err := a.print(b, func(w io.Writer) {
		fmt.Fprintf(w, "backup %s has the state (%s), %d blobs (%s) and %d volumes\n",
			b.ID, binarySize(b.StateBytes), b.Blobs, binarySize(b.Bytes), b.Volumes)
		printCompleteUpTo(w, b.Created, b.VolumesAsOf, b.DatabasesAsOf)
		printItems(w, databasesBehind, b.DatabasesBehind)
		fmt.Fprintf(w, "transferred: %s written, %s read\n", binarySize(b.BytesWritten), binarySize(b.BytesRead))
		fmt.Fprintf(w, "restoring it needs the key %s from %s\n", b.SealingKey, cfg.Node.SealingKey)
		printItems(w, "Long pauses:", b.LongPauses)
		printItems(w, "Missing:", b.Missing)
	})
	if err == nil && len(b.Missing) > 0 {
		err = &degraded{errors.New("the backup was written, but lacks what is listed")}
	}
	return err
}

const databasesBehind = "Older than the messages:"

// printCompleteUpTo says before which time all writes are in a backup.
func printCompleteUpTo(w io.Writer, state, volumes, databases time.Time) {
	fmt.Fprintf(w, "records, messages, logs and objects are complete up to %s\n", state.Format(time.RFC3339))
	printKind := func(kind string, asOf time.Time) {
		if asOf.IsZero() {
			return
		}
		fmt.Fprintf(w, "%s are complete up to %s", kind, asOf.Format(time.RFC3339))
		if gap := state.Sub(asOf).Round(time.Second); gap > 0 {
			fmt.Fprintf(w, " (%v earlier)", gap)
		}
		fmt.Fprintln(w)
	}
	printKind("databases", databases)
	printKind("volumes", volumes)
}

// printItems prints a list under a heading, unless it is empty.
func printItems(w io.Writer, heading string, items []string) {
	if len(items) == 0 {
		return
	}
	rows := [][]string{{heading}}
	for _, item := range items {
		rows = append(rows, []string{"  " + item})
	}
	table(w, rows)
}

func backupRow(b repository.Backup, status string) []string {
	if b.Unreadable {
		return []string{b.ID, "-", "-", "-", "unreadable"}
	}
	if len(b.Missing) > 0 {
		status += ", lacks " + countOf(len(b.Missing), "item")
	}
	size := binarySize(b.StateBytes + b.Bytes)
	return []string{b.ID, b.Created.Format(time.RFC3339), strconv.FormatInt(b.Blobs, 10), size, status}
}

func backupHeading() [][]string { return [][]string{{"ID", "CREATED", "BLOBS", "SIZE", "STATUS"}} }

func newBackupsLs(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls DIRECTORY",
		Short: "List the backups of a repository",
		Long: `List the backups of a repository, oldest first. SIZE is before deduplication.

This does not read their data, so it does not show damage. "spinifex backups verify" does.`,
	}
	a.offlineCommand(cmd, func(ctx context.Context, repo *repository.Repository) error {
		backups, err := repo.Backups(ctx)
		if err != nil {
			return failed(err)
		}
		return a.print(backups, func(w io.Writer) {
			rows := backupHeading()
			for _, b := range backups {
				rows = append(rows, backupRow(b, "written, not checked"))
			}
			listing(w, rows, "no backups")
		})
	})
	return cmd
}

func newBackupsVerify(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify DIRECTORY",
		Short: "Read and authenticate all backups; exits 1 if one is damaged",
		Long: `Read and authenticate everything in a repository, and list what each backup has lost.

The damage is recorded in the repository. The next backup stores that data again if the cloud still has
it, which also repairs the earlier backups that share it.`,
	}
	a.offlineCommand(cmd, func(ctx context.Context, repo *repository.Repository) error {
		report, err := repo.Verify(ctx)
		if err != nil {
			return failed(err)
		}
		damaged := 0
		rows := backupHeading()
		for _, b := range report.Backups {
			status := "intact"
			if b.Damage.Count > 0 {
				damaged++
				status = countOf(b.Damage.Count, "item") + " damaged"
			}
			if b.Damage.State {
				status += ", cannot be restored"
			}
			rows = append(rows, backupRow(b.Backup, status))
		}
		err = a.print(report, func(w io.Writer) {
			listing(w, rows, "no backups")
			for _, b := range report.Backups {
				printItems(w, "Damaged in "+b.ID+":", b.Damage.Items)
				printItems(w, "Missing from "+b.ID+":", b.Missing)
			}
			heading := "Damaged files:"
			if damaged == 0 {
				heading = "Damaged files, which no backup depends on:"
			}
			printItems(w, heading, report.DamagedFiles)
			fmt.Fprintf(w, "read %s\n", binarySize(report.BytesRead))
		})
		switch {
		case len(report.Backups) == 0:
			return failed(fmt.Errorf("%s has no finished backup", repo))
		case damaged > 0:
			return failed(fmt.Errorf("%d of %d backups are damaged: take a new backup, which can repair them, "+
				"and verify again; remove those that stay damaged with spinifex backups prune --backup ID",
				damaged, len(report.Backups)))
		}
		return err
	})
	return cmd
}

func addRetention(cmd *cobra.Command, r *repository.Retention) {
	cmd.Flags().IntVar(&r.Last, "keep-last", 0, "keep the newest `N` backups")
	cmd.Flags().IntVar(&r.Daily, "keep-daily", 0, "keep the newest backup of each of the last `N` days that have one")
	cmd.Flags().IntVar(&r.Weekly, "keep-weekly", 0, "the same for `N` weeks")
	cmd.Flags().IntVar(&r.Monthly, "keep-monthly", 0, "the same for `N` months")
}

func checkRetention(r repository.Retention) error {
	if min(r.Last, r.Daily, r.Weekly, r.Monthly) < 0 {
		return errors.New("the number of backups to keep must not be negative")
	}
	return nil
}

func newBackupsPrune(a *app) *cobra.Command {
	var opts repository.PruneOptions
	cmd := &cobra.Command{
		Use:   "prune DIRECTORY",
		Short: "Remove old backups and free their space",
		Long: `Remove the backups that no --keep flag keeps, and the data that no remaining backup needs. Without
such a flag all backups stay, and only what interrupted backups have left is removed.

The newest backup that lacks nothing is always kept, unless --backup names it.`,
		Example: "  spinifex backups prune /mnt/backups --keep-daily 7 --keep-weekly 4",
		PreRunE: func(*cobra.Command, []string) error { return checkRetention(opts.Retention) },
	}
	addRetention(cmd, &opts.Retention)
	cmd.Flags().StringArrayVar(&opts.Remove, "backup", nil, "remove the backup with this `ID`; can be repeated")
	cmd.Flags().BoolVar(&opts.DryRun, "dry-run", false, "only list the backups that would be removed")
	a.offlineCommand(cmd, func(ctx context.Context, repo *repository.Repository) error {
		pruned, err := repo.Prune(ctx, opts)
		if err != nil {
			printItems(a.stderr, "Removed:", pruned.Removed)
			return failed(err)
		}
		return a.print(pruned, func(w io.Writer) {
			if opts.DryRun {
				printItems(w, "Would remove:", pruned.Removed)
				fmt.Fprintf(w, "would keep %s\n", countOf(len(pruned.Kept), "backup"))
				return
			}
			printItems(w, "Removed:", pruned.Removed)
			fmt.Fprintf(w, "kept %s, freed %s\n", countOf(len(pruned.Kept), "backup"), binarySize(pruned.BytesFreed))
		})
	})
	return cmd
}
