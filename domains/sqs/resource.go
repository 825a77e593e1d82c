package sqs

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxStaleness is how old the settings and the policy may be that a call on messages uses.
const maxStaleness = time.Second

// queues gives queues their tags, policies and quota. It works on a zero Service.
func (s *Service) queues() resource.Type[*queue] {
	return resource.Type[*queue]{
		Service:     signingName,
		Name:        kindQueue,
		BareARN:     true,
		Region:      s.host.Region,
		Records:     s.records,
		ARNOf:       s.arnOf,
		Lookup:      s.findByARN,
		NotFound:    func(string) error { return queueDoesNotExist() },
		Tags:        resource.StandardTags(codeInvalidParameter, codeInvalidParameter, "queue"),
		TagAction:   api.OpTagQueue,
		UntagAction: api.OpUntagQueue,
		Policy:      func(q *queue) resource.Policy { return q.Policy },
		Quota: &resource.Quota{
			Dimension: "sqs.queues",
			Title:     "Queues",
			Default:   20_000,
			Bucket:    Bucket,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf(api.CodeOverLimit, "The account can have at most %d queues.", limit)
			},
		},
	}
}

func (s *Service) arnOf(q *queue) string { return queueARN(s.host.Region, q.Account, q.Name) }

func (s *Service) findByARN(snap *records.Snapshot, arn string) (*queue, error) {
	if account, name, ok := parseQueueARN(s.host.Region, arn); ok && account == snap.Account {
		if q := findQueue(snap, name); q != nil {
			return q, nil
		}
	}
	if fault := snap.Fault(); fault != nil {
		return nil, fault // the unreadable record may be this one
	}
	return nil, queueDoesNotExist()
}

// currentQueue returns a queue with every change that was acknowledged before the call.
func (s *Service) currentQueue(ctx context.Context, arn string) (*queue, error) {
	account, _, ok := parseQueueARN(s.host.Region, arn)
	if !ok {
		return nil, queueDoesNotExist()
	}
	began := time.Now()
	snap, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	s.verified.Store(&began)
	return s.findByARN(snap, arn)
}

// recentQueue returns a queue from memory, so that calls on messages cost no request to the store. It asks the store
// once in maxStaleness, and before it reports that a queue does not exist.
func (s *Service) recentQueue(ctx context.Context, arn string) (*queue, error) {
	account, name, ok := parseQueueARN(s.host.Region, arn)
	if verified := s.verified.Load(); ok && verified != nil && time.Since(*verified) < maxStaleness {
		if q := findQueue(s.records.Snapshot(account), name); q != nil {
			return q, nil
		}
	}
	return s.currentQueue(ctx, arn)
}

// resolve implements aws.OpResolveResource. It replaces resource.Type's, which reads the store for every call.
func (s *Service) resolve(ctx context.Context, _ *aws.Call, query *aws.ResolveInput) (*aws.Facts, error) {
	find := s.currentQueue
	if isMessageAction(query.Action) {
		find = s.recentQueue
	}
	q, err := find(ctx, query.Name)
	if missing := clientFault(err); missing != nil {
		return &aws.Facts{ARN: query.Name, Missing: missing}, nil
	}
	if err != nil {
		return nil, err
	}
	if !isMessageAction(query.Action) {
		s.traffic.activate(q)
	}
	facts := &aws.Facts{ARN: query.Name, Policy: q.resourcePolicy()}
	if len(q.Tags) > 0 {
		facts.Tags = resource.TagMap(q.Tags)
	}
	return facts, nil
}

func (q *queue) resourcePolicy() aws.ResourcePolicy {
	return aws.ResourcePolicy{Account: q.Account, Document: q.Policy.Document, PrincipalIDs: q.Policy.PrincipalIDs}
}

// change commits a change of one account's records. Calls that reach this daemon afterwards see it.
func (s *Service) change(ctx context.Context, account string, decide func(*records.Tx, *records.Snapshot) error) error {
	_, err := records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
		return nil, decide(tx, tx.Snapshot(account))
	}, account)
	if err != nil {
		return resource.StoreError(signingName, err)
	}
	if _, err := s.records.Read(ctx, account); err != nil {
		s.verified.Store(nil) // the change is committed, but memory may lack it
	}
	return nil
}

// editQueue changes the attributes of one of the caller's queues. edit gets a copy and may run more than once.
func (s *Service) editQueue(
	ctx context.Context, call *aws.Call, arn string, edit func(*records.Snapshot, *queue) error,
) error {
	return s.change(ctx, call.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		found, err := s.findByARN(snap, arn)
		if err != nil {
			return err
		}
		q := records.Edit[queue](tx, found.Account, found.ID)
		if err := edit(snap, q); err != nil {
			return err
		}
		q.Modified = time.Now().UTC()
		if earliest := found.Modified.Add(time.Microsecond); q.Modified.Before(earliest) {
			q.Modified = earliest
		}
		tx.Put(q)
		return nil
	})
}
