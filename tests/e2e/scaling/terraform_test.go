package scaling

import (
	"testing"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/terraformlab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestTerraform_PlansNoChanges(t *testing.T) {
	testkit.RequireFull(t)
	node := machinelab.Start(t, machinelab.Options{Binary: binary}).Nodes[0]
	newSite(t, node, "true")
	shell := terraformlab.New(t, node, binary, "testdata")
	shell.Env = append(shell.Env, "TF_VAR_endpoint="+node.Endpoint(), "AWS_EC2_METADATA_DISABLED=true")
	shell.Terraform("apply -auto-approve")
	shell.Terraform("plan -detailed-exitcode")
	shell.Terraform("apply -auto-approve -var step=2")
	shell.Terraform("plan -detailed-exitcode -var step=2")
	shell.Terraform("destroy -auto-approve")
}
