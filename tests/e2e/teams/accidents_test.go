package teams

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	daemonMemory = 2 << 30
	smallDisk    = 300 << 20
	denyAll      = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}`
)

// TestAccidents gives each accident a cloud with default settings. An accident starts the application, and returns
// when it has had its full effect.
func TestAccidents(t *testing.T) {
	for _, accident := range []struct {
		name string
		disk int64
		run  func(*testing.T, *team, *application)
	}{
		{"Simulator", 0, simulateEverything},
		{"Recursion", 0, recurse},
		{"AllowedRecursion", 0, recurseAllowed},
		{"DiskFullOfObjects", smallDisk, fillWithObjects},
		{"DiskFullOfMessages", smallDisk, fillWithMessages},
		{"AuditFlood", smallDisk, floodAuditLog},
		{"StaleSessions", 0, useStaleSessions},
		{"UnsignedFlood", 0, floodUnsigned},
	} {
		t.Run(accident.name, func(t *testing.T) {
			// The daemon sizes its budgets at startup, before it is in the cgroup.
			env := []string{fmt.Sprint("GOMEMLIMIT=", daemonMemory/100*80)}
			lab := lambdalab.Start(t, machinelab.Options{Binary: binary, Disk: accident.disk, Env: env})
			lab.LimitMemory(0, daemonMemory)
			careless := newTeam(t, lab, "careless")
			app := deployApplication(newTeam(t, lab, "shop"))
			history := app.history()
			require.Greater(t, len(history), sessions)

			accident.run(t, careless, app)
			app.finish()
			require.True(t, lab.Node.Process().Running(), "the daemon has ended")
			assert.Subset(t, app.history(), history, "audit events are missing")
			revoke := &iam.PutRolePolicyInput{
				RoleName: new("worker"), PolicyName: new("revoke"), PolicyDocument: new(denyAll),
			}
			assert.NoError(t, errorOf(app.IAM.PutRolePolicy(revoke)), "access can still be removed")
		})
	}
}

func randomText(length int) string {
	data := make([]byte, length)
	_, _ = rand.Read(data) // never fails
	return base64.StdEncoding.EncodeToString(data)[:length]
}

// flood repeats a call from many clients until the test ends. It returns once the wanted number have succeeded.
func flood(t *testing.T, clients int, wanted int64, call func() error) {
	var succeeded atomic.Int64
	var lastFailure atomic.Value
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range clients {
		running.Go(func() {
			for t.Context().Err() == nil {
				if err := call(); err != nil {
					lastFailure.Store(err.Error())
				} else {
					succeeded.Add(1)
				}
			}
		})
	}
	for seen := int64(0); seen < wanted; seen = succeeded.Load() {
		machinelab.Await(t, func() (bool, string) { return succeeded.Load() > seen, fmt.Sprint(lastFailure.Load()) })
	}
}

func simulateEverything(t *testing.T, m *team, app *application) {
	app.start()
	in := &iam.SimulateCustomPolicyInput{PolicyInputList: []*string{new(denyAll)}, MaxItems: new(int64(5))}
	for i := range 2000 {
		in.ActionNames = append(in.ActionNames, new(fmt.Sprint("s3:Get", i)))
		in.ResourceArns = append(in.ResourceArns, new(fmt.Sprint("arn:aws:s3:::b", i)))
	}
	for range 10 {
		assert.Len(t, must(m.IAM.SimulateCustomPolicy(in))(t).EvaluationResults, 5)
	}
}

// fill writes pieces of each size until one is refused.
func fill(t *testing.T, write func(body string) error, sizes ...int) {
	written := 0
	for _, size := range sizes {
		for {
			if err := write(randomText(size)); err != nil {
				t.Logf("%d KiB were refused after %d MiB: %v", size>>10, written>>20, err)
				break
			}
			written += size
			require.Less(t, written, 2*smallDisk, "the disk does not fill")
		}
	}
	require.Positive(t, written)
}

func fillWithObjects(t *testing.T, m *team, app *application) {
	app.start()
	m.createBucket("dump")
	backlog := m.createQueue("backlog", nil)
	fill(t, func(body string) error { return m.putObject("dump", rand.Text(), body) }, 8<<20, 1<<20, 64<<10)
	// Messages take whatever the object store has left free.
	for sent := 0; m.sendMessage(backlog, randomText(1<<20)) == nil; sent += 1 << 20 {
		require.Less(t, sent, smallDisk)
	}
}

func fillWithMessages(t *testing.T, m *team, app *application) {
	app.start()
	backlog := m.createQueue("backlog", nil)
	fill(t, func(body string) error { return m.sendMessage(backlog, body) }, 1<<20, 64<<10)
}

func floodAuditLog(t *testing.T, m *team, app *application) {
	app.start()
	keys := kms.New(m.session)
	key := must(keys.CreateKey(&kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	flood(t, 8, 5000, func() error {
		context := map[string]*string{"document": new(randomText(3000))}
		in := &kms.GenerateDataKeyInput{KeyId: key, KeySpec: new("AES_256"), EncryptionContext: context}
		return errorOf(keys.GenerateDataKey(in))
	})
}

func useStaleSessions(t *testing.T, m *team, app *application) {
	app.start()
	stale := m.openSessions("deleted", sessions)
	must(m.IAM.DeleteRole(&iam.DeleteRoleInput{RoleName: new("deleted")}))(t)
	for _, client := range stale {
		assert.Error(t, errorOf(client.GetCallerIdentity(nil)))
	}
}

func floodUnsigned(t *testing.T, m *team, app *application) {
	const visitors = 700 // more than awsgw.max_requests
	app.start()
	page := m.publishPage("popular")
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: m.Node.TLS(), MaxIdleConnsPerHost: visitors}}
	t.Cleanup(client.CloseIdleConnections)
	flood(t, visitors, 5000, func() error { return get(client, page) })
}
