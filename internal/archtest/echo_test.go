package archtest

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"io/fs"
	"log/slog"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/archtest/echo"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// TestEchoIsADomainFolder wants the folder to keep every rule, moved to where a domain stands.
func TestEchoIsADomainFolder(t *testing.T) {
	overlay := fstest.MapFS{}
	root := os.DirFS("../..")
	mod, err := fs.ReadFile(root, "go.mod")
	require.NoError(t, err)
	overlay["go.mod"] = &fstest.MapFile{Data: mod}
	files, err := fs.ReadDir(root, "internal/archtest/echo")
	require.NoError(t, err)
	for _, file := range files {
		content, err := fs.ReadFile(root, path.Join("internal/archtest/echo", file.Name()))
		require.NoError(t, err)
		overlay["domains/echo/"+file.Name()] = &fstest.MapFile{Data: content}
	}
	tree, err := Load(overlay)
	require.NoError(t, err)
	require.NotEmpty(t, tree.Files)
	for _, rule := range Rules() {
		assert.Empty(t, rule.Check(tree), rule.Name)
	}
}

// oneGateway knows the key of one gateway.
type oneGateway struct{ key ed25519.PublicKey }

// PublicKey implements messaging.KeySource.
func (g oneGateway) PublicKey(context.Context, string, string) (ed25519.PublicKey, error) {
	return g.key, nil
}

// TestAWholeServiceRuns does with the echo service what a process does with one, and asks over HTTP form and NATS.
func TestAWholeServiceRuns(t *testing.T) {
	table := echo.Module()
	for _, k := range table.Quotas {
		require.NoError(t, k.Validate())
	}
	srv, conn, js := testkit.StartTestJetStream(t)
	size, err := clustersize.Declare(1)
	require.NoError(t, err)
	bucket, locks := kvstore.Open(js, echo.Bucket, kvstore.WithSize(size)), kvstore.OpenSyncBucket(js, kvstore.WithSize(size))
	sealer, err := seal.New(make([]byte, seal.KeySize), "test")
	require.NoError(t, err)
	lease := election.NewLeaderLease(locks, echo.LeaseKey, "n1/daemon")
	domain := echo.New(domainapi.Host{
		Bucket: func(string) *kvstore.Bucket { return bucket },
		Sealer: sealer, Region: "eu-test-1", BaseDomain: "cloud.test", Log: slog.New(slog.DiscardHandler),
	}, lease).Domain()
	for _, loop := range domain.Loops {
		run(t, loop.Run)
	}

	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	service, err := messaging.NewService(conn, domain.Operations, messaging.NewVerifier(oneGateway{public}), messaging.ServiceOptions{})
	require.NoError(t, err)
	run(t, service.Run)
	signer, err := messaging.NewSigner("n1", private)
	require.NoError(t, err)
	client, err := messaging.NewClient(testkit.Connect(t, srv), signer, messaging.ClientOptions{})
	require.NoError(t, err)
	g := echoGateway{table: table.Operations, codec: echoCodec(t), client: client}

	var made *httptest.ResponseRecorder
	const create = "Action=CreateEcho&Text=hello&ClientToken=once&Tags.member.1.Key=owner&Tags.member.1.Value=ann"
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		made = g.ask(t, create)
		return made.Code != 503, made.Body.String() // until the daemon has subscribed
	})
	require.Equal(t, 200, made.Code, made.Body.String())
	assert.Contains(t, made.Body.String(), "<Value>ann</Value>")
	_, id, _ := strings.Cut(made.Body.String(), "<EchoId>")
	id, _, _ = strings.Cut(id, "</EchoId>")
	assert.Contains(t, g.ask(t, create).Body.String(), id, "a client token makes one")
	assert.Equal(t, 200, g.ask(t, "Action=CreateEcho&Text=other").Code)

	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		heard := g.ask(t, "Action=DescribeEchoes&Filters.member.1.Name=text&Filters.member.1.Values.member.1=hel*").Body.String()
		return strings.Contains(heard, "<Answer>hello…</Answer>") && !strings.Contains(heard, "other"), heard
	})
	page := g.ask(t, "Action=DescribeEchoes&MaxResults=1").Body.String()
	assert.Equal(t, 1, strings.Count(page, "<EchoId>"))
	assert.Contains(t, page, "<NextToken>")
	sets, complete, err := domain.Names.RRSets(t.Context())
	require.NoError(t, err)
	assert.True(t, complete)
	assert.Len(t, sets, 2)
	assert.Equal(t, 200, g.ask(t, "Action=DeleteEcho&EchoId="+id).Code)
	gone := g.ask(t, "Action=DeleteEcho&EchoId="+id)
	assert.Equal(t, 404, gone.Code, "the model's status")
	assert.Contains(t, gone.Body.String(), "<Code>NoSuchEcho</Code>")

	left, err := domain.Account.Remove(t.Context(), "000000000001")
	require.NoError(t, err)
	assert.Zero(t, left)
	assert.NotContains(t, g.ask(t, "Action=DescribeEchoes").Body.String(), "<EchoId>")
}

// run runs a loop until the test ends.
func run(t *testing.T, loop func(context.Context) error) {
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan struct{})
	go func() { defer close(done); _ = loop(ctx) }()
	t.Cleanup(func() { stop(); <-done })
}

func echoCodec(t *testing.T) *wire.Service {
	t.Helper()
	text, err := os.ReadFile("echo/model.json")
	require.NoError(t, err)
	model := &models.Service{}
	require.NoError(t, json.Unmarshal(text, model))
	require.NoError(t, model.Resolve())
	codec, err := wire.New(model, wire.Limits{})
	require.NoError(t, err)
	return codec
}

// echoGateway does with a request what the gateway's pipeline does once the caller is known.
type echoGateway struct {
	table  []aws.Operation
	codec  *wire.Service
	client *messaging.Client
}

func (g echoGateway) ask(t *testing.T, body string) *httptest.ResponseRecorder {
	t.Helper()
	body += "&Version=2026-01-01"
	r := httptest.NewRequest("POST", "/", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request, err := g.codec.Match(r, []byte(body))
	require.NoError(t, err)
	name := request.Operation.Name
	i := slices.IndexFunc(g.table, func(op aws.Operation) bool { return op.Name == name })
	require.GreaterOrEqual(t, i, 0)
	in := g.table[i].NewInput()
	require.NoError(t, g.codec.Decode(request, in))

	w := httptest.NewRecorder()
	call := &aws.Call{Account: "000000000001", Principal: "arn:aws:iam::000000000001:user/admin", UserID: "AIDA", Region: "us-east-1", RequestID: rand.Text()}
	out, err := g.client.Call(t.Context(), call, g.table[i], in)
	if err != nil {
		failure, ok := err.(*aws.Error)
		require.True(t, ok, "%v", err)
		require.NoError(t, g.codec.EncodeError(w, name, failure, call.RequestID))
		return w
	}
	require.NoError(t, g.codec.Encode(w, name, out, call.RequestID))
	return w
}
