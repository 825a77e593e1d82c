package notes

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/noteslab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	binary string
	debian = flag.String("debian", "", "with -full, the instance's image: a `file` from internal/debianimage")
)

func TestMain(m *testing.M) {
	ekslab.AddFlags()
	cloud.Main(m, &binary)
}

// deployment has the steps that these tests share.
type deployment struct {
	*noteslab.Deployment
	t *testing.T
}

func newDeployment(t *testing.T, lab *machinelab.Lab) *deployment {
	return &deployment{noteslab.New(t, lab, binary), t}
}

func TestNotes(t *testing.T) {
	options := machinelab.Options{
		Binary:     binary,
		Appliances: [][]string{rdslab.Release(catalog.Postgres).Packages()},
	}
	var kubernetes *ekslab.Lab
	var lab *machinelab.Lab
	if testkit.Full() {
		kubernetes = ekslab.Start(t, options)
		lab = kubernetes.Lab.Lab
	} else {
		options.Appliances = append(options.Appliances, elbv2api.Packages())
		lab = machinelab.Start(t, options)
	}
	d := newDeployment(t, lab)
	d.Run("spinifex host setup --config " + d.Node.ConfigFile())
	d.Terraform("fmt -check -diff")
	d.Terraform("apply -auto-approve -target=aws_ecr_repository.app")
	d.PushImage()
	d.Terraform("apply -auto-approve")
	d.ReadOutputs()

	t.Run("Fargate", func(t *testing.T) {
		assert.ElementsMatch(t, d.Node.Dig(d.LoadBalancer.Value), d.Node.Dig("notes.example.com"))
		d.useApplication(t, d.URL.Value, d.LoadBalancer.Value+":443")
	})
	if testkit.IncludeFull(t, "EKSAndInstance") {
		t.Run("EKS", func(t *testing.T) { d.runOnEKS(t, kubernetes) })
		t.Run("Instance", d.runOnInstance)
	}
	log := d.Run("aws logs tail /ecs/notes")
	assert.Contains(t, log, `"POST / HTTP/1.1" 201`)
	assert.NotContains(t, log, "ConnectionResetError")

	d.Terraform("plan -detailed-exitcode")
	d.Terraform("destroy -auto-approve -refresh=false")
	assert.Empty(t, d.Run("aws s3 ls"))
	machinelab.NoGarbage(t, d.Node)
}

type note struct {
	Key  string `json:"key"`
	Link string `json:"link"`
}

// useApplication adds a note, finds it in the list, and reads it through its presigned link as a browser would.
// It connects to address, whichever host the URL has.
func (d *deployment) useApplication(t *testing.T, url, address string) {
	// Requests stay with the appliance that passed the health check: another may learn of the targets later.
	var appliance atomic.Pointer[string]
	balancer := clientThatTrusts(t, d.Node.Spinifex("ca", "--acm").Stdout)
	balancer.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, *appliance.Load())
		if err == nil {
			appliance.Store(new(conn.RemoteAddr().String()))
		}
		return conn, err
	}
	machinelab.Await(t, func() (bool, string) {
		appliance.Store(&address)
		status, body := send(balancer, http.MethodGet, url+"health", "")
		return status == http.StatusOK, fmt.Sprint(status, " ", body)
	})

	text := "Grüße " + rand.Text()
	status, body := send(balancer, http.MethodPost, url, text)
	require.Equal(t, http.StatusCreated, status, body)
	var added note
	require.NoError(t, json.Unmarshal([]byte(body), &added))

	status, body = send(balancer, http.MethodGet, url, "")
	require.Equal(t, http.StatusOK, status, body)
	var listed []note
	require.NoError(t, json.Unmarshal([]byte(body), &listed))
	require.NotEmpty(t, listed)
	assert.Equal(t, added.Key, listed[0].Key)

	browser := clientThatTrusts(t, d.Node.Spinifex("ca", "--constrained").Stdout)
	status, body = send(browser, http.MethodGet, listed[0].Link, "")
	assert.Equal(t, http.StatusOK, status, listed[0].Link)
	assert.Equal(t, text, body)
	unsigned, _, _ := strings.Cut(listed[0].Link, "?")
	status, _ = send(browser, http.MethodGet, unsigned, "")
	assert.Equal(t, http.StatusForbidden, status)
}

func clientThatTrusts(t *testing.T, certificates string) *http.Client {
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(certificates)), certificates)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &http.Client{Transport: transport, Timeout: 30 * time.Second}
}

// send returns a response, or status 0 and the error.
func send(client *http.Client, method, url, body string) (int, string) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}
