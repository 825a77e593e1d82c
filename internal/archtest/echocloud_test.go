package archtest

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"encoding/xml"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/credentials"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/machines/appliance/appliancetest"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/internal/archtest/echo"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	echoRegion = domaintest.Region
	// echoQuota replaces the default limit.
	echoQuota = 3
)

// echoCloud runs the echo service behind the real gateway pipeline, with IAM, quotas, EC2 and NATS. Only the machines
// are simulated; they run the service's own supervisor.
type echoCloud struct {
	t          *testing.T
	host       domainapi.Host
	domain     domainapi.Domain
	identities *iam.Service
	machines   *appliancetest.Cloud
	metrics    *streamlog.Log
	gateway    http.Handler
	// owner and stranger are the administrators of two accounts.
	owner, stranger iam.Credential
}

// onEchoCloud runs a test in virtual time.
func onEchoCloud(t *testing.T, test func(*testing.T, *echoCloud)) {
	testkit.Bubble(t, func(t *testing.T) {
		c := &echoCloud{t: t, host: domaintest.Host(t), machines: appliancetest.New()}
		js := c.host.RPC.Conn.JetStream()
		t.Cleanup(c.machines.Close)
		c.machines.Boot = func(*machinesapi.Machine) http.Handler { return echo.Supervisor() }
		c.metrics = streamlog.New(js, clustersize.Size{}, metrics.StreamConfig())
		c.identities = iam.New(iam.Deps{Records: c.host.Bucket(iam.Bucket), Sealer: c.host.Sealer})
		c.host.Principals = c.identities
		c.run(c.host.Metrics.Run)
		directory := c.startIAM()
		c.startEC2(directory)

		lease := election.NewLeaderLease(kvstore.OpenSyncBucket(js), echo.LeaseKey, "n1/daemon")
		c.domain = echo.New(c.host, lease, c.machines).Domain()
		c.runLoops(c.domain)
		c.startGateway(directory)
		c.settle()
		test(t, c)
	})
}

// run runs a loop until the test ends.
func (c *echoCloud) run(loop func(context.Context) error) { domaintest.Run(c.t, loop) }

func (c *echoCloud) runLoops(domain domainapi.Domain) {
	for _, loop := range domain.Loops {
		c.run(loop.Run)
	}
}

// settle lets the loops finish their work.
func (c *echoCloud) settle() { <-time.After(10 * time.Second) }

func (c *echoCloud) startIAM() *iam.Directory {
	owner, err := c.identities.EnsureAdministrator(c.t.Context())
	require.NoError(c.t, err)
	stranger, err := c.identities.CreateAccount(c.t.Context(), "stranger", "")
	require.NoError(c.t, err)
	c.owner, c.stranger = owner.Credential, stranger.Credential
	directory := iam.NewDirectory(c.host.Bucket(iam.Bucket), c.host.Sealer, c.host.Log)
	c.run(directory.Run)
	return directory
}

// startEC2 makes EC2 available to calls between services.
func (c *echoCloud) startEC2(directory *iam.Directory) {
	networks := ec2.New(ec2.Deps{
		Bucket: c.host.Bucket(ec2api.Bucket), Sealer: c.host.Sealer,
		Region: echoRegion, Zones: []string{"a"}, BaseDomain: c.host.BaseDomain,
	})
	c.run(networks.Run)
	c.host.Calls = awsingress.NewInvoker(awsingress.InvokerOptions{
		Operations: func() []aws.Operation { return networks.Domain().Operations },
		Region:     echoRegion,
		Lookup:     directory.SigningKey,
		Authorize:  directory.Authorize,
		Log:        c.host.Log,
	})
}

// gatewayKey knows the key of the only gateway.
type gatewayKey ed25519.PublicKey

// PublicKey implements messaging.KeySource.
func (k gatewayKey) PublicKey(context.Context, string, string) (ed25519.PublicKey, error) {
	return ed25519.PublicKey(k), nil
}

// startGateway builds a gateway that knows only the Module, and reaches the running service through NATS.
func (c *echoCloud) startGateway(directory *iam.Directory) {
	t, conn, module := c.t, c.host.RPC.Conn.Raw(), echo.Module()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	daemon, err := messaging.NewService(conn, c.domain.Operations, messaging.NewVerifier(gatewayKey(public)),
		messaging.ServiceOptions{})
	require.NoError(t, err)
	c.run(daemon.Run)
	signer, err := messaging.NewSigner("n1", private)
	require.NoError(t, err)
	client, err := messaging.NewClient(conn, signer, messaging.ClientOptions{})
	require.NoError(t, err)

	quotas, err := quota.New(quota.Deps{
		Node: "n1", Kinds: module.Quotas, Open: c.host.Bucket, RPC: c.host.RPC,
		Enforce: true, Limits: map[string]int64{"echo.echoes": echoQuota},
	})
	require.NoError(t, err)
	c.runLoops(quotas.Domain())
	verifier, err := sigv4.New(sigv4.Options{Lookup: directory.SigningKey, Region: echoRegion})
	require.NoError(t, err)
	c.gateway, err = awsingress.New(awsingress.Options{
		Operations: module.Operations,
		Models:     map[string]*wire.Service{"echo": echoModel(t)},
		Verifier:   verifier,
		Authorize:  directory.Authorize,
		Dispatcher: quotas.Gate(client),
		Region:     echoRegion,
	})
	require.NoError(t, err)
}

func echoModel(t *testing.T) *wire.Service {
	text, err := os.ReadFile("echo/model.json")
	require.NoError(t, err)
	model := &models.Service{}
	require.NoError(t, json.Unmarshal(text, model))
	require.NoError(t, model.Resolve())
	codec, err := wire.New(model, wire.Limits{})
	require.NoError(t, err)
	return codec
}

// echoResponse has the status and the texts of a response's XML elements, by name.
type echoResponse struct {
	status int
	all    map[string][]string
}

// get returns the text of the first element with a name.
func (r echoResponse) get(element string) string {
	if len(r.all[element]) == 0 {
		return ""
	}
	return r.all[element][0]
}

// call sends a signed request. parameters alternate between names and values.
func (c *echoCloud) call(as iam.Credential, action string, parameters ...string) echoResponse {
	form := url.Values{"Action": {action}, "Version": {"2026-01-01"}}
	for pair := range slices.Chunk(parameters, 2) {
		form.Set(pair[0], pair[1])
	}
	body := strings.NewReader(form.Encode())
	request := httptest.NewRequest(http.MethodPost, "http://cloud.test/", body)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	signer := v4.NewSigner(credentials.NewStaticCredentials(as.AccessKeyID, as.Secret, ""))
	_, err := signer.Sign(request, body, "echo", echoRegion, time.Now())
	require.NoError(c.t, err)
	recorder := httptest.NewRecorder()
	c.gateway.ServeHTTP(recorder, request)

	response := echoResponse{status: recorder.Code, all: map[string][]string{}}
	decoder := xml.NewDecoder(recorder.Body)
	var element string
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		switch token := token.(type) {
		case xml.StartElement:
			element = token.Name.Local
		case xml.CharData:
			response.all[element] = append(response.all[element], string(token))
		}
	}
	return response
}

// must is a call of the owner that has to succeed.
func (c *echoCloud) must(action string, parameters ...string) echoResponse {
	c.t.Helper()
	response := c.call(c.owner, action, parameters...)
	require.Equal(c.t, http.StatusOK, response.status, "%s: %v", action, response.all)
	return response
}
