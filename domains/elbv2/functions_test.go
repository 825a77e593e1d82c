package elbv2

import (
	"context"
	"strings"
	"testing"

	"github.com/mulgadc/spinifex/foundation/aws"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
)

// functionPolicies lets target groups invoke every function but "private".
type functionPolicies struct{ aws.Invoker }

func (functionPolicies) Invoke(_ context.Context, as aws.Identity, _, _ string, in any) (any, error) {
	function := *in.(*lambda.InvocationRequest).FunctionName
	if !as.NeedsPolicy || kindOf(as.SourceARN) != kindGroup || strings.HasSuffix(function, ":private") {
		return nil, aws.Errorf("AccessDeniedException", "no")
	}
	return &lambda.InvocationResponse{}, nil
}

func TestFunctionGroup_API(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deps.Calls = functionPolicies{r.deps.Calls}
		for _, name := range []string{"one", "two", "private"} {
			r.vars[name] = "arn:aws:lambda:r-1:" + account + ":function:" + name
		}
		r.script("functions.txt")
	})
}
