package lambda

import (
	"context"
	"errors"
	"iter"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Service runs the operations. It is safe for concurrent use, and works while its loops run.
type Service struct {
	host     domainapi.Host
	inDaemon bool
	records  *records.Records

	provisionedStatus ProvisionedStatus
	// otherTypes are the resource types of Lambda's other packages.
	otherTypes []resource.Descriptor
}

// AddResourceType includes another package's resource type in the authorization of calls and in the operations on tags.
// Call it before Domain.
func (s *Service) AddResourceType(d resource.Descriptor) { s.otherTypes = append(s.otherTypes, d) }

// New creates the Service that a gateway and a daemon share. lease is nil without a daemon.
func New(host domainapi.Host, lease *kvsync.Lease) *Service {
	options := records.Options{Bucket: host.Bucket(Bucket), Kinds: kinds(), GroupCommit: true, Log: host.Log}
	return &Service{host: host, inDaemon: lease != nil, records: records.New(options)}
}

// find reads a function and its qualifier.
func (s *Service) find(ctx context.Context, name lambdaapi.Name) (qualified, error) {
	snap, err := s.records.Read(ctx, name.Account)
	if err != nil {
		return qualified{name: name}, resource.StoreError(lambdaapi.SigningName, err)
	}
	return lookup(snap, name)
}

// eachSnapshot visits all accounts. It returns an error unless it has seen every record.
func (s *Service) eachSnapshot(ctx context.Context, visit func(*records.Snapshot)) error {
	snaps, err := s.records.ReadAll(ctx)
	for _, snap := range snaps {
		err = errors.Join(err, snap.Fault())
		visit(snap)
	}
	return err
}

// configsIn yields $LATEST and the published versions of an account's functions.
func configsIn(snap *records.Snapshot) iter.Seq[*config] {
	return func(yield func(*config) bool) {
		for f := range records.Each[function](snap) {
			if !yield(&f.Latest) {
				return
			}
		}
		for v := range records.Each[version](snap) {
			if !yield(&v.Config) {
				return
			}
		}
	}
}

func isNotFound(err error) bool {
	refused, ok := errors.AsType[*aws.Error](err)
	return ok && refused.Code == api.CodeResourceNotFoundException
}
