package rds

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// No public operation returns the class or the database name that a restore inherits, so the gateway asks for them
// with aws.OpResolveResource. This entry travels among its conditions, and never reaches a policy.
const restoreTimeEntry = "restore-time"

// backup returns the keys that a restored instance inherits. source is the ARN of a snapshot or an instance, or an
// instance's resource ID.
// The result is empty if there is no such backup, or if the daemon's release does not describe backups.
func (p *accessPlan) backup(source string, at *time.Time) aws.Keys {
	in := &aws.ResolveInput{Name: source, Conditions: aws.Keys{restoreTimeEntry: {value(at).Format(time.RFC3339Nano)}}}
	out, err := p.Lookup(signingName, aws.OpResolveResource, in)
	if errors.Is(err, messaging.ErrNoResponder) {
		// The daemons are either down, which must fail the call, or of an earlier release.
		lookup[api.GlobalClustersMessage](p, signingName, api.OpDescribeGlobalClusters,
			&api.DescribeGlobalClustersMessage{})
		out, err = p.Lookup(signingName, aws.OpResolveResource, in)
	}
	if errors.Is(err, messaging.ErrNoResponder) && !errors.Is(err, messaging.ErrRefused) {
		return nil
	}
	if err != nil {
		p.err = err
		return nil
	}
	return out.(*aws.Facts).Conditions
}

// resolveBackup is the daemon's side of accessPlan.backup.
func (s *Service) resolveBackup(ctx context.Context, call *aws.Call, in *aws.ResolveInput) (*aws.Facts, error) {
	at, err := time.Parse(time.RFC3339Nano, sole(in.Conditions[restoreTimeEntry]))
	if err != nil {
		return nil, invalid("The restore time must be a time in UTC, such as 2009-09-07T23:45:00Z.")
	}
	account, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	from := backupOrigin(account, call, in.Name, at)
	if from.Database == "" {
		return &aws.Facts{ARN: in.Name}, nil
	}
	keys := instanceKeys(api.DBInstance{
		DBInstanceClass:  &from.Class,
		Engine:           &from.Engine,
		DBName:           &from.DBName,
		AllocatedStorage: &from.Storage,
		Iops:             &from.Iops,
		StorageEncrypted: new(from.encrypted()),
	})
	return &aws.Facts{ARN: in.Name, Conditions: keys}, nil
}

// backupOrigin returns the settings that a restore starts from, or the zero value if the source does not exist.
func backupOrigin(account *records.Snapshot, call *aws.Call, source string, at time.Time) origin {
	n, name, _ := parseARN(call, source) // a resource ID has no type
	var existing *database
	switch n {
	case snapshots:
		return value(findSnapshot(account, n, name)).Of
	case instances:
		existing, _ = findInstance(account, name)
	}
	_, id, _ := strings.Cut(source, "-")
	if existing != nil {
		id = existing.ID
	}
	// The handler waits for an archive that has not reached the time yet, or that has not begun.
	for _, until := range []time.Time{at, {}} {
		if data, from := seedAt(account, id, until); data != nil {
			return from
		}
	}
	if d := records.Find[database](account, id); d != nil {
		return d.origin()
	}
	return origin{}
}
