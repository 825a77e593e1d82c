package vpc

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	apiURL    = "https://api.us-east-1.spinifex.internal"
	amazonURL = "https://s3.us-east-1.amazonaws.com"
	content   = "the object's content"
)

func newS3(lab *lambdalab.Lab) *s3.S3 {
	return s3.New(lab.Node.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
}

// presignObject stores an object in a new bucket, and returns its presigned URL below an endpoint.
func presignObject(lab *lambdalab.Lab, bucket, endpoint string) string {
	client := newS3(lab)
	must(client.CreateBucket(&s3.CreateBucketInput{Bucket: &bucket}))
	must(client.PutObject(&s3.PutObjectInput{Bucket: &bucket, Key: new("key"), Body: strings.NewReader(content)}))
	signer := s3.New(lab.Node.Session(), aws.NewConfig().WithEndpoint(endpoint))
	request, _ := signer.GetObjectRequest(&s3.GetObjectInput{Bucket: &bucket, Key: new("key")})
	return must(request.Presign(time.Hour))
}

func testOutsideVPC(t *testing.T, lab *lambdalab.Lab) {
	const function = "outside"
	lab.Deploy(function, lambdalab.Behavior{})
	env := lab.Echo(function, "{}").Env
	assert.Equal(t, apiURL, env["AWS_ENDPOINT_URL"])
	assert.NotEmpty(t, env["AWS_CA_BUNDLE"])
	assert.NotEmpty(t, env["NODE_EXTRA_CA_CERTS"])
	assert.Equal(t, content, awaitBody(lab, function, presignObject(lab, "by-own-name", apiURL)))
	assert.Equal(t, content, awaitBody(lab, function, presignObject(lab, "by-amazons-name", amazonURL)))

	outside := must(net.Listen("tcp", machinelab.Router+":0"))
	serveClientAddress(t, outside)
	assert.Equal(t, lab.Hosts[0].Addr, awaitBody(lab, function, "http://"+outside.Addr().String()))

	toNode := lab.Echo(function, lambdalab.Do(lambdalab.Behavior{Dial: lab.Node.Gateway}))
	assert.Contains(t, toNode.Error, "timeout", "the node's own port")

	networks := ec2.New(lab.Node.Session())
	assert.Empty(t, must(networks.DescribeNetworkInterfaces(nil)).NetworkInterfaces)
	for _, vpc := range must(networks.DescribeVpcs(nil)).Vpcs {
		assert.True(t, *vpc.IsDefault, vpc.String())
	}
}

func testAfterCrash(t *testing.T, lab *lambdalab.Lab) {
	const function = "survivor"
	lab.Deploy(function, lambdalab.Behavior{})
	url := presignObject(lab, "survivor", apiURL)
	require.Equal(t, content, awaitBody(lab, function, url))
	lab.Node.Kill()
	lab.Node.Start()
	lab.Node.WaitReady()
	lab.Use(lab.Node)
	assert.Equal(t, content, awaitBody(lab, function, url))
}
