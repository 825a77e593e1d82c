package backup

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/s3"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
)

// BackupLocation says where a repository is.
type BackupLocation struct {
	// Name is an absolute path or s3://BUCKET/FOLDER/.
	Name string
	// s3 is nil for a directory.
	s3 *s3.Options
}

// ParseBackupLocation accepts a directory or s3://BUCKET[/FOLDER]. It finds credentials like OpenS3Backup.
func ParseBackupLocation(location, endpoint string, environ []string) (BackupLocation, error) {
	if !strings.HasPrefix(location, S3Scheme) {
		path, err := filepath.Abs(location)
		return BackupLocation{Name: path}, err
	}
	b, err := OpenS3Backup(location, endpoint, environ)
	if err != nil {
		return BackupLocation{}, err
	}
	return b.Location(), nil
}

// Location returns b as the folder of a repository.
func (b *S3Backup) Location() BackupLocation {
	return BackupLocation{Name: strings.TrimSuffix(b.String(), "/") + "/", s3: &b.options}
}

// Target returns the location's files. Call done when they are no longer used. notify, unless nil, is told why a
// transfer waits.
func (l BackupLocation) Target(notify func(message string)) (_ repository.Target, done func(), _ error) {
	if l.s3 == nil {
		return repository.InDirectory(l.Name), func() {}, nil
	}
	bucket, err := s3.New(*l.s3)
	if err != nil {
		return nil, nil, err
	}
	waitOutOutages(bucket, notify)
	_, folder, _ := strings.Cut(strings.TrimPrefix(l.Name, S3Scheme), "/")
	return repository.InBucket(bucket, folder, l.Name), bucket.Close, nil
}

// HasRepository reports whether the location has a repository. If access is denied it reports none: credentials for
// backup files need no right to anything else.
func (l BackupLocation) HasRepository(ctx context.Context) (bool, error) {
	target, done, err := l.Target(nil)
	if err != nil {
		return false, err
	}
	defer done()
	exists, err := repository.Exists(ctx, target)
	if l.s3 != nil && !errors.Is(err, objectstore.ErrUnavailable) {
		err = context.Cause(ctx)
	}
	return exists, err
}
