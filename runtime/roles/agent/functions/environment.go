package functions

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

// environment returns a function's own variables and AWS's reserved ones, as NAME=value.
func environment(launch *lambdaapi.Launch, initType, logStream string) []string {
	version := &launch.Version
	variables := map[string]string{}
	maps.Copy(variables, launch.Environment)
	maps.Copy(variables, map[string]string{
		"AWS_LAMBDA_FUNCTION_NAME":        version.Function,
		"AWS_LAMBDA_FUNCTION_VERSION":     version.Version,
		"AWS_LAMBDA_FUNCTION_MEMORY_SIZE": fmt.Sprint(version.MemoryMiB),
		"AWS_LAMBDA_INITIALIZATION_TYPE":  initType,
		"AWS_LAMBDA_LOG_GROUP_NAME":       version.Logging.Group,
		"AWS_LAMBDA_LOG_STREAM_NAME":      logStream,
	})
	if version.Image == nil {
		variables["_HANDLER"] = version.Handler
	}
	if version.Logging.Format == formatJSON {
		variables["AWS_LAMBDA_LOG_FORMAT"] = formatJSON
		if level := version.Logging.ApplicationLevel; level != "" {
			variables["AWS_LAMBDA_LOG_LEVEL"] = level
		}
	}
	var env []string
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		env = append(env, name+"="+variables[name])
	}
	return env
}

// logStreamName returns a new name. In a group that functions may share, it includes the function's.
func logStreamName(version *lambdaapi.Version, now time.Time) string {
	function := ""
	if version.Logging.Group != "/aws/lambda/"+version.Function {
		function = version.Function
	}
	var id [16]byte
	_, _ = rand.Read(id[:])
	return fmt.Sprintf("%s/%s[%s]%x", now.UTC().Format("2006/01/02"), function, version.Version, id)
}
