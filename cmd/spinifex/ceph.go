package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cephadmin"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const cephDiskHelp = `Each --osd is [NODE=]DEVICE for a blank block device,
or [NODE=]FILE:SIZE for a file to create, with a size such as 100G or 2T. Without NODE it applies to
every node. {node} in a path stands for the node's name. The command checks all disks before it
changes anything. If it is interrupted, the daemons finish the work; run it again to wait for them.`

var cephSizePattern = regexp.MustCompile(`^([1-9][0-9]{0,5})([MGT])(iB)?$`)

func newCeph(a *app) *cobra.Command {
	group := &cobra.Command{
		Use:   "ceph",
		Short: "Replicate volumes across nodes with Ceph",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	enable := newCephAdd(a, true)
	enable.Use = "enable --osd DISK..."
	enable.Short = "Create a Ceph cluster on three or more nodes, and replicate new volumes"
	enable.Example = "  spinifex ceph enable --osd /dev/sdb\n" +
		"  spinifex ceph enable --osd n1=/dev/sdb --osd n2=/dev/nvme1n1 --osd n3=/data/osd:100G"
	add := newCephAdd(a, false)
	add.Use = "add-disk --osd DISK..."
	add.Short = "Add disks to the Ceph cluster, or cancel their removal"
	add.Example = "  spinifex ceph add-disk --osd n4=/dev/sdb"
	for _, cmd := range []*cobra.Command{enable, add} {
		cmd.Long = cmd.Short + ".\n\n" + cephDiskHelp
	}
	group.AddCommand(enable, add, newCephRemove(a), newCephRotate(a), newCephDisable(a), newCephStop(a),
		newCephStatus(a))
	return group
}

// parseCephDisk reads [NODE=]PATH[:SIZE]. Names of devices can contain colons, so only a size counts as one.
func parseCephDisk(text string) (cephadmin.CephDisk, error) {
	disk := cephadmin.CephDisk{Path: text}
	if node, path, ok := strings.Cut(text, "="); ok && node != "" && !strings.HasPrefix(text, "/") {
		disk = cephadmin.CephDisk{Node: node, Path: path}
	}
	if !strings.HasPrefix(disk.Path, "/") {
		return disk, fmt.Errorf("%q: expected [NODE=]DEVICE or [NODE=]FILE:SIZE, with an absolute path", text)
	}
	colon := strings.LastIndexByte(disk.Path, ':')
	if size := cephSizePattern.FindStringSubmatch(disk.Path[colon+1:]); size != nil {
		number, _ := strconv.ParseInt(size[1], 10, 64) // the pattern allows only numbers that fit
		disk.FileSize = number << map[string]int{"M": 20, "G": 30, "T": 40}[size[2]]
		disk.Path = disk.Path[:colon]
	}
	return disk, nil
}

// changeCeph runs a change for at most timeout, and prints the status after it.
func (a *app) changeCeph(
	ctx context.Context, timeout time.Duration,
	change func(context.Context, cephadmin.CephAdmin) (cephadmin.CephStatus, error),
) error {
	if timeout <= 0 {
		return fmt.Errorf("--timeout = %s: expected a positive duration", timeout)
	}
	return a.withCloud(ctx, func(cfg *config.Config, conn *messaging.Conn) error {
		var status cephadmin.CephStatus
		const advice = "the daemons continue: see spinifex ceph status"
		err := runWithin(ctx, timeout, advice, func(ctx context.Context) (err error) {
			status, err = change(ctx, cephadmin.NewCephAdmin(cfg, conn))
			return err
		})
		if err != nil {
			return failed(err)
		}
		return a.print(status, func(w io.Writer) { writeCephStatus(w, status) })
	})
}

func newCephAdd(a *app, create bool) *cobra.Command {
	var texts []string
	var timeout time.Duration
	cmd := &cobra.Command{
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(texts) == 0 {
				return errors.New("name the disks with --osd")
			}
			var disks []cephadmin.CephDisk
			for _, text := range texts {
				disk, err := parseCephDisk(text)
				if err != nil {
					return fmt.Errorf("--osd %w", err)
				}
				disks = append(disks, disk)
			}
			add := func(ctx context.Context, admin cephadmin.CephAdmin) (cephadmin.CephStatus, error) {
				return admin.AddDisks(ctx, disks, create, a.say)
			}
			return a.changeCeph(cmd.Context(), timeout, add)
		},
	}
	cmd.Flags().StringArrayVar(&texts, "osd", nil, "a disk: [NODE=]DEVICE or [NODE=]FILE:SIZE; repeat it for more")
	cmd.Flags().DurationVar(&timeout, "timeout", 10*time.Minute, "stop waiting after this long")
	return cmd
}

func newCephRemove(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "remove-disk NODE=PATH",
		Short: "Move the data of a Ceph disk to the others, and release the disk",
		Long: `Move the data of a Ceph disk to the others, and release the disk: a file is deleted, and a device
loses its label. The command refuses a working disk whose data does not fit elsewhere. A broken
disk is removed as soon as all data has two copies on others.`,
		Example: "  spinifex ceph remove-disk n2=/dev/sdb",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			disk, err := parseCephDisk(args[0])
			if err != nil || disk.Node == "" {
				return fmt.Errorf("%q: expected NODE=PATH, as in spinifex ceph status", args[0])
			}
			remove := func(ctx context.Context, admin cephadmin.CephAdmin) (cephadmin.CephStatus, error) {
				return admin.RemoveDisk(ctx, disk, a.say)
			}
			return a.changeCeph(cmd.Context(), timeout, remove)
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 24*time.Hour, "stop waiting after this long")
	return cmd
}

func newCephRotate(a *app) *cobra.Command {
	var assumeUpgraded bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "rotate-keys",
		Short: "Replace all keys of the Ceph cluster, with the best cipher that all nodes support",
		Long: `Replace all keys of the Ceph cluster, with the best cipher that all nodes support. The monitors
restart together, and the disks one node at a time. Attached volumes keep working, and their old
key stays valid until each has been attached again; spinifex ceph status lists them. If the command
is interrupted, the daemons finish the work; run it again to wait for them.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rotate := func(ctx context.Context, admin cephadmin.CephAdmin) (cephadmin.CephStatus, error) {
				return admin.RotateKeys(ctx, assumeUpgraded, a.say)
			}
			return a.changeCeph(cmd.Context(), timeout, rotate)
		},
	}
	cmd.Flags().BoolVar(&assumeUpgraded, "assume-upgraded", false,
		"assume that hosts with machines but no running daemon have the new Ceph packages too")
	cmd.Flags().DurationVar(&timeout, "timeout", time.Hour, "stop waiting after this long")
	return cmd
}

func newCephDisable(a *app) *cobra.Command {
	var force bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "disable",
		Short: "Stop replicating volumes, and remove the Ceph cluster that the cloud runs",
		Long: `Stop replicating volumes, and remove the Ceph cluster that the cloud runs: its files are deleted, and
its devices lose their labels. An existing cluster is only disconnected. The command refuses while
the pool has a volume or an image. It also undoes an enable that cannot finish. A node that is down
releases its disks when it starts.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			disable := func(ctx context.Context, admin cephadmin.CephAdmin) (cephadmin.CephStatus, error) {
				return admin.Disable(ctx, force, a.say)
			}
			return a.changeCeph(cmd.Context(), timeout, disable)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false,
		"give up images that belong to no volume, also if Ceph does not respond")
	cmd.Flags().DurationVar(&timeout, "timeout", 10*time.Minute, "stop waiting after this long")
	return cmd
}

func newCephStop(a *app) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "stop",
		Short: "Stop this host's part of Ceph after spinifex has stopped",
		Long: `Stop this host's monitor, manager and OSDs, which keep running when spinifex stops. They start again
with the node. Replicated volumes pause unless the other nodes have two copies and a quorum.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := a.load()
			if err != nil {
				return err
			}
			names, err := operator.StopCeph(cmd.Context(), cfg, force)
			if err != nil {
				return failed(err)
			}
			return a.print(names, func(w io.Writer) { fmt.Fprintln(w, "Ceph daemons stopped:", len(names)) })
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "kill them without notifying the other nodes")
	return cmd
}

func newCephStatus(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the health and capacity of the pool of replicated volumes",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				status, err := cephadmin.NewCephAdmin(cfg, conn).Status(cmd.Context())
				if err != nil {
					return failed(err)
				}
				return a.print(status, func(w io.Writer) { writeCephStatus(w, status) })
			})
		},
	}
}

func writeCephStatus(w io.Writer, status cephadmin.CephStatus) {
	gib := func(bytes int64) string { return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30)) }
	if status.FSID == "" {
		fmt.Fprintln(w, "volumes are not replicated; see spinifex ceph enable --help")
	} else {
		groups := status.Groups
		rows := [][]string{
			{"cluster:", status.FSID + " (" + status.Mode + ")"},
			{"pool:", fmt.Sprintf("%s, %s stored, %s available", status.Pool, gib(status.StoredBytes),
				gib(status.AvailableBytes))},
			{"placement groups:", fmt.Sprintf("%d, of which %d active, %d clean, %d degraded",
				groups.Total, groups.Active, groups.Clean, groups.Degraded)},
		}
		if status.FailureDomain != "" {
			rows = append(rows, []string{"copies:", "3, each in another " + status.FailureDomain})
		}
		if status.KeyType != "" {
			rows = append(rows, []string{"keys:", status.KeyType})
		}
		for _, m := range status.Monitors {
			state := "not in the quorum"
			if m.InQuorum {
				state = "in the quorum"
			}
			rows = append(rows, []string{"monitor:", m.Node + " at " + m.Address + ", " + state})
		}
		table(w, rows)
	}
	if len(status.Disks) > 0 {
		rows := [][]string{{"NODE", "DISK", "OSD", "STATE", "USED", "SIZE"}}
		for _, d := range status.Disks {
			rows = append(rows, []string{
				d.Node, d.Path, fmt.Sprint(d.OSD), d.State, gib(d.UsedBytes), gib(d.SizeBytes),
			})
		}
		fmt.Fprintln(w)
		table(w, rows)
	}
	for _, p := range status.Problems {
		fmt.Fprintf(w, "\n%s: %s %s\n  %s\n", p.Severity, p.Resource, p.Detail, p.Remedy)
	}
}
