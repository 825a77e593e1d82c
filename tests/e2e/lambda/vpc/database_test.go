package vpc

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/aws/aws-sdk-go/service/s3"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestUpload_IsImportedIntoPostgreSQL(t *testing.T) {
	testkit.RequireFull(t)
	postgres := rdslab.Release(catalog.Postgres).Packages()
	lab := lambdalab.Start(t, machinelab.Options{Binary: binary, Appliances: [][]string{postgres}})
	user := rdslab.NewUser(t, lab.Lab, "shop")
	lab.Use(user.Node)
	lab.Role = lab.CreateRole("importer", "s3:GetObject", "logs:*", "ec2:*NetworkInterface*", "ec2:Describe*")
	database := user.Create("orders", "PubliclyAccessible=true")
	database.Until("1", "SELECT 1")
	database.SQL("CREATE TABLE uploads (key text PRIMARY KEY, content text)")

	// The database has the default group of the default VPC, which lets in its own members.
	n := network{EC2: ec2.New(user.Node.Session())}
	group := must(n.DescribeSecurityGroups(nil)).SecurityGroups[0]
	n.id = group.VpcId
	n.addS3Endpoint()
	program := must(os.ReadFile(filepath.Join(filepath.Dir(binary), "importer")))
	function := lab.Deploy("importer", lambdalab.Behavior{}, inVPC(&user.Subnets[0], group.GroupId),
		func(in *lambda.CreateFunctionInput) {
			in.Code.ZipFile = lambdalab.Zip(t, map[string]string{
				"bootstrap": string(program), "ca.pem": string(must(os.ReadFile(user.CA))),
			})
			in.Environment.Variables = aws.StringMap(map[string]string{
				"PGHOST": database.Host, "PGUSER": database.User, "PGPASSWORD": database.Password, "PGDATABASE": "app",
				"PGSSLMODE": "verify-full", "PGSSLROOTCERT": "/var/task/ca.pem",
			})
		})
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(strings.Join(lab.LogLines("importer"), "\n"))
		}
	})
	lab.Permit("importer", "s3.amazonaws.com")

	objects := newS3(lab)
	bucket := new("uploads")
	must(objects.CreateBucket(&s3.CreateBucketInput{Bucket: bucket}))
	trigger := &s3.LambdaFunctionConfiguration{
		LambdaFunctionArn: &function, Events: aws.StringSlice([]string{s3.EventS3ObjectCreated}),
	}
	must(objects.PutBucketNotificationConfiguration(&s3.PutBucketNotificationConfigurationInput{
		Bucket: bucket,
		NotificationConfiguration: &s3.NotificationConfiguration{
			LambdaFunctionConfigurations: []*s3.LambdaFunctionConfiguration{trigger},
		},
	}))
	must(objects.PutObject(&s3.PutObjectInput{Bucket: bucket, Key: new("order"), Body: strings.NewReader(content)}))
	database.Until(content, "SELECT content FROM uploads WHERE key = 'order'")
}
