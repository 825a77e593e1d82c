package concurrency

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestInvoke_OneProcess(t *testing.T) { testOneNode(t, machinelab.Options{Binary: binary}) }

func TestInvoke_SeparateRoles(t *testing.T) {
	testkit.RequireFull(t)
	testOneNode(t, machinelab.Options{Binary: binary, Apart: true})
}

func testOneNode(t *testing.T, options machinelab.Options) {
	lab := lambdalab.Start(t, options)
	if options.Apart {
		lab.AwaitFormats()
	}
	lab.Deploy("f", lambdalab.Behavior{})
	t.Run("parameters", func(t *testing.T) { testParameters(t, lab.For(t)) })
	t.Run("reserved", func(t *testing.T) { testReserved(t, lab.For(t)) })
	t.Run("streamed", func(t *testing.T) { testStreamed(t, lab.For(t)) })
	t.Run("other account", func(t *testing.T) { testOtherAccount(t, lab.For(t)) })
	t.Run("provisioned", func(t *testing.T) { testProvisioned(t, lab.For(t)) })
	t.Run("metrics", func(t *testing.T) { testMetrics(t, lab.For(t)) })
	t.Run("weighted alias", func(t *testing.T) { testWeightedAlias(t, lab.For(t)) })
	if options.Apart {
		t.Run("long silence", func(t *testing.T) { testLongSilence(t, lab.For(t)) })
	}
}

func event(t *testing.T, b lambdalab.Behavior) []byte {
	payload, err := json.Marshal(lambdalab.Do(b))
	require.NoError(t, err)
	return payload
}

func testParameters(t *testing.T, lab *lambdalab.Lab) {
	out, err := lab.Lambda.Invoke(&lambda.InvokeInput{
		FunctionName:  new("f"),
		LogType:       new(lambda.LogTypeTail),
		ClientContext: new(base64.StdEncoding.EncodeToString([]byte("{\n\"custom\": {}}"))),
	})
	require.NoError(t, err)
	assert.Equal(t, "$LATEST", *out.ExecutedVersion)
	var echo lambdalab.Echo
	require.NoError(t, json.Unmarshal(out.Payload, &echo))
	assert.Equal(t, `{"custom":{}}`, echo.ClientContext)
	assert.Contains(t, echo.TraceID, "Root=1-")
	tail, err := base64.StdEncoding.DecodeString(*out.LogResult)
	require.NoError(t, err)
	assert.Contains(t, string(tail), "REPORT RequestId: "+echo.RequestID)

	out, err = lab.Lambda.Invoke(&lambda.InvokeInput{FunctionName: new("f"), InvocationType: new("DryRun")})
	require.NoError(t, err)
	assert.EqualValues(t, 204, *out.StatusCode)

	large := []byte(`"` + strings.Repeat("x", 6<<20) + `"`)
	for code, in := range map[string]*lambda.InvokeInput{
		lambda.ErrCodeResourceNotFoundException:      {FunctionName: new("f"), Qualifier: new("absent")},
		lambda.ErrCodeInvalidRequestContentException: {FunctionName: new("f"), Payload: []byte("{")},
		"RequestEntityTooLargeException":             {FunctionName: new("f"), Payload: large},
	} {
		_, err := lab.Lambda.Invoke(in)
		assert.ErrorContains(t, err, code)
	}
}

func testReserved(t *testing.T, lab *lambdalab.Lab) {
	lab.Deploy("limited", lambdalab.Behavior{}, func(in *lambda.CreateFunctionInput) { in.Timeout = aws.Int64(900) })
	direct := client(lab.Node)
	plain := &lambda.InvokeInput{FunctionName: new("limited")}
	reserve(lab, "limited", 0)
	_, err := direct.Invoke(plain)
	requireReservedThrottle(t, err)

	// The invocation keeps its slot after its client has disconnected.
	reserve(lab, "limited", 1)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	slow := &lambda.InvokeInput{FunctionName: new("limited"), Payload: event(t, lambdalab.Behavior{Sleep: time.Hour})}
	left := make(chan error, 1)
	go func() {
		_, err := direct.InvokeWithContext(ctx, slow)
		left <- err
	}()
	lab.AwaitEvent("limited", "Sleep")
	disconnect()
	require.ErrorContains(t, <-left, "RequestCanceled")
	_, err = direct.Invoke(plain)
	requireReservedThrottle(t, err)

	reserve(lab, "limited", 2)
	_, err = direct.Invoke(plain)
	require.NoError(t, err)
	reserve(lab, "limited", 1)
	_, err = direct.Invoke(plain)
	requireReservedThrottle(t, err)
}

func testStreamed(t *testing.T, lab *lambdalab.Lab) {
	for _, failure := range []string{"", "on purpose"} {
		out, err := lab.Lambda.InvokeWithResponseStream(&lambda.InvokeWithResponseStreamInput{
			FunctionName: new("f"),
			Payload:      event(t, lambdalab.Behavior{Stream: []string{"one", "two"}, Fail: failure}),
		})
		require.NoError(t, err)
		var text string
		var end *lambda.InvokeWithResponseStreamCompleteEvent
		for received := range out.GetStream().Events() {
			switch received := received.(type) {
			case *lambda.InvokeResponseStreamUpdate:
				text += string(received.Payload)
			case *lambda.InvokeWithResponseStreamCompleteEvent:
				end = received
			}
		}
		require.NoError(t, out.GetStream().Close())
		assert.Equal(t, "onetwo", text)
		require.NotNil(t, end)
		assert.Equal(t, failure != "", end.ErrorCode != nil)
		assert.Contains(t, aws.StringValue(end.ErrorDetails), failure)
	}
}

func testOtherAccount(t *testing.T, lab *lambdalab.Lab) {
	function, err := lab.Lambda.GetFunctionConfiguration(&lambda.GetFunctionConfigurationInput{FunctionName: new("f")})
	require.NoError(t, err)
	key := lab.Node.CreateAccount("other")
	other := client(lab.Node.As(t, key))
	in := &lambda.InvokeInput{FunctionName: function.FunctionArn}
	_, err = other.Invoke(in)
	require.ErrorContains(t, err, "AccessDenied")
	lab.Permit("f", key.Account)
	_, err = other.Invoke(in)
	assert.NoError(t, err)
}

func testProvisioned(t *testing.T, lab *lambdalab.Lab) {
	version, err := lab.Lambda.PublishVersion(&lambda.PublishVersionInput{FunctionName: new("f")})
	require.NoError(t, err)
	_, err = lab.Lambda.PutProvisionedConcurrencyConfig(&lambda.PutProvisionedConcurrencyConfigInput{
		FunctionName:                    new("f"),
		Qualifier:                       version.Version,
		ProvisionedConcurrentExecutions: aws.Int64(2),
	})
	require.NoError(t, err)
	machinelab.Await(t, func() (bool, string) {
		in := &lambda.GetProvisionedConcurrencyConfigInput{FunctionName: new("f"), Qualifier: version.Version}
		out, err := lab.Lambda.GetProvisionedConcurrencyConfig(in)
		require.NoError(t, err)
		return *out.Status == lambda.ProvisionedConcurrencyStatusEnumReady, out.String()
	})
	echo := lab.Echo("f:"+*version.Version, "{}")
	assert.Equal(t, "provisioned-concurrency", echo.Env["AWS_LAMBDA_INITIALIZATION_TYPE"])
}

func testWeightedAlias(t *testing.T, lab *lambdalab.Lab) {
	lab.Deploy("canary", lambdalab.Behavior{Quiet: true})
	_, err := lab.Lambda.PublishVersion(&lambda.PublishVersionInput{FunctionName: new("canary")})
	require.NoError(t, err)
	_, err = lab.Lambda.UpdateFunctionConfiguration(
		&lambda.UpdateFunctionConfigurationInput{FunctionName: new("canary"), MemorySize: aws.Int64(256)})
	require.NoError(t, err)
	_, err = lab.Lambda.PublishVersion(&lambda.PublishVersionInput{FunctionName: new("canary")})
	require.NoError(t, err)
	weights := aws.Float64Map(map[string]float64{"2": 0.5})
	_, err = lab.Lambda.CreateAlias(&lambda.CreateAliasInput{
		FunctionName:    new("canary"),
		Name:            new("live"),
		FunctionVersion: new("1"),
		RoutingConfig:   &lambda.AliasRoutingConfiguration{AdditionalVersionWeights: weights},
	})
	require.NoError(t, err)
	seen := map[string]bool{}
	for range 64 {
		out := lab.Invoke("canary:live", "{}")
		var echo lambdalab.Echo
		require.NoError(t, json.Unmarshal(out.Payload, &echo))
		require.Equal(t, *out.ExecutedVersion, echo.Env["AWS_LAMBDA_FUNCTION_VERSION"])
		seen[*out.ExecutedVersion] = true
	}
	assert.Equal(t, map[string]bool{"1": true, "2": true}, seen)
}

func testMetrics(t *testing.T, lab *lambdalab.Lab) {
	metrics := cloudwatch.New(lab.Node.Session())
	for name, want := range map[string]int{"Throttles": 3, "Invocations": 1} {
		awaitValue(t, want, func() (sum int) {
			out, err := metrics.GetMetricStatistics(&cloudwatch.GetMetricStatisticsInput{
				Namespace:  new("AWS/Lambda"),
				MetricName: &name,
				Dimensions: []*cloudwatch.Dimension{{Name: new("FunctionName"), Value: new("limited")}},
				StartTime:  new(time.Now().Add(-time.Hour)),
				EndTime:    new(time.Now().Add(time.Hour)),
				Period:     aws.Int64(60),
				Statistics: aws.StringSlice([]string{"Sum"}),
			})
			require.NoError(t, err)
			for _, point := range out.Datapoints {
				sum += int(*point.Sum)
			}
			return sum
		})
	}
}

// testLongSilence outlasts the gateway's limits for ordinary calls and for stalled transfers.
func testLongSilence(t *testing.T, lab *lambdalab.Lab) {
	lab.Deploy("slow", lambdalab.Behavior{Sleep: 100 * time.Second}, func(in *lambda.CreateFunctionInput) {
		in.Timeout = aws.Int64(900)
	})
	out, err := client(lab.Node).Invoke(&lambda.InvokeInput{FunctionName: new("slow")})
	require.NoError(t, err)
	assert.Nil(t, out.FunctionError)
}
