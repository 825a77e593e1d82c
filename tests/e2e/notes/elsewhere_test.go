package notes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/noteslab"
)

// expand writes a copy of one of the example's files with its ${...} values, and returns the path.
func (d *deployment) expand(t *testing.T, file string) string {
	pairs := []string{"${NOTES_IMAGE}", d.Repository.Value + ":v1"}
	for name, value := range d.Environment.Value {
		pairs = append(pairs, "${"+name+"}", value)
	}
	text := elblab.Try(os.ReadFile(filepath.Join(d.Root, "examples", "notes", file))).Must(t)
	path := filepath.Join(t.TempDir(), file)
	require.NoError(t, os.WriteFile(path, []byte(strings.NewReplacer(pairs...).Replace(string(text))), 0o600))
	return path
}

// createRole creates a role with the application's policy, and returns its ARN.
func (d *deployment) createRole(name, service string) string {
	trust := `{"Statement":{"Effect":"Allow","Action":["sts:AssumeRole","sts:TagSession"],"Principal":{"Service":"` +
		service + `"}}}`
	return d.Run(fmt.Sprintf(`
		aws iam create-role --role-name %[1]s --assume-role-policy-document '%[2]s' --query Role.Arn --output text
		policy=$(aws iam get-role-policy --role-name notes-app --policy-name notes --query PolicyDocument --output json)
		aws iam put-role-policy --role-name %[1]s --policy-name notes --policy-document "$policy"`, name, trust))
}

// securityGroup returns the id of one of the example's groups.
func (d *deployment) securityGroup(name string) string {
	return d.Run("aws ec2 describe-security-groups --query 'SecurityGroups[0].GroupId' --output text " +
		"--filters Name=group-name,Values=" + name)
}

// admit opens a port of one of the example's groups until the end of a test.
func (d *deployment) admit(t *testing.T, group string, port int, cidr string) {
	rule := fmt.Sprintf("--group-id %s --protocol tcp --port %d --cidr %s", d.securityGroup(group), port, cidr)
	d.Run("aws ec2 authorize-security-group-ingress " + rule)
	t.Cleanup(func() { d.Run("aws ec2 revoke-security-group-ingress " + rule) })
}

func (d *deployment) publicSubnets() []string {
	return strings.Fields(d.Run("aws ec2 describe-subnets --query 'Subnets[].SubnetId' --output text " +
		"--filters Name=cidr-block,Values=10.20.0.0/24,10.20.1.0/24"))
}

func (d *deployment) runOnEKS(t *testing.T, lab *ekslab.Lab) {
	d.admit(t, "notes-database", 5432, "10.20.0.0/16")
	lab.Subnets = aws.StringSlice(d.publicSubnets())
	cluster := lab.Create(t, lab.Creation("notes"))
	cluster.AddAddon(t, "eks-pod-identity-agent")
	d.Run("aws eks create-pod-identity-association --cluster-name notes --namespace default " +
		"--service-account notes --role-arn " + d.createRole("notes-pod", "pods.eks.amazonaws.com"))
	cluster.AddNodes(t, cluster.Nodegroup("nodes", 1))

	manifest := d.expand(t, "kubernetes.yaml")
	host := cluster.Shell(t, `kubectl apply -f `+manifest+` >&2
		kubectl rollout status --timeout 3m deployment/notes >&2 || { kubectl logs deployment/notes >&2; exit 1; }
		kubectl wait --timeout 1m --for 'jsonpath={.status.loadBalancer.ingress[0].hostname}' service/notes >&2
		kubectl get service notes -o 'jsonpath={.status.loadBalancer.ingress[0].hostname}'`)
	d.useApplication(t, "http://"+host+"/", host+":80")

	cluster.Shell(t, "kubectl delete -f "+manifest)
	cluster.Delete(t)
}

func (d *deployment) runOnInstance(t *testing.T) {
	require.FileExists(t, *debian, "-debian")
	imported := d.Node.Spinifex("images", "import", *debian)
	require.Zero(t, imported.Status, imported.Stderr)
	d.admit(t, "notes-app", 8080, machinelab.Router+"/32")
	d.createRole("notes-instance", "ec2.amazonaws.com")
	bundle := noteslab.Pack(t, "app.tar.gz", noteslab.ApplicationFiles(d.Root)...)
	d.Run(fmt.Sprintf(`aws s3 cp %s s3://%s/notes/app.tar.gz
		aws iam create-instance-profile --instance-profile-name notes
		aws iam add-role-to-instance-profile --instance-profile-name notes --role-name notes-instance`,
		bundle, d.Environment.Value["NOTES_BUCKET"]))

	instance := d.Run(strings.Join([]string{
		"aws ec2 run-instances --instance-type t3.small --associate-public-ip-address",
		"--image-id", strings.TrimSpace(imported.Stdout),
		"--subnet-id", d.publicSubnets()[0],
		"--security-group-ids", d.securityGroup("notes-app"),
		"--iam-instance-profile Name=notes",
		"--user-data file://" + d.expand(t, "user-data.sh"),
		"--query 'Instances[0].InstanceId' --output text",
	}, " "))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(d.Node.Spinifex("machines", "logs", instance).Stdout)
			t.Log(d.Node.Spinifex("machines", "exec", instance, "--", "journalctl", "-u", "notes", "-n", "40").Stdout)
		}
		d.Run("aws ec2 terminate-instances --instance-ids " + instance)
		d.Run("aws ec2 wait instance-terminated --instance-ids " + instance)
	})
	d.Run("aws ec2 wait instance-running --instance-ids " + instance)
	address := d.Run("aws ec2 describe-instances --query 'Reservations[0].Instances[0].PublicIpAddress' " +
		"--output text --instance-ids " + instance)
	d.useApplication(t, "http://"+address+":8080/", address+":8080")
}
