package eks

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/jmespath/go-jmespath"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// space is a test in a namespace of its own. Objects are YAML in flow style without the outer braces, in which $NS is
// the namespace and $IMAGE the appImage. Queries are JMESPath.
type space struct {
	*testing.T
	c         *cluster
	ns, image string
}

func newSpace(t *testing.T, c *cluster, name string) space {
	s := space{t, c, name, appImage(t, c)}
	s.own(s.create("Namespace", name, ""))
	s.await(s.path("serviceaccounts/default"), "metadata")
	return s
}

// own deletes an object when the test has passed.
func (s space) own(path string) string {
	s.Cleanup(func() {
		if !s.Failed() {
			require.NoError(s, s.c.Kube.Delete(context.WithoutCancel(s.Context()), path))
		}
	})
	return path
}

func (s space) path(below string) string { return kube.Path("v1", s.ns, below) }

func (s space) expand(text string) string {
	return strings.NewReplacer("$NS", s.ns, "$IMAGE", s.image).Replace(text)
}

func (s space) parse(fields string) (object kube.Map) {
	s.Helper()
	require.NoError(s, yaml.Unmarshal([]byte("{"+s.expand(fields)+"}"), &object), fields)
	return object
}

// collection looks up a kind such as "Pod" or "apps/Deployment", in version v1.
func (s space) collection(kind string) (path, apiVersion, bare string) {
	s.Helper()
	cut := strings.Index(kind, "/") + 1
	apiVersion, bare = kind[:cut]+"v1", kind[cut:]
	found := s.await(kube.Path(apiVersion, "", ""), "resources[?kind=='"+bare+"' && !contains(name, '/')] | [0]").(kube.Map)
	if found["namespaced"] == true {
		return kube.Path(apiVersion, s.ns, found["name"].(string)), apiVersion, bare
	}
	return kube.Path(apiVersion, "", found["name"].(string)), apiVersion, bare
}

// try creates an object and returns its path. More metadata may follow the name.
func (s space) try(kind, name, fields string) (string, error) {
	s.Helper()
	path, apiVersion, kind := s.collection(kind)
	object := s.parse(fmt.Sprintf("apiVersion: %s, kind: %s, metadata: {name: %s}, %s", apiVersion, kind, name, fields))
	var made kube.Any
	err := s.c.Kube.Create(s.Context(), path+"?fieldValidation=Strict", object, &made)
	return path + "/" + made.Name, err
}

func (s space) create(kind, name, fields string) string {
	s.Helper()
	return elblab.Try(s.try(kind, name, fields)).Must(s)
}

// refuses waits until a creation fails with a message, since policies take a moment to come into force.
func (s space) refuses(kind, name, fields, message string) {
	s.Helper()
	machinelab.Await(s, func() (bool, string) {
		path, err := s.try(kind, name, fields)
		if err == nil {
			s.delete(path)
		}
		return err != nil && strings.Contains(err.Error(), message), fmt.Sprint(err)
	})
}

func (s space) patch(path, fields string) {
	s.Helper()
	require.NoError(s, s.c.Kube.Patch(s.Context(), path, s.parse(fields), nil))
}

// delete waits until the object is gone.
func (s space) delete(path string) {
	s.Helper()
	require.NoError(s, s.c.Kube.Delete(s.Context(), path))
	s.gone(path)
}

func (s space) gone(path string) {
	s.Helper()
	machinelab.Await(s, func() (bool, string) {
		err := s.c.Kube.Get(s.Context(), path, nil)
		return kube.Code(err) == http.StatusNotFound, fmt.Sprint(path, " is not gone: ", err)
	})
}

// await returns the result of a query once that is neither false nor empty.
func (s space) await(path, query string) (result any) {
	s.Helper()
	compiled := elblab.Try(jmespath.Compile("(" + s.expand(query) + ") || `null`")).Must(s)
	machinelab.Await(s, func() (bool, string) {
		var object kube.Map
		err := s.c.Kube.Get(s.Context(), path, &object)
		if err == nil {
			result, err = compiled.Search(object)
		}
		status, _ := json.Marshal([]any{object["status"], object["items"]})
		return result != nil, fmt.Sprintf("%s: not %s: %v %.1500s", path, query, err, status)
	})
	return result
}

func (s space) text(path, query string) string {
	s.Helper()
	return fmt.Sprint(s.await(path, query))
}

// reads waits until the text at a path, such as a pod's log, matches.
func (s space) reads(path, pattern string) {
	s.Helper()
	machinelab.Await(s, func() (bool, string) {
		var text []byte
		err := s.c.Kube.Get(s.Context(), path, &text)
		return regexp.MustCompile("(?m)" + s.expand(pattern)).Match(text), fmt.Sprintf("%s lacks %s: %v %.3000s", path, pattern, err, text)
	})
}

func (s space) holds(path, condition string) {
	s.Helper()
	s.await(path, "status.conditions[?type=='"+condition+"' && status=='True']")
}

// podSpec has further fields of the pod and of its one container.
func podSpec(pod, container string) string {
	return "spec: {terminationGracePeriodSeconds: 2, containers: [{name: main, image: '$IMAGE', " + container + "}], " + pod + "}"
}

// running is a container's command. Kubernetes would take a single $ for one of its own variables.
func running(script string) string {
	return fmt.Sprintf("command: [sh, -c, %q]", strings.ReplaceAll(script, "$(", "$$("))
}

// selecting has the selector and the template of a controller whose pods have the label app.
func selecting(app, pod, container string) string {
	return fmt.Sprintf("selector: {matchLabels: {app: %s}}, template: {metadata: {labels: {app: %[1]s}}, %s}", app, podSpec(pod, container))
}

func (s space) kubectl(arguments string) string {
	s.Helper()
	return s.c.Shell(s, s.expand("kubectl -n $NS "+arguments))
}
