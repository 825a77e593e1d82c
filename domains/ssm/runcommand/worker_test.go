package runcommand

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const account, instanceID = "000000000002", "i-0123456789abcdef0"

func TestMain(m *testing.M) { testkit.Main(m) }

// localMachines runs guest.sh on this host.
type localMachines struct {
	Machines
	loseResponses bool
}

func (l *localMachines) Run(ctx context.Context, _, _ string, p machinesapi.Process) (int, error) {
	cmd := exec.CommandContext(ctx, p.Args[0], p.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = p.Stdin, p.Stdout, p.Stderr
	if err := cmd.Run(); err != nil || !l.loseResponses {
		return 0, err
	}
	return 0, machinesapi.ErrUnreachable
}

type rig struct {
	*Service
	t        *testing.T
	call     *aws.Call
	machines *localMachines
}

func newRig(t *testing.T) *rig {
	host := domaintest.Host(t)
	store := records.New(records.Options{Bucket: host.Bucket("commands"), Kinds: records.NewKinds(Kinds()...)})
	domaintest.Run(t, store.Run)
	record, err := ec2api.Kinds().Encode(ec2api.KindInstance, nil,
		&ec2api.Instance{
			Head: resource.Head{Account: account, ID: instanceID}, State: ec2api.InstanceRunning,
			Profile: &ec2api.ProfileAssociation{ARN: aws.IAMARN(account, "instance-profile/p")},
		})
	require.NoError(t, err)
	stored := map[string]json.RawMessage{ec2api.KindInstance + "." + instanceID: record}
	instances := func(context.Context, string) (*records.Snapshot, error) {
		return records.NewSnapshot(account, stored, ec2api.Kinds())
	}
	r := &rig{t: t, call: &aws.Call{Account: account, Region: host.Region}, machines: &localMachines{}}
	r.Service = New(host, "commands", store, Deps{Instances: instances, Machines: r.machines})
	r.guestRoot = t.TempDir()
	return r
}

// stage sends a script and delivers it.
func (r *rig) stage(script string) target {
	out, err := r.SendCommand(r.t.Context(), r.call, &api.SendCommandRequest{
		DocumentName: new(document),
		InstanceIds:  []string{instanceID},
		Parameters:   parameters{"commands": {script}, "workingDirectory": {r.guestRoot}},
	})
	require.NoError(r.t, err)
	t := target{account, *out.Command.CommandId, instanceID}
	r.await(t, inProgress)
	return t
}

func (r *rig) await(t target, want status) (got *api.GetCommandInvocationResult) {
	r.t.Helper()
	query := &api.GetCommandInvocationRequest{CommandId: &t.command, InstanceId: &t.instance}
	testkit.Eventually(r.t, time.Minute, func() (bool, string) {
		_, err := r.step(r.t.Context(), t)
		require.NoError(r.t, err)
		got, err = r.GetCommandInvocation(r.t.Context(), r.call, query)
		require.NoError(r.t, err)
		return *got.StatusDetails == string(want), *got.StatusDetails + " " + *got.StandardErrorContent
	})
	return got
}

func TestStep_LostResponsesStartScriptOnce(t *testing.T) {
	r := newRig(t)
	id := r.stage("echo ran >>runs; seq 20000; echo oops >&2; exit 3")
	r.machines.loseResponses = true
	for range 3 {
		r.await(id, inProgress)
	}
	r.machines.loseResponses = false
	got := r.await(id, failed)
	assert.EqualValues(t, 3, *got.ResponseCode)
	assert.Len(t, *got.StandardOutputContent, maxStdout)
	assert.Equal(t, "oops\nfailed to run commands: exit status 3", *got.StandardErrorContent)
	assert.Equal(t, "ran\n", *r.await(r.stage("cat runs"), success).StandardOutputContent)
	for _, value := range r.records.Snapshot(account).Stored() {
		assert.NotContains(t, string(value), "oops")
	}
}

// unsteadyCalls fails the first call of each operation with an outage, and keeps the exported texts.
type unsteadyCalls struct {
	aws.Invoker
	seen     map[string]bool
	exported []string
}

func (u *unsteadyCalls) Invoke(_ context.Context, _ aws.Identity, _, operation string, in any) (any, error) {
	var text []byte
	switch in := in.(type) {
	case *s3.PutObjectRequest:
		text, _ = io.ReadAll(in.Body)
	case *logs.PutLogEventsRequest:
		text = []byte(*in.LogEvents[0].Message)
	}
	if !u.seen[operation] {
		u.seen[operation] = true
		return nil, kvsync.ErrUnavailable
	}
	if text != nil {
		u.exported = append(u.exported, string(text))
	}
	profile := &iam.InstanceProfile{InstanceProfileId: new(""), Roles: []iam.Role{{Arn: new("role")}}}
	return &iam.GetInstanceProfileResponse{InstanceProfile: profile}, nil
}

func TestStep_ExportWaitsForOutage(t *testing.T) {
	r := newRig(t)
	calls := &unsteadyCalls{seen: map[string]bool{}}
	r.host.Calls = calls
	id := r.stage("echo kept")
	require.NoError(t, r.update(t.Context(), account, id.command, func(_ *records.Tx, c *command) error {
		c.Bucket = "output"
		c.ToLogs = true
		return nil
	}))
	r.await(id, success)
	assert.Equal(t, []string{"kept\n", "kept\n"}, calls.exported)
}

func TestStep_RestartOrCancelPreventsStart(t *testing.T) {
	r := newRig(t)
	id := r.stage("touch ran")
	require.NoError(t, os.RemoveAll(r.guestRoot+"/run"))
	assert.Equal(t, interrupted, *r.await(id, failed).StandardErrorContent)

	id = r.stage("touch ran")
	_, err := r.CancelCommand(t.Context(), r.call, &api.CancelCommandRequest{CommandId: &id.command})
	require.NoError(t, err)
	r.await(id, cancelled)
	assert.NoFileExists(t, r.guestRoot+"/ran")
}

func TestPrune_MoreOutputsThanOneBatch(t *testing.T) {
	r := newRig(t)
	old := &command{Head: resource.Head{Account: account, ID: "old", Created: time.Now().Add(-2 * retention)}}
	all := []records.Record{old}
	for n := range 250 {
		old.Invocations = append(old.Invocations, invocation{Instance: fmt.Sprint(n), Status: success})
		all = append(all, &output{Head: resource.Head{Account: account, ID: old.outputID(fmt.Sprint(n))}})
	}
	for batch := range slices.Chunk(all, 80) {
		_, err := records.Change(t.Context(), r.records, func(tx *records.Tx) (any, error) {
			for _, record := range batch {
				tx.Put(record)
			}
			return nil, nil
		}, account)
		require.NoError(t, err)
	}
	r.stage("true")
	assert.Len(t, maps.Collect(r.records.Snapshot(account).Stored()), 1)
}

func TestCommand_RateControls(t *testing.T) {
	for _, test := range []struct {
		concurrency, maxErrors string
		statuses               []status
		due                    int
		want                   status
	}{
		{"50%", "0", []status{pending, pending, pending, pending}, 2, pending},
		{"1%", "0", []status{success, pending, pending}, 1, inProgress},
		{"1", "0", []status{inProgress, pending}, 1, inProgress},
		{"1", "0", []status{failed, pending}, 0, failed},
		{"1", "1", []status{failed, pending}, 1, inProgress},
		{"1", "1", []status{failed, success}, 0, incomplete},
		{"1", "0", []status{deliveryTimedOut, pending}, 1, inProgress},
		{"1", "0", nil, 0, noInstances},
	} {
		c := &command{MaxConcurrency: test.concurrency, MaxErrors: test.maxErrors}
		for _, s := range test.statuses {
			c.Invocations = append(c.Invocations, invocation{Status: s})
		}
		c.enforceMaxErrors()
		assert.Len(t, c.due(), test.due, test)
		assert.Equal(t, test.want, c.status(), test)
	}
}

// slowMachines takes longer than guestTimeout to send its output.
type slowMachines struct{ Machines }

func (slowMachines) Run(ctx context.Context, _, _ string, p machinesapi.Process) (int, error) {
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(2 * guestTimeout):
		_, err := io.WriteString(p.Stdout, "late")
		return 0, err
	}
}

func TestPipe_OutlastsGuestTimeout(t *testing.T) {
	r := newRig(t)
	r.deps.Machines = slowMachines{}
	synctest.Test(t, func(t *testing.T) {
		assert.NoError(t, r.pipe(t.Context(), target{}, stdout, 4, func(body io.Reader) error {
			text, err := io.ReadAll(body)
			assert.Equal(t, "late", string(text))
			return err
		}))
	})
}
