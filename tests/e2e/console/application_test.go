package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/noteslab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

const indexer = `def handler(event, context):
    print("indexing", event)
    return {"indexed": len(event["Records"])}
`

// fillOrders fills the volume of the database orders, which is the only one of less than 6 GiB.
const fillOrders = `cd /rdsdbdata
[ $(( $(stat -f -c '%b * %S' .) >> 30 )) -ge 6 ] || fallocate -l $(( $(stat -f -c '%a * %S' .) - (16 << 20) )) filler`

func TestApplication(t *testing.T) {
	testkit.RequireFull(t)
	lab := machinelab.Start(t, machinelab.Options{
		Binary: binary,
		Appliances: [][]string{
			elbv2api.Packages(), rdslab.Release(catalog.Postgres).Packages(),
		},
		Env: []string{"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10"},
	})
	node := lab.Nodes[0]
	lambdalab.Attach(t, lab, binary)
	run(t, node, "images", "import", tinyimage.Archive(t), "--name", "tiny")
	d := noteslab.New(t, lab, binary)
	image := serveImage(t)
	run(t, node, "backups", "schedule", t.TempDir(), "--every", "24h")
	deploy(t, d)
	browse(t, node, "application.test.js", "IMAGE="+image)
	runShownCode(t, d)
}

// runShownCode runs the scripts and applies the Terraform that the short forms have shown.
func runShownCode(t *testing.T, d *noteslab.Deployment) {
	var modules strings.Builder
	d.Dir = t.TempDir()
	for _, form := range []string{"function", "service", "database", "instance"} {
		saved := filepath.Join(t.ArtifactDir(), form)
		d.Run(fmt.Sprintf("source %q.sh; mkdir %[2]s; cp %[1]q.tf %[2]s", saved, form))
		fmt.Fprintf(&modules, "module %q { source = %q }\n", form, "./"+form)
	}
	require.NoError(t, os.WriteFile(filepath.Join(d.Dir, "main.tf"), []byte(modules.String()), 0o600))
	d.Run(`sed -n "/^# First run:/d; s/^# //p" function/function.tf | sh -e`)
	d.Terraform("get")
	d.Terraform("apply -auto-approve")
}

// deploy applies the example's configuration together with the files in testdata.
func deploy(t *testing.T, d *noteslab.Deployment) {
	require.NoError(t, os.CopyFS(d.Dir, os.DirFS("testdata")))
	code := lambdalab.Zip(t, map[string]string{"index.py": indexer})
	require.NoError(t, os.WriteFile(filepath.Join(d.Dir, "indexer.zip"), code, 0o600))
	d.Run("spinifex host setup --config " + d.Node.ConfigFile())
	d.Terraform("apply -auto-approve -target=aws_ecr_repository.app")
	d.PushImage()
	d.Terraform("apply -auto-approve -var tasks=2")
	for name, machine := range machinelab.Machines(t, d.Node) {
		if machine.Spec.Owner == "rds" {
			machinelab.Shell(t, d.Node, name, fillOrders)
		}
	}
}
