//go:build debian

package instances

import (
	"encoding/base64"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// registryUserData pushes an image to ECR with the instance's role, and pulls it by both forms of its URI.
const registryUserData = `#!/bin/bash
set -euxo pipefail
exec >/var/log/registry.log 2>&1
uri=$(aws ecr create-repository --repository-name web --query repository.repositoryUri --output text)
amazon=${uri/spinifex.internal/amazonaws.com}
for name in "$uri" "$amazon"; do
	aws ecr get-login-password | docker login --username AWS --password-stdin "${name%%/*}"
done
tar -C /bin -c busybox | docker import - "$uri:v1"
docker push "$uri:v1"
docker rmi "$uri:v1"
for name in "$uri" "$amazon"; do
	docker pull "$name:v1"
	docker run --rm "$name:v1" /busybox echo "$name" >>/var/pulled
	docker rmi "$name:v1"
done
`

// TestDebianRegistryAndDatabase uses other services from an instance, and through it.
func TestDebianRegistryAndDatabase(t *testing.T) {
	require.FileExists(t, *debian, "-debian")
	lab := rdslab.Start(t, machinelab.Options{Binary: binary})
	image := importImage(t, lab.Nodes[0], *debian, "debian")
	owner := rdslab.NewUser(t, lab, "shop")
	identities := iam.New(owner.Node.Session())
	owner.Call(identities, `CreateRole RoleName=app AssumeRolePolicyDocument={"Statement":{"Effect":"Allow",`+
		`"Action":"sts:AssumeRole","Principal":{"Service":"ec2.amazonaws.com"}}}`)
	owner.Call(identities, `PutRolePolicy RoleName=app PolicyName=ecr `+
		`PolicyDocument={"Statement":{"Effect":"Allow","Action":"ecr:*","Resource":"*"}}`)
	owner.Call(identities, "CreateInstanceProfile InstanceProfileName=app")
	owner.Call(identities, "AddRoleToInstanceProfile InstanceProfileName=app RoleName=app")
	instance := owner.Call(ec2.New(owner.Node.Session()), "RunInstances MinCount=1 MaxCount=1 InstanceType=t3.small "+
		`IamInstanceProfile={"Name":"app"} ImageId=%s UserData=%s`,
		image, base64.StdEncoding.EncodeToString([]byte(registryUserData))).Get("Instances[0].InstanceId")
	db := owner.Create("shop", "PubliclyAccessible=false BackupRetentionPeriod=0")
	machinelab.Await(t, func() (bool, string) {
		console := owner.Node.Spinifex("machines", "logs", instance).Stdout
		return strings.Contains(console, "finished at"), console
	})

	t.Run("DockerPull", func(t *testing.T) {
		registry := owner.Node.Account + ".dkr.ecr.us-east-1."
		assert.Equal(t, registry+"spinifex.internal/web\n"+registry+"amazonaws.com/web\n",
			machinelab.Shell(t, owner.Node, instance, "touch /var/pulled; cat /var/pulled"),
			machinelab.Shell(t, owner.Node, instance, "cat /var/log/registry.log"))
	})
	t.Run("PortForwarding", func(t *testing.T) {
		u := &user{t: t, node: owner.Node}
		session := u.awaitTunnel(u.connect("aws", "--endpoint-url", u.node.Endpoint(), "ssm", "start-session",
			"--target", instance, "--document-name", remotePortDocument,
			"--parameters", "host="+db.Host+",portNumber="+db.Port))
		_, port, _ := strings.Cut(session.address, ":")
		psql := exec.CommandContext(t.Context(), rdslab.Tool("psql"), "-XAt", "-c", "SELECT repeat('x', 1000000)")
		psql.Env = []string{
			"PGHOSTADDR=127.0.0.1", "PGPORT=" + port, "PGDATABASE=app",
			"PGUSER=" + db.User, "PGPASSWORD=" + db.Password,
			"PGHOST=" + db.Host, "PGSSLMODE=verify-full", "PGSSLROOTCERT=" + owner.CA, "PGCONNECT_TIMEOUT=30",
		}
		out, err := psql.CombinedOutput()
		require.NoError(t, err, "%s\n%s", out, session.screen.String())
		assert.Equal(t, 1_000_000, strings.Count(string(out), "x"))
	})
}
