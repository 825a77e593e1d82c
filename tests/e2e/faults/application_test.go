package faults

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/noteslab"
)

// listRows makes a task print the start of each key in the database. Whole keys would not fit into a command's output.
const listRows = `import sys
sys.path.insert(0, "/app")
import app
with app.connect() as db:
    print(*(key[:14] for (key,) in db.run("SELECT key FROM notes")))`

const keyStart = len("notes/01234567")

// application is the example with two tasks and a Multi-AZ database.
type application struct {
	*noteslab.Deployment
	// balancer has a client for each address that the load balancer had at first, as if they were cached for ever.
	balancer []*client
	// notes writes to S3 and the database, through all of those addresses in turn.
	notes *client
}

func deployApplication(t *testing.T, c *cluster) *application {
	d := noteslab.New(t, c.Lab, binary)
	require.NoError(t, os.CopyFS(d.Dir, os.DirFS("testdata")))
	d.Run("spinifex host setup --config " + d.Node.ConfigFile())
	d.Terraform("apply -auto-approve -target=aws_ecr_repository.app")
	d.PushImage()
	d.Terraform("apply -auto-approve -var tasks=2 -var multi_az=true")
	d.ReadOutputs()
	var addresses []string
	machinelab.Await(t, func() (bool, string) {
		addresses = d.Node.Dig(d.LoadBalancer.Value)
		return len(addresses) == 2, strings.Join(addresses, " ")
	})

	a := &application{Deployment: d}
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(spinifex(t, d.Node, "ca", "--acm"))))
	var browsers []*http.Client
	for _, address := range addresses {
		browser := browserAt(address, roots)
		browsers = append(browsers, browser)
		health := &client{name: "load balancer at " + address, every: 250 * time.Millisecond, timeout: 5 * time.Second}
		health.send = func(ctx context.Context, _ string) (string, error) {
			return fetch(ctx, browser, http.MethodGet, d.URL.Value+"health", "")
		}
		a.balancer = append(a.balancer, health)
	}
	var turn atomic.Int64
	a.notes = &client{name: "notes", every: 500 * time.Millisecond, timeout: 10 * time.Second}
	a.notes.send = func(ctx context.Context, id string) (string, error) {
		text, err := fetch(ctx, browsers[int(turn.Add(1))%len(browsers)], http.MethodPost, d.URL.Value, id)
		if err != nil {
			return "", err
		}
		var added struct{ Key string }
		err = json.Unmarshal([]byte(text), &added)
		return added.Key + " " + id, err
	}
	a.notes.stored = func(ctx context.Context) ([]string, error) { return a.storedNotes(ctx, t, c) }
	return a
}

func browserAt(address string, roots *x509.CertPool) *http.Client {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address+":443")
	}
	config := &tls.Config{RootCAs: roots}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config, DialContext: dial, DisableKeepAlives: true}}
}

// storedNotes returns the key and the text of each object that also has its row in the database.
func (a *application) storedNotes(ctx context.Context, t *testing.T, c *cluster) ([]string, error) {
	rows := map[string]bool{}
	err := errors.New("no task is running")
	for name, m := range machinelab.Machines(t, c.via) {
		if m.Spec.Owner != "ecs" || m.State != machinesapi.Running || m.Unreachable {
			continue
		}
		r := c.via.Spinifex("machines", "exec", name, "--", "python3", "-c", listRows)
		if err = errors.New(r.Stderr); r.Status == 0 {
			for key := range strings.FieldsSeq(r.Stdout) {
				rows[key] = true
			}
			return a.readObjects(ctx, c, rows)
		}
	}
	return nil, err
}

func (a *application) readObjects(ctx context.Context, c *cluster, rows map[string]bool) ([]string, error) {
	objects := s3.New(c.via.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
	bucket := a.Environment.Value["NOTES_BUCKET"]
	var listed []*s3.Object
	collect := func(page *s3.ListObjectsV2Output, _ bool) bool {
		listed = append(listed, page.Contents...)
		return true
	}
	if err := objects.ListObjectsV2PagesWithContext(ctx, &s3.ListObjectsV2Input{Bucket: &bucket}, collect); err != nil {
		return nil, err
	}
	var entries []string
	for _, object := range listed {
		if !rows[(*object.Key)[:keyStart]] {
			continue
		}
		out, err := objects.GetObjectWithContext(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: object.Key})
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(out.Body)
		if err := errors.Join(err, out.Body.Close()); err != nil {
			return nil, err
		}
		entries = append(entries, *object.Key+" "+string(text))
	}
	return entries, nil
}
