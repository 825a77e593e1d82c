package clients

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// The gateway is a process of its own, so the responses depend on the rights of its role.
func TestCustomResource_ProviderFromSAMTemplate(t *testing.T) {
	w := startWorkstation(t, ".", machinelab.Options{Apart: true})
	w.cloud.AwaitFormats()
	stack := w.Create("custom", w.File("testdata/custom.yaml"), stacklab.Parameter("Name", "first"))
	assert.Equal(t, map[string]string{"ID": "first", "Size": "'5'", "Signals": `{"provider":"ready"}`}, stack.Outputs())

	stack.Update("", stacklab.Parameter("Name", "second"))
	assert.Equal(t, "second", stack.Output("ID"))
	function := stack.PhysicalID("Provider")
	w.cloud.AwaitLog(function, "Delete first")

	stack.Delete()
	w.assertNoFunctionsOrAPIs()
}

func TestSAM_DeployAndDelete(t *testing.T) {
	testkit.RequireFull(t)
	w := startWorkstation(t, "examples/sam", machinelab.Options{})
	const deploy = "sam deploy --stack-name greeter --resolve-s3 --capabilities CAPABILITY_IAM"
	w.run(deploy)
	stack := w.Stack("greeter")
	assert.Equal(t, "Hello, world!", w.run(curl(stack, "/hello/world")))
	assert.Contains(t, w.run(deploy+" --no-fail-on-empty-changeset"), "No changes to deploy")

	w.run(deploy + " --parameter-overrides Greeting=Welcome")
	assert.Equal(t, "Welcome, world!", w.run(curl(stack, "/hello/world")))

	w.run("sam delete --stack-name greeter --no-prompts")
	stack.Await("DELETE_COMPLETE")
	w.assertNoFunctionsOrAPIs()
}
