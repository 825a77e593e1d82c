package main

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// maxZoneFile bounds a zone file in bytes.
const maxZoneFile = 32 << 20

func newDNSImport(a *app) *cobra.Command {
	var in operator.ZoneImport
	cmd := &cobra.Command{
		Use:   "import ACCOUNT ZONE FILE",
		Short: "Add the records of a BIND zone file to a hosted zone",
		Args:  withAccount(3),
		Long: `Add the records of a BIND zone file to a hosted zone, all or none. ZONE is the zone's name or ID,
and is the origin of relative names. If FILE is -, standard input is read.

The SOA and NS records of the apex and DNSSEC records are skipped. Existing record sets are kept;
the import fails if the file has different values for them, unless --overwrite is given.`,
		Example: "  spinifex dns import 000000000001 example.com db.example.com --dry-run",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			in.Account, in.Zone = args[0], args[1]
			if in.File, err = readZoneFile(args[2], cmd.InOrStdin()); err != nil {
				return failed(err)
			}
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				done, err := operator.ImportZone(cmd.Context(), cfg, conn, in)
				if err != nil {
					return failed(fmt.Errorf("import %s: %w", args[2], err))
				}
				return a.print(done, func(w io.Writer) { printImport(w, done, in.DryRun) })
			})
		},
	}
	cmd.Flags().BoolVar(&in.Overwrite, "overwrite", false, "replace existing record sets that have different values")
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "check the file and print its records without changing anything")
	return cmd
}

func readZoneFile(path string, from io.Reader) ([]byte, error) {
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		from = file
	}
	text, err := io.ReadAll(io.LimitReader(from, maxZoneFile+1))
	if len(text) > maxZoneFile {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, maxZoneFile>>20)
	}
	return text, err
}

func printImport(w io.Writer, done *operator.ImportedZone, dryRun bool) {
	verb := "written"
	if dryRun {
		verb = "to write"
		for _, set := range done.Written {
			for _, record := range set.ResourceRecords {
				fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", *set.Name, *set.TTL, *set.Type, *record.Value)
			}
		}
	}
	for _, note := range done.Notes {
		fmt.Fprintln(w, note)
	}
	fmt.Fprintf(w, "hosted zone %s: %d record sets %s, %d unchanged\n",
		done.Zone, len(done.Written), verb, done.Unchanged)
}
