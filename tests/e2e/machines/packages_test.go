//go:build debian

package machines

import (
	"flag"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var mirror = flag.String("mirror", "", "what scripts/debian-mirror has made, with the package hello")

func TestAppliancesComeFromApt(t *testing.T) {
	release, err := os.ReadFile(filepath.Join(*mirror, "InRelease"))
	require.NoError(t, err, "-mirror")
	suite := regexp.MustCompile(`Codename: (\w+)`).FindStringSubmatch(string(release))[1]
	const address = machinelab.Router + ":3142"
	s := start(t, machinelab.Options{Env: []string{
		"SPINIFEX_MACHINES_DEBIAN_MIRROR=http://" + address, "no_proxy=" + machinelab.Router,
	}})
	listener, err := net.Listen("tcp", address)
	require.NoError(t, err)
	source := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "binary-all") || strings.Contains(r.URL.Path, "/dists/"+suite+"-") {
			http.NotFound(w, r)
			return
		}
		http.ServeFile(w, r, filepath.Join(*mirror, path.Base(r.URL.Path)))
	})}
	go func() { _ = source.Serve(listener) }()
	defer source.Close()

	// run follows a machine until it has booted or failed, and returns what it has reported on the way.
	run := func(name string, packages ...string) (messages string) {
		s.image = api.Image{Packages: packages, Suite: suite}
		s.apply(s.task(name, "trap exit TERM; sleep 1000 & wait"))
		for m := (api.Machine{}); m.State != api.Running && m.State != api.Failed; messages += m.Message + "\n" {
			m = s.machineThat(name, func(now api.Machine) bool { return now.State != m.State || now.Message != m.Message })
		}
		return messages
	}
	require.Regexp(t, `(unpacked|configured) \d+ of \d+ packages`, run("first", "hello"))
	require.NoError(t, source.Close())
	run("second", "hello")
	for _, name := range []string{"first", "second"} {
		assert.Equal(t, "Hello, world!\n", machinelab.Shell(t, s.node, name, "hello"))
	}
	s.finish()
}
