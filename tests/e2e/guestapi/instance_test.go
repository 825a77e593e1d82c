//go:build debian

package guestapi

import (
	"encoding/base64"
	"flag"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

var debian = flag.String("debian", "", "the Debian image `file` that internal/debianimage has built")

// userData stores an object from each place where programs run. Each has the value of AWS_ENDPOINT_URL there.
const userData = `#!/bin/sh
set -ex
cat >/usr/local/bin/store <<'END'
#!/bin/sh
echo "$AWS_ENDPOINT_URL" | aws s3 cp - s3://BUCKET/$1
END
chmod +x /usr/local/bin/store
store user-data
systemd-run --wait /usr/local/bin/store service
env -i /bin/su -l admin -c 'store login'
env -u AWS_ENDPOINT_URL store amazon
env -i curl -sS https://sts.us-east-1.amazonaws.com | grep Missing
test "$(grep -c BEGIN "$AWS_CA_BUNDLE")" -gt 50
store done
`

func TestDebianInstance(t *testing.T) {
	require.FileExists(t, *debian, "-debian")
	c := startCloud(t)
	imported := c.node.Spinifex("images", "import", *debian)
	require.Zero(t, imported.Status, imported.Stderr)
	c.newRole("ec2")
	identities := iam.New(c.node.Session())
	must(identities.CreateInstanceProfile(&iam.CreateInstanceProfileInput{InstanceProfileName: new("app")}))
	must(identities.AddRoleToInstanceProfile(&iam.AddRoleToInstanceProfileInput{
		InstanceProfileName: new("app"), RoleName: new("ec2"),
	}))
	v := newVPC(t, c.node)
	bucket := c.newBucket("aws:SourceIp", v.addNAT())
	script := strings.Replace(userData, "BUCKET", bucket, 1)
	id := must(v.RunInstances(&ec2.RunInstancesInput{
		ImageId: new(strings.TrimSpace(imported.Stdout)), InstanceType: new("t3.small"), SubnetId: v.private.id,
		MinCount: new(int64(1)), MaxCount: new(int64(1)),
		IamInstanceProfile: &ec2.IamInstanceProfileSpecification{Name: new("app")},
		MetadataOptions:    &ec2.InstanceMetadataOptionsRequest{HttpTokens: new("required")},
		UserData:           new(base64.StdEncoding.EncodeToString([]byte(script))),
	})).Instances[0].InstanceId

	machinelab.Await(t, func() (bool, string) {
		console := c.node.Spinifex("machines", "logs", *id).Stdout
		return strings.Contains(console, "finished at"), console
	})
	const url = "https://" + apiHost
	endpoints := map[string]string{"user-data": url, "service": url, "login": url, "amazon": "", "done": url}
	for key, want := range endpoints {
		got, _ := c.object(bucket, key)
		assert.Equal(t, want+"\n", got, key)
	}
	if t.Failed() {
		t.Log(machinelab.Shell(t, c.node, *id, "cat /var/log/cloud-init-output.log"))
	}
}
