package noteslab

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/terraformlab"
)

type output[T any] struct {
	Value T `json:"value"`
}

// Outputs are the outputs of the example's Terraform configuration.
type Outputs struct {
	URL          output[string]            `json:"url"`
	LoadBalancer output[string]            `json:"load_balancer"`
	Repository   output[string]            `json:"repository"`
	Environment  output[map[string]string] `json:"environment"`
}

// Deployment is a user's shell in a copy of the example's Terraform directory.
type Deployment struct {
	Outputs
	*terraformlab.Shell
	t *testing.T
}

// New returns a Deployment whose shell uses the first node. It deploys nothing yet.
func New(t *testing.T, lab *machinelab.Lab, binary string) *Deployment {
	example := filepath.Join(elblab.Try(process.Root()).Must(t), "examples", "notes", "terraform")
	d := &Deployment{t: t, Shell: terraformlab.New(t, lab.Nodes[0], binary, example)}
	t.Cleanup(d.explainFailure)
	return d
}

// ReadOutputs updates Outputs.
func (d *Deployment) ReadOutputs() {
	require.NoError(d.t, json.Unmarshal([]byte(d.Run("terraform output -json")), &d.Outputs))
}

// PushImage builds the application's image and pushes it to the repository, which must exist.
func (d *Deployment) PushImage() {
	d.ReadOutputs()
	d.Run(fmt.Sprintf(`skopeo copy --dest-creds "AWS:$(aws ecr get-login-password)" docker-archive:%s docker://%s:v1`,
		BuildImage(d.t, d.Root), d.Repository.Value))
}

func (d *Deployment) explainFailure() {
	if !d.t.Failed() {
		return
	}
	const events = "--query 'services[].events[:10].message'"
	d.t.Log(d.Try("aws ecs describe-services --cluster notes --services notes " + events))
	d.t.Log(d.Try("aws logs tail /ecs/notes | tail -n 40"))
}
