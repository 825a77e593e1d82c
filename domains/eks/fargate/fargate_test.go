package fargate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

func TestMatch(t *testing.T) {
	profiles := Profiles{"a": {{Namespace: "prod-?", Labels: map[string]string{"*name": "web*"}}}, "b": {{Namespace: "prod*"}}}
	match := func(namespace string, labels map[string]string) string {
		return profiles.Match(kube.Meta{Namespace: namespace, Labels: labels})
	}
	assert.Equal(t, "a", match("prod-1", map[string]string{"app.kubernetes.io/name": "webshop"}))
	assert.Equal(t, "b", match("prod-1", map[string]string{"name": "web", ProfileLabel: "b"}))
	assert.Equal(t, "b", match("prod-1", map[string]string{"name": "db"}))
	assert.Empty(t, match("test", map[string]string{ProfileLabel: "b"}), "the label alone gains no profile's role")
}

func TestCheck(t *testing.T) {
	for spec, want := range map[string]string{
		`"containers":[{"ports":[{"containerPort":80}],"securityContext":{"capabilities":{"add":["NET_BIND_SERVICE"]}}}]`: "<nil>",
		`"volumes":[{"hostPath":{"path":"/etc/spinifex/ca.pem"}},{"emptyDir":{}}]`:                                        "<nil>",

		`"hostPID":true`: "hostPID", `"volumes":[{"hostPath":{"path":"/"}}]`: "hostPath",
		`"initContainers":[{"securityContext":{"privileged":true}}]`:                "privileged",
		`"containers":[{"securityContext":{"capabilities":{"add":["SYS_ADMIN"]}}}]`: "capability SYS_ADMIN",
	} {
		var pod kube.Pod
		require.NoError(t, json.Unmarshal([]byte("{"+spec+"}"), &pod.Spec))
		assert.Contains(t, fmt.Sprint(Check(pod)), want, spec)
	}
}

func TestSize(t *testing.T) {
	requests := strings.NewReplacer("<", `"resources":{"requests":{`, ">", "}}")
	for spec, want := range map[string]string{
		`"containers":[{}]`: "250 512", `"containers":[{<"cpu":"100m">},{<"cpu":"150m","memory":"1Gi">}]`: "250 2048",
		`"containers":[{<"cpu":"1","memory":"8Gi">}]`:                                            "2000 9216",
		`"containers":[{<"cpu":"1">}],"initContainers":[{<"cpu":"2">}]`:                          "2000 4096",
		`"containers":[{<"cpu":"1">}],"initContainers":[{<"cpu":"2">,"restartPolicy":"Always"}]`: "4000 8192",
		`"containers":[{<"memory":"120Gi">}]`:                                                    "more than",
	} {
		var pod kube.Pod
		require.NoError(t, json.Unmarshal([]byte("{"+requests.Replace(spec)+"}"), &pod.Spec))
		size, err := Size(pod)
		assert.Contains(t, fmt.Sprint(size.MilliCPU, size.Memory>>20, err), want, spec)
	}
}
