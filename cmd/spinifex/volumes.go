package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newVolumes(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "volumes",
		Short: "List volumes, and move them between local and replicated storage",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newVolumesList(a), newVolumesMove(a))
	return cmd
}

func newVolumesList(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the volumes of all accounts that have been used",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(_ *config.Config, conn *messaging.Conn) error {
				list, err := operator.ListVolumes(cmd.Context(), conn)
				if err != nil {
					return failed(err)
				}
				return a.print(list, func(w io.Writer) { writeVolumes(w, list, "no volumes") })
			})
		},
	}
}

func newVolumesMove(a *app) *cobra.Command {
	var all bool
	var to string
	cmd := &cobra.Command{
		Use:   "move (--all | ID...) --to replicated|local",
		Short: "Move volumes between local and replicated storage",
		Long: `Request that volumes move between local and replicated storage, and return.

A volume that is not attached moves now. An attached one moves when its machine
next stops or reboots, and the machine stays down while the data is copied to
the object store and back. The old copy stays until the upload is complete.
To cancel a move, request the opposite one. "spinifex volumes ls" shows the state.`,
		Args: func(_ *cobra.Command, ids []string) error {
			if all == (len(ids) > 0) {
				return errors.New("expected either --all or the IDs of volumes")
			}
			if to != operator.ReplicatedStorage && to != operator.LocalStorage {
				return fmt.Errorf("--to %.40q: expected replicated or local", to)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, ids []string) error {
			return a.withCloud(cmd.Context(), func(_ *config.Config, conn *messaging.Conn) error {
				list, err := operator.MoveVolumes(cmd.Context(), conn, to, ids)
				if err != nil {
					return failed(err)
				}
				return a.print(list, func(w io.Writer) { writeVolumes(w, list, "no volumes to move") })
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "move every volume that can be moved")
	cmd.Flags().StringVar(&to, "to", "", "the `storage` to move to: replicated or local")
	return cmd
}

func writeVolumes(w io.Writer, list []operator.Volume, nothing string) {
	rows := [][]string{{"ID", "ACCOUNT", "SERVICE", "GIB", "STORAGE", "NODE", "MACHINE", "NOTE"}}
	for _, v := range list {
		size := fmt.Sprintf("%.5g", float64(v.Size)/(1<<30))
		rows = append(rows, []string{
			v.ID, v.Account, v.Service, size, v.Storage, dash(v.Node), dash(v.Machine), dash(volumeNote(v)),
		})
	}
	listing(w, rows, nothing)
}

func volumeNote(v operator.Volume) string {
	switch {
	case v.Problem != "":
		return v.Problem
	case v.Deleted:
		return "being deleted"
	case v.MovingTo != "" && v.Machine != "":
		return "moves to " + v.MovingTo + " storage when its machine stops or reboots"
	case v.MovingTo != "":
		return "moving to " + v.MovingTo + " storage"
	case v.Pinned:
		return "stays local: its service replicates the data"
	case v.Node == "" && v.Image == "":
		return "in the object store until its next use"
	}
	return ""
}
