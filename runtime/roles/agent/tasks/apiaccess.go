package tasks

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/mulgadc/spinifex/foundation/apiaccess"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/container/layerfiles"
)

const noticeFile = "notice"

// addAPIAccess points the SDKs of a container in a VPC at the cloud. It changes no file of the image, and no variable
// that the image or the task sets.
func (s *supervisor) addAPIAccess(spec *container.Spec, image *images.Image) error {
	if s.driver.cloud.API == nil || len(s.Record.Spec.Ports) == 0 {
		return nil
	}
	url, ca, err := s.driver.cloud.API()
	if url == "" || err != nil {
		return err
	}
	root := layerfiles.New(s.runtime.Images().LayerDir(), image.Layers)
	access := apiaccess.Plan(url, ca, slices.Concat(image.Config.Env, spec.Env), root.Read)
	spec.Env = append(spec.Env, access.Env...)
	for _, name := range slices.Sorted(maps.Keys(access.Files)) {
		source := s.file(spec.ID + "." + name)
		if err := os.WriteFile(source, access.Files[name], 0o644); err != nil {
			return fmt.Errorf("write the container's CA certificates: %w", err)
		}
		if err := os.Chmod(source, 0o644); err != nil { // whatever the umask
			return fmt.Errorf("write the container's CA certificates: %w", err)
		}
		mount := container.Mount{Source: source, Target: path.Join(apiaccess.Dir, name), ReadOnly: true}
		spec.Mounts = append(spec.Mounts, mount)
	}
	if access.Notice == "" {
		return nil
	}
	s.log.Info("container image has no CA store", "container", spec.ID, "notice", access.Notice)
	return os.WriteFile(s.file(spec.ID+"."+noticeFile), []byte(access.Notice), 0o600)
}

// trustNotice returns what the user should know about a running container's CA certificates, or "".
func (s *supervisor) trustNotice(i int) string {
	text, _ := os.ReadFile(s.file(s.id(i) + "." + noticeFile)) // most containers have none
	return string(text)
}
