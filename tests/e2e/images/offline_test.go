//go:build debian

package images

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/firstuse"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
)

var (
	binary string
	within = flag.Duration("within", 30*time.Second, "how soon each resource must be ready")
)

func TestMain(m *testing.M) {
	ekslab.AddFlags()
	cloud.Main(m, &binary)
}

// The lab's namespaces have no route to a package source, and its only supplied program is the one that comes with
// Spinifex's package.
func TestPreparedFile_FirstUseOffline(t *testing.T) {
	file := os.Getenv(machinelab.PreparedImages)
	require.FileExists(t, file, machinelab.PreparedImages)
	supplied := t.TempDir()
	kine := filepath.Join(elblab.Try(process.Root()).Must(t), ".tools", "programs", "spinifex-kine")
	require.NoError(t, os.Symlink(kine, filepath.Join(supplied, "spinifex-kine")))
	env := []string{"SPINIFEX_MACHINES_PROGRAMS_DIR=" + supplied, "SPINIFEX_MACHINES_DEBIAN_MIRROR=http://" + mirror}
	lab := ekslab.Start(t, machinelab.Options{Binary: binary, Env: env})

	firstuse.Run(t, lab, func(resource string, create func()) {
		began := time.Now()
		create()
		took := time.Since(began)
		t.Logf("the first %s is ready after %.1f s", resource, took.Seconds())
		assert.Less(t, took, *within, resource)
	})
	for name, m := range machinelab.Machines(t, lab.Node) {
		if m.Spec.Image.Suite == machinesapi.DefaultSuite {
			release := machinelab.Shell(t, lab.Node, name, "cat /etc/os-release")
			assert.Contains(t, release, "VERSION_CODENAME="+machinesapi.DefaultSuite, name)
		}
	}

	t.Run("InstanceImage", func(t *testing.T) {
		r := lab.Node.Spinifex("images", "prepare", "instance")
		require.Zero(t, r.Status, r.Stderr)
		images := elblab.Try(lab.EC2.DescribeImages(&ec2.DescribeImagesInput{})).Must(t).Images
		require.Len(t, images, 1, "loading registered it, and preparing it again adds nothing")
		assert.Contains(t, r.Stdout, "ready as "+*images[0].ImageId)
	})
	t.Run("TruncatedFile", func(t *testing.T) {
		whole := elblab.Try(os.Open(file)).Must(t)
		defer whole.Close()
		cut, dir := filepath.Join(t.TempDir(), "cut"), filepath.Join(t.TempDir(), "data")
		require.NoError(t, os.WriteFile(cut, elblab.Try(io.ReadAll(io.LimitReader(whole, 1<<20))).Must(t), 0o600))
		r := lab.Node.Spinifex("images", "prepare", "--from", cut, "--data-dir", dir)
		assert.Equal(t, 1, r.Status)
		assert.Contains(t, r.Stderr, "the file is incomplete")
		assert.Empty(t, elblab.Try(filepath.Glob(dir+"/machines/*/*")).Must(t))
	})
	t.Run("Progress", func(t *testing.T) { testProgress(t, lab) })
}
