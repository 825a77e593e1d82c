package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/prepare"
)

// preparedImage is a row of the result of "images prepare".
type preparedImage struct {
	Name  string `json:"name"`
	Ready bool   `json:"ready"`
	// ImageID is set for the image for instances once it is registered.
	ImageID string `json:"image_id,omitzero"`
}

func newImagesPrepare(a *app) *cobra.Command {
	var to, from string
	cmd := &cobra.Command{
		Use:   "prepare [NAME...]",
		Short: "Build or download this node's images ahead of time, or transfer them offline in a file",
		Long: `Build or download the images that load balancers, databases, Kubernetes clusters and instances need
on this node, so that their first use is fast and needs no internet access. Names such as
load-balancer, postgres-17, kubernetes-1.34 and instance select a subset. Run it as root on each
node; spinifex may be running.

--to also writes the images to one file, and --from loads such a file on a host without internet
access.`,
		Example: "  spinifex images prepare\n" +
			"  spinifex images prepare load-balancer postgres-17 --to images.tar.zst\n" +
			"  spinifex images prepare --from images.tar.zst",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, names []string) error {
			if from != "" && (to != "" || len(names) > 0) {
				return errors.New("--from loads the whole file and cannot be combined with names or --to")
			}
			if err := checkTarget(to); err != nil {
				return fmt.Errorf("--to: %w", err)
			}
			cfg, err := a.load()
			if err != nil {
				return err
			}
			items, err := prepare.Select(prepare.Catalog(cfg), names)
			if err != nil {
				return err
			}
			if !a.host.Root {
				return failed(errors.New("images contain files of several users: run this command as root"))
			}
			return failed(a.prepareImages(cmd.Context(), cfg, items, to, from))
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "also write the images to this file")
	cmd.Flags().StringVar(&from, "from", "", "load the images from this file instead of the internet")
	return cmd
}

// checkTarget finds a mistake in the name of a file to write before the minutes of building.
func checkTarget(path string) error {
	if path == "" {
		return nil
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	_, err := os.Stat(filepath.Dir(path) + "/.")
	return err
}

func (a *app) prepareImages(ctx context.Context, cfg *config.Config, items []prepare.Item, to, from string) error {
	node, err := prepare.Open(ctx, cfg, a.imageProgress())
	if err != nil {
		return err
	}
	defer node.Close()
	if from != "" {
		err = node.Load(ctx, from)
	} else {
		err = node.Prepare(ctx, items)
	}
	if err == nil && to != "" {
		err = node.Write(ctx, items, to)
	}
	if err != nil {
		return err
	}
	var result []preparedImage
	rows := [][]string{{"NAME", "STATE"}}
	for _, item := range items {
		image := preparedImage{Name: item.Name, Ready: node.Has(item)}
		state := "ready"
		switch {
		case !image.Ready:
			state = "not in the file"
		case item.Name == prepare.Instance:
			if image.ImageID, err = a.registerPrepared(ctx, cfg, node); err != nil {
				return fmt.Errorf("register the prepared image for instances: %w", err)
			}
			state = "ready as " + image.ImageID
			if image.ImageID == "" {
				state = "not registered: start spinifex, then run spinifex images prepare instance"
			}
		}
		result = append(result, image)
		rows = append(rows, []string{item.Name, state})
	}
	return a.print(result, func(w io.Writer) { table(w, rows) })
}

// registerPrepared makes the prepared image for instances a public image of the cloud, unless it is one. It returns
// the image's id, or "" if the cloud is not running.
func (a *app) registerPrepared(ctx context.Context, cfg *config.Config, node *prepare.Node) (string, error) {
	conn, err := a.connect(ctx, cfg)
	if err != nil {
		a.say(err.Error())
		return "", context.Cause(ctx)
	}
	defer conn.Close()
	var request operator.ImageRequest
	request.Name, request.Source = node.InstanceImage()
	request.TempDir, request.Progress = a.workDir(), a.imageProgress()
	images, err := operator.ListImages(ctx, cfg, conn)
	if err != nil {
		return "", err
	}
	for _, image := range images {
		if image.Public && image.Name == request.Name {
			return image.ID, nil
		}
	}
	image, err := operator.AddImage(ctx, cfg, conn, request)
	if err != nil {
		return "", err
	}
	a.about(image.ID, image.Digest)
	return image.ID, nil
}
