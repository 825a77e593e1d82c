package authz

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// IsPlaceholder reports whether an ARN stands for a new resource or for many, so that there is nothing to look up.
// A wildcard is an ordinary character in the names of some resource types.
func IsPlaceholder(action string, arn aws.ARN) bool {
	strict := arn.Resource // the part in which no name has a wildcard
	switch arn.Service {
	case "s3": // an object has the tags of its bucket
		strict, _, _ = strings.Cut(strict, "/")
	case "logs": // and a stream those of its group
		if names, ok := strings.CutPrefix(strict, "log-group:"); ok {
			strict, _, _ = strings.Cut(names, ":")
		}
	case "autoscaling":
		strict, _, _ = strings.Cut(strict, ":autoScalingGroupName/")
	case "cloudwatch":
		// An alarm called "*" must not lend its tags to a listing of all alarms.
		if strict != "alarm:*" || !strings.HasPrefix(action, "cloudwatch:Describe") {
			strict, _, _ = strings.Cut(strict, "alarm:")
		}
	}
	return strings.ContainsAny(strict, "*?")
}
