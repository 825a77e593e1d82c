package conformance

import (
	"strings"
	"testing"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// binary is the path of spinifex, built once for the tests of this package.
var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// TestConformance has each client and each reading of the models use one cloud, with an account of its own.
func TestConformance(t *testing.T) {
	env := []string{"SPINIFEX_OUTBOUND_ALLOWED_NETWORKS=127.0.0.1/32"} // the OIDC issuer of tourSTS
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: env})
	for name, test := range map[string]func(*testing.T, *cloud.Node){
		"Boto3": boto3, "ClientsAgree": clientsAgree, "CLIIdentity": cliIdentity, "ExampleOfEC2": exampleOfEC2, "ExamplesOfPages": examplesOfPages, "OtherRegions": otherRegions,
		"EveryOperationThroughTheSDK": everyOperationThroughTheSDK, "InputsThatTheModelForbids": forbiddenInputs, "TheWholeAPIByItsModels": wholeAPI,
		"Policies": policies, "TerraformEC2": replayEC2, "TerraformELB": replayELB, "TerraformIAM": replayIAM, "TerraformRoute53": replayRoute53, "TerraformUnserved": unservedCalls,
		"S3Tour": tourS3, "S3Boto3": s3Boto3, "S3Names": s3Names, "RecreatedPrincipals": recreatedPrincipals,
		"S3LockedAccount": s3LockedAccount,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := node.As(t, node.CreateAccount(name))
			testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) { // what an account has from the beginning
				got := n.Send("ec2", "POST", "/", "application/x-www-form-urlencoded; charset=utf-8", "Action=DescribeVpcs&Version=2016-11-15")
				return strings.Contains(got.Body, "<isDefault>true"), got.Body
			})
			test(t, n)
		})
	}
}
