package keys

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/aws/aws-sdk-go/service/sts"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/runtime/node"
)

// killed is the exit status of a process that a fault point has ended.
const killed = 86

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// run runs a command that must succeed, and returns its output.
func run(t *testing.T, n *cloud.Node, args ...string) string {
	t.Helper()
	r := n.Spinifex(args...)
	require.Zero(t, r.Status, "spinifex %s: %s%s", strings.Join(args, " "), r.Stdout, r.Stderr)
	return r.Stdout
}

// refused runs a command that must fail with a message.
func refused(t *testing.T, n *cloud.Node, message string, args ...string) {
	t.Helper()
	r := n.Spinifex(args...)
	require.NotZero(t, r.Status, "spinifex %s: %s", strings.Join(args, " "), r.Stdout)
	require.Contains(t, r.Stderr, message)
}

func decode[T any](t *testing.T, n *cloud.Node, args ...string) T {
	t.Helper()
	var value T
	require.NoError(t, json.Unmarshal([]byte(run(t, n, append(args, "--output", "json")...)), &value))
	return value
}

// rotation and keyStatus are the JSON of "keys rotate" and "keys status".
type (
	rotation struct {
		Key     string
		Resumed bool
		Records int
		Silent  []string
	}
	keyStatus struct {
		Keys []struct{ ID, State string }
	}
)

func rotate(t *testing.T, n *cloud.Node, flags ...string) rotation {
	t.Helper()
	return decode[rotation](t, n, append([]string{"keys", "rotate"}, flags...)...)
}

func restart(n *cloud.Node, env ...string) {
	n.Kill()
	n.Start(env...)
	n.WaitReady()
}

func keyPath(n *cloud.Node) string { return filepath.Join(n.Dir, "keys", "sealing.key") }

// copyKeyFile copies a node's key file as it is now, and returns the copy's path.
func copyKeyFile(t *testing.T, n *cloud.Node) string {
	t.Helper()
	text, err := os.ReadFile(keyPath(n))
	require.NoError(t, err)
	return writePrivate(t, string(text))
}

func writePrivate(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "private")
	require.NoError(t, privatefile.Write(path, []byte(content)))
	return path
}

// putSecrets stores a secret and a SecureString parameter under a name.
func putSecrets(s *session.Session, name string) error {
	value := new("value of " + name)
	_, err := secretsmanager.New(s).CreateSecret(&secretsmanager.CreateSecretInput{Name: &name, SecretString: value})
	if err != nil {
		return err
	}
	_, err = ssm.New(s).PutParameter(&ssm.PutParameterInput{Name: &name, Value: value, Type: new("SecureString")})
	return err
}

// checkSecrets verifies what putSecrets stored.
func checkSecrets(s *session.Session, name string) error {
	secret, err := secretsmanager.New(s).GetSecretValue(&secretsmanager.GetSecretValueInput{SecretId: &name})
	if err != nil {
		return err
	}
	parameter, err := ssm.New(s).GetParameter(&ssm.GetParameterInput{Name: &name, WithDecryption: new(true)})
	if err != nil {
		return err
	}
	if want := "value of " + name; *secret.SecretString != want || *parameter.Parameter.Value != want {
		return fmt.Errorf("%s has the values %q and %q", name, *secret.SecretString, *parameter.Parameter.Value)
	}
	return nil
}

const bucket = "keys"

func s3Client(s *session.Session) *s3.S3 { return s3.New(s, &aws.Config{S3ForcePathStyle: new(true)}) }

func createBucket(t *testing.T, n *cloud.Node) {
	t.Helper()
	_, err := s3Client(n.Session()).CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})
	require.NoError(t, err)
}

// objectContent is too large to be stored in the index.
func objectContent(name string) string { return strings.Repeat(name, 20_000) }

func putObject(s *session.Session, name string) error {
	body := strings.NewReader(objectContent(name))
	_, err := s3Client(s).PutObject(&s3.PutObjectInput{Bucket: new(bucket), Key: &name, Body: body})
	return err
}

func checkObject(s *session.Session, name string) error {
	object, err := s3Client(s).GetObject(&s3.GetObjectInput{Bucket: new(bucket), Key: &name})
	if err != nil {
		return err
	}
	defer object.Body.Close()
	content, err := io.ReadAll(object.Body)
	if err == nil && string(content) != objectContent(name) {
		err = fmt.Errorf("the object %s has other content", name)
	}
	return err
}

// newSession returns temporary credentials.
func newSession(t *testing.T, n *cloud.Node) *sts.Credentials {
	t.Helper()
	out, err := sts.New(n.Session()).GetSessionToken(&sts.GetSessionTokenInput{})
	require.NoError(t, err)
	return out.Credentials
}

func useSession(n *cloud.Node, c *sts.Credentials) error {
	keys := credentials.NewStaticCredentials(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken)
	_, err := sts.New(n.Session(), &aws.Config{Credentials: keys}).GetCallerIdentity(&sts.GetCallerIdentityInput{})
	return err
}

// recordsUnder returns the records that contain a text sealed with a key, in whatever field.
func recordsUnder(t *testing.T, n *cloud.Node, keyID string) []string {
	t.Helper()
	client, err := node.ReadClient(n.Dir, node.RoleOperator)
	require.NoError(t, err)
	conn, err := messaging.Connect(t.Context(),
		messaging.Options{Name: "test", URL: client.URL, User: client.User, Password: client.Password})
	require.NoError(t, err)
	defer conn.Close()
	streams, err := kvstore.StreamNames(t.Context(), conn.JetStream())
	require.NoError(t, err)
	sealed := regexp.MustCompile(`v[12]\.` + keyID + `\.`)
	var found []string
	for _, stream := range streams {
		name, ok := kvstore.StreamBucket(stream)
		// Recent log events keep their key until they are merged into blobs.
		if !ok || name == kvstore.SyncBucket || name == "spinifex-logs" {
			continue
		}
		for entry, err := range kvstore.Open(conn.JetStream(), name).List(t.Context(), "") {
			require.NoError(t, err)
			if sealed.Match(entry.Value) {
				found = append(found, name+" "+entry.Key)
			}
		}
	}
	return found
}

func currentKey(t *testing.T, n *cloud.Node) string {
	t.Helper()
	keys := decode[keyStatus](t, n, "keys", "status").Keys
	newest := keys[len(keys)-1]
	require.Equal(t, "current", newest.State)
	return newest.ID
}
