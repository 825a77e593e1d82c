package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/s3"
)

// S3Scheme is the prefix of a backup location in an S3 bucket.
const S3Scheme = "s3://"

// S3Backup is a backup in an S3 bucket. It may refer to a folder until Reserve or Download has chosen an object.
type S3Backup struct {
	bucket    *s3.Bucket
	options   s3.Options
	name, key string
}

// OpenS3Backup parses s3://BUCKET[/KEY]. It looks up credentials, region and CA bundle like the AWS CLI: in environ,
// then in the shared configuration files.
func OpenS3Backup(location, endpoint string, environ []string) (*S3Backup, error) {
	b := &S3Backup{}
	b.name, b.key, _ = strings.Cut(strings.TrimPrefix(location, S3Scheme), "/")
	if b.name == "" {
		return nil, fmt.Errorf("%q: expected s3://BUCKET/FOLDER/ or s3://BUCKET/KEY", location)
	}
	if !isS3Endpoint(endpoint) {
		return nil, fmt.Errorf("S3 endpoint %q: expected http(s)://HOST[:PORT] in --endpoint-url or AWS_ENDPOINT_URL",
			config.RedactURL(endpoint))
	}
	opts, err := s3ClientOptions(environ)
	if err != nil {
		return nil, err
	}
	opts.URL = strings.TrimRight(endpoint, "/") + "/" + url.PathEscape(b.name)
	b.options = opts
	if b.bucket, err = s3.New(opts); err != nil {
		return nil, err
	}
	b.Notify(nil)
	return b, nil
}

// Notify sets who is told why a transfer waits.
func (b *S3Backup) Notify(notify func(message string)) { waitOutOutages(b.bucket, notify) }

// waitOutOutages makes the requests of a backup or a restore outlast throttling and a restart of the endpoint.
func waitOutOutages(bucket *s3.Bucket, notify func(message string)) {
	const limit = 5 * time.Minute
	bucket.RetryFor(limit, func(err error) {
		if notify != nil {
			notify(fmt.Sprintf("retrying for up to %v: %v", limit, err))
		}
	})
}

// isS3Endpoint reports whether endpoint is an HTTP(S) URL that has nothing but a host and an optional port.
func isS3Endpoint(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") {
		return false
	}
	return strings.TrimRight(endpoint, "/") == u.Scheme+"://"+u.Host
}

func s3ClientOptions(environ []string) (s3.Options, error) {
	env := func(name string) string { return config.Lookup(environ, name) }
	awsDir := filepath.Join(env("HOME"), ".aws")
	profile := cmp.Or(env("AWS_PROFILE"), "default")
	settings := map[string]string{}
	// An unreadable profile is reported only if no credentials are found.
	profileErr := errors.Join(
		readProfile(cmp.Or(env("AWS_CONFIG_FILE"), awsDir+"/config"), profile, settings),
		readProfile(cmp.Or(env("AWS_SHARED_CREDENTIALS_FILE"), awsDir+"/credentials"), profile, settings),
	)
	credential := env
	if env("AWS_ACCESS_KEY_ID") == "" {
		credential = func(name string) string { return settings[strings.ToLower(name)] }
	}
	opts := s3.Options{
		AccessKeyID:     credential("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: credential("AWS_SECRET_ACCESS_KEY"),
		SessionToken:    credential("AWS_SESSION_TOKEN"),
		Region:          cmp.Or(env("AWS_REGION"), env("AWS_DEFAULT_REGION"), settings["region"], "us-east-1"),
	}
	if opts.AccessKeyID == "" || opts.SecretAccessKey == "" {
		return opts, errors.Join(fmt.Errorf("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "+
			"or add them to the AWS profile %q", profile), profileErr)
	}
	if bundle := cmp.Or(env("AWS_CA_BUNDLE"), settings["ca_bundle"]); bundle != "" {
		ca, err := os.ReadFile(bundle)
		if err != nil {
			return opts, fmt.Errorf("read the CA bundle: %w", err)
		}
		opts.CA = ca
	}
	return opts, nil
}

// readProfile adds the values of a profile in an AWS CLI configuration file to settings. It ignores a missing file.
func readProfile(file, profile string, settings map[string]string) error {
	text, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		return nil
	}
	inProfile := false
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			inProfile = line == "["+profile+"]" || line == "[profile "+profile+"]"
		} else if name, value, ok := strings.Cut(line, "="); ok && inProfile {
			settings[strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(value)
		}
	}
	return err
}

// String returns s3://BUCKET/KEY.
func (b *S3Backup) String() string { return S3Scheme + b.name + "/" + b.key }

// Close closes idle connections.
func (b *S3Backup) Close() { b.bucket.Close() }

func (b *S3Backup) isFolder() bool { return b.key == "" || strings.HasSuffix(b.key, "/") }

// Reserve appends name to the key if b is a folder. It returns an error if an object with that key exists.
func (b *S3Backup) Reserve(ctx context.Context, name string) error {
	if b.isFolder() {
		b.key += name
	}
	_, err := b.bucket.Stat(ctx, b.key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%s already exists: end the location with a slash to get a name with a timestamp", b)
}

// Upload atomically stores a file as the backup.
func (b *S3Backup) Upload(ctx context.Context, file string, size int64) error {
	body, err := os.Open(file)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = b.bucket.Put(ctx, b.key, body, size)
	return err
}

// selectNewest changes b from a folder to the newest backup in that folder.
func (b *S3Backup) selectNewest(ctx context.Context) error {
	folder := b.key
	err := b.bucket.List(ctx, folder+"spinifex-", func(info objectstore.Info) error {
		if ok, _ := path.Match("spinifex-*.backup", info.Key[len(folder):]); ok { // the pattern is valid
			b.key = max(b.key, info.Key) // names sort by their timestamps
		}
		return nil
	})
	if err == nil && b.isFolder() {
		return fmt.Errorf("%s has no object named spinifex-*.backup", b)
	}
	return err
}

// Download writes the backup to a new file. If b is a folder, it chooses the newest backup in it.
func (b *S3Backup) Download(ctx context.Context, file string) error {
	if b.isFolder() {
		if err := b.selectNewest(ctx); err != nil {
			return err
		}
	}
	body, err := b.bucket.Get(ctx, b.key, 0, objectstore.ToEnd)
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("%s does not exist; to specify a folder, end the location with a slash", b)
	}
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = writeNewFile(file, func(w *os.File) (int64, error) { return io.Copy(w, body) })
	return err
}
