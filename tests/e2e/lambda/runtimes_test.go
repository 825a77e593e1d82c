package lambda

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary string

func interpreters() []string {
	if testkit.Full() {
		return []string{
			"python3.9", "python3.10", "python3.11", "python3.12", "python3.13", "python3.14", "python3.15",
			"nodejs20.x", "nodejs22.x", "nodejs24.x", "nodejs26.x",
		}
	}
	return []string{"python3.13", "nodejs24.x"}
}

func TestMain(m *testing.M) {
	cloud.Main(m, &binary, lambdalab.Runtimes(slices.Concat(interpreters(), javas(), emulators())...))
}

const (
	bucket = "runtimes"

	pythonHandler = `
import os, sys
import boto3, cfnresponse, greeting

def handler(event, context):
    if event.get("Fail"):
        raise ValueError(event["Fail"])
    print("handling", event["Key"])
    boto3.client("s3").put_object(Bucket="runtimes", Key=event["Key"], Body=event["Body"].encode())
    boto3.client("sts", verify=True).get_caller_identity()  # ignores AWS_CA_BUNDLE
    return {"Runtime": "python%d.%d" % sys.version_info[:2], "Layer": greeting.text, "Body": event["Body"],
            "Function": context.function_name, "Wrapped": os.environ["WRAPPED"]}
`
	moduleHandler = `
import { S3Client, PutObjectCommand } from "@aws-sdk/client-s3";
import greeting from "greeting";
import "./commonjs.cjs";

export const handler = async (event, context) => {
  if (event.Fail) throw new RangeError(event.Fail);
  console.log("handling", event.Key);
  await new S3Client().send(new PutObjectCommand({ Bucket: "runtimes", Key: event.Key, Body: event.Body }));
  return { Runtime: "nodejs" + parseInt(process.versions.node) + ".x", Layer: greeting.text, Body: event.Body,
    Function: context.functionName, Wrapped: process.env.WRAPPED };
};
`
	commonJS = `require("@aws-sdk/client-lambda"); require("cfn-response"); require("greeting");`

	streamingHandler = `
exports.handler = awslambda.streamifyResponse(async (event, stream) => {
  stream.write("one ");
  stream.end("two");
});
`
)

func TestRuntimes_RunFunctions(t *testing.T) {
	lab := lambdalab.Start(t, machinelab.Options{Binary: binary})
	objects := s3.New(lab.Node.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
	_, err := objects.CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})
	require.NoError(t, err)
	layer, err := lab.Lambda.PublishLayerVersion(&lambda.PublishLayerVersionInput{
		LayerName: new("greeting"),
		Content: &lambda.LayerVersionContentInput{ZipFile: lambdalab.Zip(t, map[string]string{
			"python/greeting.py":                    `text = "hello"`,
			"nodejs/node_modules/greeting/index.js": `exports.text = "hello";`,
			"wrapper":                               "#!/bin/bash\nWRAPPED=yes exec \"$@\"\n",
		})},
	})
	require.NoError(t, err)

	t.Run("Go with the AWS CLI", func(t *testing.T) { checkGo(t, lab.For(t)) })
	for _, runtime := range interpreters() {
		t.Run(runtime, func(t *testing.T) { checkInterpreter(t, lab.For(t), objects, runtime, layer.LayerVersionArn) })
		if testkit.IncludeFull(t, runtime+" cfn-response") {
			t.Run(runtime+" cfn-response", func(t *testing.T) { checkCustomResource(t, lab.For(t), runtime) })
		}
	}
	for _, runtime := range javas() {
		t.Run(runtime, func(t *testing.T) { checkJava(t, lab.For(t), runtime) })
	}
	for _, name := range emulators() {
		t.Run(name, func(t *testing.T) { checkEmulator(t, lab.For(t)) })
	}
	t.Run("Node.js streams", func(t *testing.T) { checkStreaming(t, lab.For(t)) })
	t.Run("extension", func(t *testing.T) { checkExtension(t, lab.For(t)) })
	t.Run("public layer", func(t *testing.T) { checkPublicLayer(t, lab.For(t)) })
	t.Run("image from ECR", func(t *testing.T) { checkImage(t, lab.For(t)) })
}

func checkGo(t *testing.T, lab *lambdalab.Lab) {
	code, response := filepath.Join(t.TempDir(), "code.zip"), filepath.Join(t.TempDir(), "response")
	require.NoError(t, os.WriteFile(code, lab.Code, 0o600))
	for _, args := range [][]string{
		{
			"lambda", "create-function", "--function-name", "go", "--runtime", "provided.al2023", "--timeout", "30",
			"--handler", "bootstrap", "--role", lab.Role, "--zip-file", "fileb://" + code,
		},
		{"lambda", "invoke", "--function-name", "go", response},
	} {
		result := lab.Node.AWS(args...)
		require.Zero(t, result.Status, result.Stderr)
	}
	text, err := os.ReadFile(response)
	require.NoError(t, err)
	var echo lambdalab.Echo
	require.NoError(t, json.Unmarshal(text, &echo), "%s", text)
	assert.Equal(t, "/var/task", echo.Env["LAMBDA_TASK_ROOT"], "%s", text)

	shell := lab.Echo("go", lambdalab.Do(lambdalab.Behavior{Shell: "id -un; locale charmap"}))
	assert.Equal(t, "sbx_user1051\nUTF-8\n", shell.Output, shell.Error)

	lab.Deploy("al2", lambdalab.Behavior{}, func(in *lambda.CreateFunctionInput) { in.Runtime = new("provided.al2") })
	assert.Equal(t, "/var/task", lab.Echo("al2", lambdalab.Do(lambdalab.Behavior{})).Env["LAMBDA_TASK_ROOT"])
}

func checkInterpreter(t *testing.T, lab *lambdalab.Lab, objects *s3.S3, runtime string, layer *string) {
	files, errorType := map[string]string{"index.py": pythonHandler}, "ValueError"
	if strings.HasPrefix(runtime, "nodejs") {
		files, errorType = map[string]string{"index.mjs": moduleHandler, "commonjs.cjs": commonJS}, "RangeError"
	}
	name := strings.ReplaceAll(runtime, ".", "")
	lab.Deploy(name, lambdalab.Behavior{}, lab.Source(runtime, "index.handler", files),
		func(in *lambda.CreateFunctionInput) {
			in.Layers = []*string{layer}
			in.Timeout = aws.Int64(120)
			in.MemorySize = aws.Int64(256)
			wrapper := map[string]*string{"AWS_LAMBDA_EXEC_WRAPPER": new("/opt/wrapper")}
			in.Environment = &lambda.Environment{Variables: wrapper}
		})

	// The event and the response take several reads, and have characters of several bytes.
	body := strings.Repeat("größe ", 50_000)
	var got struct{ Runtime, Layer, Body, Function, Wrapped string }
	lab.Call(name, map[string]string{"Key": name, "Body": body}, &got)
	assert.Equal(t, runtime, got.Runtime)
	assert.Equal(t, "hello", got.Layer)
	assert.Equal(t, name, got.Function)
	assert.Equal(t, "yes", got.Wrapped)
	assert.True(t, got.Body == body, "the response differs from the event")
	object, err := objects.GetObject(&s3.GetObjectInput{Bucket: new(bucket), Key: &name})
	require.NoError(t, err)
	defer object.Body.Close()
	stored, err := io.ReadAll(object.Body)
	require.NoError(t, err)
	assert.True(t, string(stored) == body, "the object differs from the event")
	lab.AwaitLog(name, "handling "+name)

	failed := lab.Invoke(name, map[string]string{"Fail": "on purpose"})
	assert.Equal(t, "Unhandled", aws.StringValue(failed.FunctionError))
	var failure struct{ ErrorType, ErrorMessage string }
	require.NoError(t, json.Unmarshal(failed.Payload, &failure))
	assert.Equal(t, errorType, failure.ErrorType)
	assert.Equal(t, "on purpose", failure.ErrorMessage)

	lab.Deploy(name+"-missing", lambdalab.Behavior{}, lab.Source(runtime, "missing.handler", files))
	assert.Contains(t, string(lab.Invoke(name+"-missing", "{}").Payload), "Runtime.ImportModuleError")
}

func checkStreaming(t *testing.T, lab *lambdalab.Lab) {
	files := map[string]string{"index.js": streamingHandler}
	lab.Deploy("streams", lambdalab.Behavior{}, lab.Source("nodejs24.x", "index.handler", files))
	for range 2 {
		assert.Equal(t, "one two", string(lab.Invoke("streams", "{}").Payload))
	}
}
