package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// imageProgressInterval is the shortest time between two lines about the same step.
const imageProgressInterval = 2 * time.Second

var (
	imageExtensions = regexp.MustCompile(`(\.(tar|tgz|gz|bz2|xz|zst|lz4|raw|img|qcow2|vmdk|vhdx?|vdi))+$`)
	notInImageName  = regexp.MustCompile(`[^A-Za-z0-9._@-]+`)
)

func newImages(a *app) *cobra.Command {
	images := &cobra.Command{
		Use:   "images",
		Short: "Manage the images of instances and appliances",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	images.AddCommand(newImagesBuild(a), newImagesImport(a), newImagesPrepare(a), newImagesLs(a), newImagesRm(a))
	images.AddCommand(newImagesUpdate(a), newImagesStatus(a), newImagesRollback(a), newImagesSchedule(a))
	images.AddCommand(newImagesRuntimes(a))
	return images
}

// imageFlags are what build and import have in common.
type imageFlags struct {
	operator.ImageRequest
	timeout time.Duration
}

func (f *imageFlags) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Name, "name", "", "the image's name, unique among its owner's (default: from the source)")
	flags.StringVar(&f.Description, "description", "", "the image's description (default: the distribution's name)")
	flags.StringVar(&f.Account, "account", "", "create a private image for this account instead of a public one")
	flags.StringSliceVar(&f.Aliases, "alias", nil,
		"let lookups of AWS's public images find this image, such as al2023 or ubuntu-24.04")
	flags.Int32Var(&f.RootSize, "root-size", 0, "the default and minimum size of root volumes, in GiB (default 8)")
	flags.DurationVar(&f.timeout, "timeout", 2*time.Hour, "give up after this long")
}

func newImagesBuild(a *app) *cobra.Command {
	f := &imageFlags{ImageRequest: operator.ImageRequest{Debian: &operator.Debian{}}}
	cmd := &cobra.Command{
		Use:   "build debian",
		Short: "Build a Debian image from this host's package source",
		Long: `Build a small Debian image with systemd, sshd and cloud-init from this host's package source, and print
its ID. Log in to its instances as admin.`,
		Example: "  spinifex images build debian --packages curl,vim",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] != "debian" {
				return fmt.Errorf("cannot build %q: expected debian; add others with spinifex images import", args[0])
			}
			f.Name = cmp.Or(f.Name, "debian-"+time.Now().UTC().Format("20060102-150405"))
			return a.addImage(cmd.Context(), f)
		},
	}
	f.addTo(cmd)
	cmd.Flags().StringVar(&f.Debian.Suite, "suite", "",
		"the release, such as bookworm (default: the host's on Debian, otherwise trixie)")
	cmd.Flags().StringVar(&f.Debian.Mirror, "mirror", "",
		"the URL of the package source (default: the host's on Debian, otherwise Debian's public archive)")
	cmd.Flags().StringSliceVar(&f.Debian.Packages, "packages", nil, "additional packages to install")
	cmd.Flags().BoolVar(&f.Debian.Kernel, "kernel", false, "add a kernel, which virtual machines need")
	return cmd
}

func newImagesImport(a *app) *cobra.Command {
	f := &imageFlags{}
	cmd := &cobra.Command{
		Use:   "import SOURCE",
		Short: "Import a root file system, a disk image or an OCI image",
		Args:  cobra.ExactArgs(1),
		Long: `Import an image and print its ID. SOURCE is a root file system (a directory or a tar archive), an archive
of docker save, a disk image (raw, qcow2, vmdk, vhd, vhdx, vdi) or an OCI reference. Files may be compressed.
The image must have an /sbin/init. Work files go to $TMPDIR, or else /var/tmp.`,
		Example: "  spinifex images import ./rootfs.tar.xz --name base\n" +
			"  spinifex images import registry.example/os/base:1",
		RunE: func(cmd *cobra.Command, args []string) error {
			f.Source, f.Name = args[0], cmp.Or(f.Name, imageNameOf(args[0]))
			return a.addImage(cmd.Context(), f)
		},
	}
	f.addTo(cmd)
	cmd.Flags().BoolVar(&f.KeepDisk, "keep-disk", false,
		"keep the whole disk image (for virtual machines only) instead of extracting its root file system")
	return cmd
}

// imageNameOf derives a valid name from a source.
func imageNameOf(source string) string {
	name := notInImageName.ReplaceAllString(imageExtensions.ReplaceAllString(path.Base(source), ""), "-")
	if len(name) < 3 {
		name = "image-" + name
	}
	return fmt.Sprintf("%.128s", name)
}

func (a *app) addImage(ctx context.Context, f *imageFlags) error {
	if f.timeout <= 0 {
		return fmt.Errorf("--timeout %s: expected a positive duration, such as 30m", f.timeout)
	}
	// /tmp is often in memory, and too small for an image.
	f.TempDir, f.Progress = a.workDir(), a.imageProgress()
	return a.withCloud(ctx, func(cfg *config.Config, conn *messaging.Conn) error {
		if f.Account != "" {
			accounts, err := operator.OpenAccounts(cfg, conn)
			if err == nil {
				_, err = accounts.Account(ctx, f.Account)
			}
			if err != nil {
				return failed(err)
			}
			a.about("account=" + f.Account)
		}
		return runWithin(ctx, f.timeout, "raise --timeout to wait longer", func(ctx context.Context) error {
			image, err := operator.AddImage(ctx, cfg, conn, f.ImageRequest)
			if err != nil {
				return failed(err)
			}
			a.about(image.ID, image.Digest)
			return a.print(image, func(w io.Writer) { fmt.Fprintln(w, image.ID) })
		})
	})
}

// imageProgress returns a function that prints each step, and the progress of a long one at intervals.
func (a *app) imageProgress() func(operator.ImageProgress) {
	var step string
	var shown time.Time
	return func(p operator.ImageProgress) {
		if p.Step == step && time.Since(shown) < imageProgressInterval {
			return
		}
		step, shown = p.Step, time.Now()
		switch {
		case p.Total > 0:
			a.say(fmt.Sprintf("%s: %d%% of %s", step, 100*p.Done/p.Total, mebibytes(p.Total)))
		case p.Done > 0:
			a.say(step + ": " + mebibytes(p.Done))
		default:
			a.say(step)
		}
	}
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

func newImagesLs(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "ls",
		Short:   "List the images of all accounts",
		Args:    cobra.NoArgs,
		Aliases: []string{"list"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				images, err := operator.ListImages(cmd.Context(), cfg, conn)
				if err != nil {
					return failed(err)
				}
				return a.print(images, func(w io.Writer) {
					rows := [][]string{
						{"IMAGE", "NAME", "OWNER", "PUBLIC", "STATE", "ARCH", "FORMAT", "SIZE", "CREATED", "ALIASES"},
					}
					for _, i := range images {
						rows = append(rows, []string{
							i.ID, i.Name, i.Owner, strconv.FormatBool(i.Public), i.State, i.Architecture, i.Format,
							mebibytes(i.Size), i.Created.Format(time.RFC3339), strings.Join(i.Aliases, ","),
						})
					}
					listing(w, rows, "no images: create one with spinifex images build debian")
				})
			})
		},
	}
}

func newImagesRm(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rm IMAGE",
		Short: "Deregister an image and delete its snapshots; its instances keep working",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				image, err := operator.RemoveImage(cmd.Context(), cfg, conn, args[0])
				if err != nil {
					return failed(err)
				}
				return a.print(image, func(w io.Writer) { fmt.Fprintf(w, "removed %s (%s)\n", image.ID, image.Name) })
			})
		},
	}
}
