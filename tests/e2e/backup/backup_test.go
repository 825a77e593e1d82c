package backup

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestDirectory(t *testing.T) {
	t.Parallel()
	n, data := startCloud(t), objects{}
	target := filepath.Join(t.TempDir(), "backups")
	data.put(t, n, 200, 1, 128<<10)
	secret := &secretsmanager.CreateSecretInput{Name: new("payroll"), SecretString: new("hunter2")}
	_, err := secretsmanager.New(n.Session()).CreateSecret(secret)
	require.NoError(t, err)
	first := create(t, n, nil, target)
	earlier := maps.Clone(data)

	data.put(t, n, 200, 100, 128<<10)
	second := create(t, n, nil, target)
	transferred := second.BytesWritten + second.BytesRead
	t.Logf("1 %% changed: %d bytes written and %d read, of %d", second.BytesWritten, second.BytesRead, second.Bytes)
	assert.Less(t, transferred, second.Bytes*3/100)
	for _, path := range files(t, target) {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, name := range []string{bucket, "invoice-", "payroll", "KV_spinifex"} {
			require.False(t, bytes.Contains(append(content, path...), []byte(name)), "%s reveals %s", path, name)
		}
	}

	t.Run("full target", func(t *testing.T) { testFullTarget(t, n, data) })
	t.Run("damage", func(t *testing.T) { testDamage(t, n, target, first.ID) })

	exits(t, 0, n.Spinifex("keys", "rotate"))
	fresh := newMachine(t)
	assert.Contains(t, exits(t, 1, fresh.Spinifex("restore", target)), "sealing key with --key")
	exits(t, 0, fresh.Spinifex("restore", target, "--key", keyFile(n), "--backup", first.ID))
	fresh.Start()
	fresh.WaitReady()
	earlier.check(t, fresh)
	value, err := secretsmanager.New(fresh.Session()).GetSecretValue(&secretsmanager.GetSecretValueInput{
		SecretId: secret.Name,
	})
	require.NoError(t, err)
	assert.Equal(t, "hunter2", *value.SecretString)
	exits(t, 0, fresh.Spinifex("objects", "status"))

	require.NoError(t, os.Remove(files(t, filepath.Join(fresh.Dir, "objects", "files", "s3"))[0]))
	assert.Contains(t, exits(t, 3, fresh.Spinifex("backups", "create", target)), "s3://"+bucket+"/invoice-")
	assert.Contains(t, exits(t, 3, newMachine(t).Spinifex("restore", target, "--key", keyFile(n))), "Not restored:")
}

func testFullTarget(t *testing.T, n *cloud.Node, data objects) {
	disk := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=28m"))
	defer func() { assert.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) }()
	before := create(t, n, nil, disk)
	data.put(t, n, 200, 5, 128<<10)
	assert.Contains(t, exits(t, 1, n.Spinifex("backups", "create", disk)), "the backup target is full")
	require.Error(t, os.WriteFile(filepath.Join(disk, "filler"), make([]byte, 28<<20), 0o600))
	assert.Contains(t, exits(t, 0, n.Spinifex("backups", "verify", disk)), before.ID)
	exits(t, 0, n.Spinifex("backups", "prune", disk, "--keep-last", "1"))
	assert.Len(t, decode[[]backup](t, n.Spinifex("backups", "ls", disk, "--output", "json")), 1)

	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	small := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", small, "tmpfs", 0, "size=20m"))
	defer func() { assert.NoError(t, syscall.Unmount(small, syscall.MNT_DETACH)) }()
	cramped := cloud.New(t, cloud.Options{Binary: binary, Dir: filepath.Join(small, "data")})
	assert.Contains(t, exits(t, 1, cramped.Spinifex("restore", disk, "--key", keyFile(n))), "use a larger disk")
}

// testDamage flips a bit in each full pack, which has only blobs at that offset.
func testDamage(t *testing.T, n *cloud.Node, original, id string) {
	target := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(target, os.DirFS(original)))
	for _, path := range files(t, filepath.Join(target, "spinifex-repository", "packs")) {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		if len(content) > 7<<20 {
			content[4<<20] ^= 1
			require.NoError(t, os.WriteFile(path, content, 0o600))
		}
	}
	fresh := newMachine(t)
	restore := []string{"restore", target, "--key", keyFile(n), "--backup", id}
	assert.Contains(t, exits(t, 1, fresh.Spinifex(restore...)), "--allow-damaged")
	assert.Contains(t, exits(t, 3, fresh.Spinifex(append(restore, "--allow-damaged")...)), "damaged in the backup")

	report := exits(t, 1, newMachine(t).Spinifex("backups", "verify", target, "--key", keyFile(n)))
	assert.Contains(t, report, "Damaged in "+id+":\n  blob s3/")
	create(t, n, nil, target)
	// A backup that lacks nothing is the only one that --keep-last 1 keeps.
	assert.Contains(t, exits(t, 0, n.Spinifex("backups", "prune", target, "--keep-last", "1")), "kept 1 backup,")
	assert.NotContains(t, exits(t, 0, n.Spinifex("backups", "verify", target)), "Damaged")
}

func TestS3(t *testing.T) {
	t.Parallel()
	const target = "s3://" + bucket + "/cloud"
	site, n, data := startEndpoint(t), startCloud(t), objects{}
	data.put(t, n, 80, 1, 1<<20)
	assert.Contains(t, exits(t, 2, n.SpinifexWith(n.Settings(), "backups", "create", target)), "this cloud's own S3")

	// The seventh upload starts only after three have finished.
	killed, resume := site.stall(t, n, http.MethodPut, 6, "backups", "create", target)
	require.NoError(t, killed.Kill())
	resume()
	assert.Contains(t, exits(t, 0, n.SpinifexWith(site.env, "backups", "ls", target)), "no backups")
	resumed := create(t, n, site.env, target)
	assert.Less(t, resumed.BytesWritten, resumed.Bytes-3*7<<20)
	exits(t, 0, n.SpinifexWith(site.env, "backups", "prune", target)) // does not wait for the killed command's lock

	// This backup has copied the state and about half of the blobs when all objects are deleted.
	const other = target + "-2"
	running, resume := site.stall(t, n, http.MethodPut, 0, "backups", "create", other)
	for key := range data {
		_, err := client(n).DeleteObject(&s3.DeleteObjectInput{Bucket: new(bucket), Key: &key})
		require.NoError(t, err)
	}
	resume()
	status, err := running.Wait(t.Context())
	require.NoError(t, err)
	require.Zero(t, status, running.Output())

	fresh := newMachine(t)
	restore := []string{"restore", other, "--key", keyFile(n)}
	killed, resume = site.stall(t, fresh, http.MethodGet, 60, restore...)
	require.NoError(t, killed.Kill())
	resume()
	assert.Contains(t, exits(t, 1, fresh.Spinifex("up")), "a restore of this cloud was interrupted")
	for _, path := range slices.Concat(
		files(t, filepath.Join(fresh.Dir, "nats", "jetstream")), files(t, filepath.Join(fresh.Dir, "objects")),
	) {
		if !strings.Contains(path, "spinifex-restore") { // a power cut leaves unsynced files empty
			require.NoError(t, os.Truncate(path, 0))
		}
	}
	exits(t, 0, fresh.SpinifexWith(site.env, restore...))
	fresh.Start()
	fresh.WaitReady()
	data.check(t, fresh)

	t.Run("schedule", func(t *testing.T) {
		scheduled(t, n, site.env, target+"-3")
		for _, path := range files(t, filepath.Join(n.Dir, "nats")) {
			content, _ := os.ReadFile(path) // the server may have removed it
			require.NotContains(t, string(content), `"secret_access_key"`, path)
		}
	})
}

type scheduleStatus struct {
	Runs struct {
		Last *struct{ Backup, Error string }
	}
}

// scheduled sets a schedule, and returns the ID of the backup that this starts.
func scheduled(t *testing.T, n *cloud.Node, env []string, target string) string {
	t.Helper()
	exits(t, 0, n.SpinifexWith(env, "backups", "schedule", target, "--every", "1d", "--keep-last", "2"))
	last := awaitRun(t, n).Runs.Last
	require.Empty(t, last.Error)
	return last.Backup
}

func awaitRun(t *testing.T, n *cloud.Node) (status scheduleStatus) {
	t.Helper()
	testkit.Eventually(t, patience, func() (bool, string) {
		r := n.Spinifex("backups", "status", "--output", "json")
		status = decode[scheduleStatus](t, r)
		return status.Runs.Last != nil, r.Stdout
	})
	return status
}

func TestSchedule(t *testing.T) {
	t.Parallel()
	n, target := startCloud(t), t.TempDir()
	assert.Contains(t, exits(t, 2, n.Spinifex("backups", "schedule", target, "--every", "1s")), "at least 1m")
	var ids []string
	for range 3 {
		ids = append(ids, scheduled(t, n, nil, target))
	}
	var kept []string
	for _, b := range decode[[]backup](t, n.Spinifex("backups", "ls", target, "--output", "json")) {
		kept = append(kept, b.ID)
	}
	assert.Equal(t, ids[1:], kept)
	assert.Contains(t, exits(t, 0, n.Spinifex("backups", "status")), ids[2])
	assert.Contains(t, n.Spinifex("audit").Stdout, "BackupsSchedule")

	// The daemon finds nothing where the command has seen the repository, as on a node without the mount.
	disk := t.TempDir()
	private := []string{"--mount", "sh", "-c", `mount -t tmpfs tmpfs "$0" && exec "$@"`, disk}
	command := []string{binary, "backups", "schedule", disk, "--config", n.ConfigFile()}
	out, err := exec.CommandContext(t.Context(), "unshare", slices.Concat(private, command)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Contains(t, awaitRun(t, n).Runs.Last.Error, "the same mounted file system on every node")
	assert.Empty(t, files(t, disk))
	exits(t, 3, n.Spinifex("backups", "status"))
	assert.Contains(t, n.Spinifex("doctor").Stdout, "the scheduled backup failed on node n1")
	response, err := http.Get("http://" + n.Telemetry + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	assert.Regexp(t, `(?m)^spinifex_backup_failed\S* 1$`, string(metrics))

	assert.Contains(t, exits(t, 0, n.Spinifex("backups", "schedule", "--off")), "no backups are scheduled")
	exits(t, 0, n.Spinifex("backups", "status"))
}
