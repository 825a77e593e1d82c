package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// encryptionResult is the output of objects encrypt.
type encryptionResult struct {
	*objects.Scrub
	Unencrypted int64 `json:"unencrypted"`
}

func newObjectsEncrypt(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "encrypt",
		Args:  cobra.NoArgs,
		Short: "Encrypt the blobs that version 0.2 wrote; exits 1 if some are left",
		Long: `Encrypt the blobs of earlier releases while the cloud is in use.

A daemon does the work as part of a scrub, at the rate of objects.scrub_mib_per_second. It continues after a crash
or if this command is interrupted. Run the command again to wait for it.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				scrub, left, err := blobadmin.EncryptBlobs(cmd.Context(), cfg, conn, a.scrubProgress())
				if err != nil {
					return failed(err)
				}
				result := encryptionResult{Scrub: scrub, Unencrypted: left}
				err = a.print(result, func(w io.Writer) {
					fmt.Fprintf(w, "scrub finished: %s\n%d blobs are not encrypted\n", scrubCounts(scrub), left)
				})
				if err != nil {
					return err
				}
				return result.problem()
			})
		},
	}
}

func (r encryptionResult) problem() error {
	switch {
	case r.Partial, r.Skipped > 0, r.Unencrypted > 0 && r.Corrupt > 0:
		return failed(errors.New("encryption is incomplete: fix what spinifex objects status reports, " +
			"then run this command again"))
	case r.Unencrypted > 0:
		return failed(errors.New("some blobs were left: spinifex gc deletes those that no record refers to, and " +
			"none is converted during an unfinished move or in a bucket that another cloud shares"))
	}
	return nil
}
