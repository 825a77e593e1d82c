package sqs

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// nameReservation is how long a deleted queue's name cannot be used, and purgeInterval the time between purges.
	nameReservation = time.Minute
	purgeInterval   = time.Minute

	maxListedQueues = 1000
	storeIDLength   = 16
)

// CreateQueue creates a queue, or returns an existing one that has the given attributes.
func (s *Service) CreateQueue(
	ctx context.Context, call *aws.Call, in *api.CreateQueueRequest,
) (*api.CreateQueueResult, error) {
	if !s.host.FormatEnabled(formats.Queues) {
		return nil, aws.Errorf(api.CodeUnsupportedOperation,
			formats.NotEnabled, "SQS")
	}
	q, err := s.newQueue(ctx, call, in)
	if err != nil {
		return nil, err
	}
	// Only a new queue counts against the quota: clients repeat this call to look a queue up.
	existing, err := s.currentQueue(ctx, s.arnOf(q))
	switch {
	case existing != nil:
		err = checkSameAttributes(existing, q, in.Attributes)
	case clientFault(err) != nil:
		err = s.host.Calls.WithinQuota(ctx, call.Account, []aws.Use{s.queues().Use()}, func(ctx context.Context) error {
			return s.insertQueue(ctx, q, in.Attributes)
		})
	}
	if err != nil {
		return nil, err
	}
	s.traffic.activate(cmp.Or(existing, q))
	return &api.CreateQueueResult{QueueUrl: new(s.queueURL(call, q))}, nil
}

func (s *Service) newQueue(ctx context.Context, call *aws.Call, in *api.CreateQueueRequest) (*queue, error) {
	now := time.Now().UTC()
	q := &queue{
		Head:     resource.Head{Account: call.Account, ID: queueID(*in.QueueName), Created: now},
		Name:     *in.QueueName,
		StoreID:  rand.Text()[:storeIDLength],
		Modified: now,
	}
	fifo := strings.EqualFold(in.Attributes[attrFIFO], "true")
	err := checkQueueName(q.Name, fifo)
	if err != nil {
		return nil, err
	}
	if q.Settings, err = defaultSettings(fifo).with(in.Attributes); err != nil {
		return nil, err
	}
	if q.Tags, err = s.queues().Tags.Add(nil, resource.TagList(in.Tags)); err != nil {
		return nil, err
	}
	if q.Policy, err = s.newPolicy(ctx, in.Attributes[attrPolicy]); err != nil {
		return nil, err
	}
	return q, nil
}

func (s *Service) insertQueue(ctx context.Context, q *queue, given map[string]string) error {
	return s.change(ctx, q.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		if existing := findQueue(snap, q.Name); existing != nil {
			return checkSameAttributes(existing, q, given)
		}
		for deleted := range records.Where[deletedQueue](snap, byName.Is(q.Name)) {
			if time.Since(deleted.Created) < s.host.Config.WaitingPeriod(nameReservation) {
				return aws.Errorf(api.CodeQueueDeletedRecently,
					"You must wait 60 seconds after deleting a queue before you can create another with the same name.")
			}
		}
		if err := s.checkRedrivePolicy(snap, q); err != nil {
			return err
		}
		tx.Put(q)
		return nil
	})
}

// checkSameAttributes compares the attributes that a repeated CreateQueue gives with those of the existing queue.
func checkSameAttributes(existing, wanted *queue, given map[string]string) error {
	have := existing.Settings.attributes()
	have[attrPolicy] = existing.Policy.Document
	have[attrKeyReuse] = strconv.Itoa(existing.Settings.KeyReuse)
	want := wanted.Settings.attributes()
	want[attrPolicy] = wanted.Policy.Document
	want[attrKeyReuse] = strconv.Itoa(wanted.Settings.KeyReuse)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if have[name] != want[name] && !sameJSON(have[name], want[name]) {
			return aws.Errorf(api.CodeQueueNameExists,
				"A queue already exists with the same name and a different value for attribute %s", name)
		}
	}
	return nil
}

func sameJSON(a, b string) bool {
	var first, second any
	return json.Unmarshal([]byte(a), &first) == nil && json.Unmarshal([]byte(b), &second) == nil &&
		reflect.DeepEqual(first, second)
}

// GetQueueUrl returns the URL of a queue, which may be another account's.
func (s *Service) GetQueueUrl(
	ctx context.Context, call *aws.Call, in *api.GetQueueUrlRequest,
) (*api.GetQueueUrlResult, error) {
	q, err := s.currentQueue(ctx, namedQueue(call, in)[0].Name)
	if err != nil {
		return nil, err
	}
	return &api.GetQueueUrlResult{QueueUrl: new(s.queueURL(call, q))}, nil
}

// ListQueues lists the account's queues by name.
func (s *Service) ListQueues(
	ctx context.Context, call *aws.Call, in *api.ListQueuesRequest,
) (*api.ListQueuesResult, error) {
	snap, err := s.completeSnapshot(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	prefix := resource.Value(in.QueueNamePrefix)
	var matching []*queue
	for q := range records.Each[queue](snap) {
		if strings.HasPrefix(q.Name, prefix) {
			matching = append(matching, q)
		}
	}
	request := resource.PageRequest{Call: call, Operation: "sqs ListQueues", Filters: prefix, Token: in.NextToken}
	urls, next, err := s.pageOfURLs(request, in.MaxResults, matching)
	return &api.ListQueuesResult{QueueUrls: urls, NextToken: next}, err
}

// ListDeadLetterSourceQueues lists the queues whose redrive policy names a queue.
func (s *Service) ListDeadLetterSourceQueues(
	ctx context.Context, call *aws.Call, in *api.ListDeadLetterSourceQueuesRequest,
) (*api.ListDeadLetterSourceQueuesResult, error) {
	arn := *in.QueueUrl
	snap, err := s.completeSnapshot(ctx, s.queues().Owner(call, arn))
	if err != nil {
		return nil, err
	}
	sources := slices.Collect(records.Where[queue](snap, byDeadLetter.Is(arn)))
	request := resource.PageRequest{
		Call: call, Operation: "sqs ListDeadLetterSourceQueues", Filters: arn, Token: in.NextToken,
	}
	urls, next, err := s.pageOfURLs(request, in.MaxResults, sources)
	return &api.ListDeadLetterSourceQueuesResult{QueueUrls: append([]string{}, urls...), NextToken: next}, err
}

// completeSnapshot reads an account's records, and fails if one of them is unreadable.
func (s *Service) completeSnapshot(ctx context.Context, account string) (*records.Snapshot, error) {
	snap, err := s.records.Read(ctx, account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	return snap, snap.Fault()
}

// pageOfURLs returns one page. As in AWS, only a caller that sets MaxResults gets a token.
func (s *Service) pageOfURLs(
	request resource.PageRequest, maxResults *int32, all []*queue,
) (urls []string, next *string, err error) {
	request.Code = codeInvalidParameter
	if request.Size, err = boundedParameter("MaxResults", maxResults, maxListedQueues, 1, maxListedQueues); err != nil {
		return nil, nil, err
	}
	page, next, err := resource.Page(s.host.Sealer, request, all, func(q *queue) string { return q.Name })
	for _, q := range page {
		urls = append(urls, s.queueURL(request.Call, q))
	}
	if maxResults == nil {
		next = nil
	}
	return urls, next, err
}

// GetQueueAttributes returns the named attributes that the queue has.
func (s *Service) GetQueueAttributes(
	ctx context.Context, _ *aws.Call, in *api.GetQueueAttributesRequest,
) (*api.GetQueueAttributesResult, error) {
	for _, name := range in.AttributeNames {
		if !isReadableAttribute(name) {
			return nil, unknownAttribute(name)
		}
	}
	wanted := func(name string) bool {
		return slices.Contains(in.AttributeNames, name) || slices.Contains(in.AttributeNames, attrAll)
	}
	q, err := s.recentQueue(ctx, *in.QueueUrl) // authorization has just brought the records up to date
	if err != nil {
		return nil, err
	}
	shown := q.Settings.attributes()
	shown[attrARN] = s.arnOf(q)
	shown[attrCreated] = strconv.FormatInt(q.Created.Unix(), 10)
	shown[attrModified] = strconv.FormatInt(q.Modified.Unix(), 10)
	if q.Policy.Document != "" && wanted(attrPolicy) {
		if shown[attrPolicy], err = q.Policy.Show(ctx, s.host.Principals); err != nil {
			return nil, resource.StoreError(signingName, err)
		}
	}
	if wanted(attrVisible) || wanted(attrInFlight) || wanted(attrDelayed) {
		stats, err := s.messages.Stats(ctx, q.stored())
		if err != nil {
			return nil, engineError(err)
		}
		shown[attrVisible] = strconv.Itoa(stats.Visible)
		shown[attrInFlight] = strconv.Itoa(stats.InFlight)
		shown[attrDelayed] = strconv.Itoa(stats.Delayed)
	}
	maps.DeleteFunc(shown, func(name, _ string) bool { return !wanted(name) })
	if len(shown) == 0 {
		shown = nil
	}
	return &api.GetQueueAttributesResult{Attributes: shown}, nil
}

// SetQueueAttributes changes all of the given attributes, or none.
func (s *Service) SetQueueAttributes(
	ctx context.Context, call *aws.Call, in *api.SetQueueAttributesRequest,
) (*struct{}, error) {
	if len(in.Attributes) == 0 {
		return nil, missingParameter("Attribute.Name")
	}
	document, policyGiven := in.Attributes[attrPolicy]
	bound, err := s.newPolicy(ctx, document)
	if err != nil {
		return nil, err
	}
	var edited *queue
	err = s.editQueue(ctx, call, *in.QueueUrl, func(snap *records.Snapshot, q *queue) (err error) {
		edited = q
		if q.Settings, err = q.Settings.with(in.Attributes); err != nil {
			return err
		}
		if policyGiven {
			q.Policy = bound
		}
		if in.Attributes[attrRedrive] != "" {
			return s.checkRedrivePolicy(snap, q)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if in.Attributes[attrRetention] != "" || in.Attributes[attrDelay] != "" {
		// The caller must retry after a failure, or stored messages could still expire at the earlier time.
		err = engineError(s.messages.Configure(ctx, edited.stored()))
	}
	return &struct{}{}, err
}

// PurgeQueue deletes all messages of a queue before it returns.
func (s *Service) PurgeQueue(ctx context.Context, _ *aws.Call, in *api.PurgeQueueRequest) (*struct{}, error) {
	q, err := s.currentQueue(ctx, *in.QueueUrl)
	if err != nil {
		return nil, err
	}
	if time.Since(q.Purged) < s.host.Config.WaitingPeriod(purgeInterval) {
		return nil, aws.Errorf(api.CodePurgeQueueInProgress,
			"Only one PurgeQueue operation on %s is allowed every 60 seconds.", q.Name)
	}
	// The time is recorded afterwards, so that a purge that failed can be repeated immediately.
	if err := s.messages.Purge(ctx, q.stored()); err != nil {
		return nil, engineError(err)
	}
	return &struct{}{}, s.change(ctx, q.Account, func(tx *records.Tx, _ *records.Snapshot) error {
		if current := records.Edit[queue](tx, q.Account, q.ID); current != nil && current.StoreID == q.StoreID {
			current.Purged = time.Now().UTC()
			tx.Put(current)
		}
		return nil
	})
}

// DeleteQueue deletes a queue with its messages and move tasks.
func (s *Service) DeleteQueue(ctx context.Context, call *aws.Call, in *api.DeleteQueueRequest) (*struct{}, error) {
	var deleted *deletedQueue
	err := s.change(ctx, call.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		q, err := s.findByARN(snap, *in.QueueUrl)
		if err != nil {
			return err
		}
		deleted = &deletedQueue{
			Head: resource.Head{Account: q.Account, ID: q.StoreID, Created: time.Now().UTC()},
			Name: q.Name,
			FIFO: q.Settings.FIFO,
		}
		for task := range records.Where[moveTask](snap, byName.Is(q.Name)) {
			tx.Delete(task)
		}
		tx.Delete(q)
		tx.Put(deleted)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := s.messages.Drop(ctx, deleted.stored()); err != nil {
		s.host.Log.Warn("cannot delete the messages of a deleted queue; retrying later",
			"account", call.Account, "queue", deleted.Name, "error", err)
	}
	return &struct{}{}, nil
}
