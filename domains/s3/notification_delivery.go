package s3

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	snsapi "github.com/mulgadc/spinifex/foundation/aws/api/sns"
	queueapi "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	queueService    = "sqs"
	topicService    = "sns"
	functionService = lambdaapi.SigningName

	// workQueue holds the notifications that wait for delivery.
	workQueue   = "s3"
	sendTimeout = 10 * time.Second
	// The delay between attempts doubles from a second up to maxRetryDelay.
	maxRetryDelay = 5 * time.Minute
	// refusalPatience is how long a notification is retried while its destination is missing or denies it. After other
	// errors it is retried as long as the work queue keeps it.
	refusalPatience = 24 * time.Hour
)

// destinationKind is a service that notifications can go to.
type destinationKind struct {
	// argument is the element of a configuration that has the ARN.
	argument string
	send     func(ctx context.Context, client aws.Client, arn, body string) error
	// check validates a destination. Without it, the destination is sent s3:TestEvent.
	check func(ctx context.Context, client aws.Client, arn string) error
}

// destinationKinds returns the kinds by the service in their ARNs. A new kind needs an entry here, and its list in
// parseNotifications and getNotifications.
func destinationKinds() map[string]destinationKind {
	return map[string]destinationKind{
		queueService:    {argument: "Queue", send: sendToQueue},
		topicService:    {argument: "Topic", send: sendToTopic},
		functionService: {argument: "CloudFunction", send: sendToFunction, check: lambdaapi.CheckTrigger},
	}
}

func sendToQueue(ctx context.Context, client aws.Client, arn, body string) error {
	in := &queueapi.SendMessageRequest{QueueUrl: &arn, MessageBody: &body}
	_, err := client.Call(ctx, queueapi.Service, queueapi.OpSendMessage, in)
	return err
}

func sendToTopic(ctx context.Context, client aws.Client, arn, body string) error {
	in := &snsapi.PublishInput{TopicArn: &arn, Subject: new("Amazon S3 Notification"), Message: &body}
	_, err := client.Call(ctx, snsapi.Service, snsapi.OpPublish, in)
	return err
}

func sendToFunction(ctx context.Context, client aws.Client, arn, body string) error {
	return lambdaapi.SendEvent(ctx, client, arn, []byte(body))
}

// notification is an item of the work queue.
type notification struct {
	Bucket      string          `json:"bucket"`
	Destination destination     `json:"to"`
	Message     json.RawMessage `json:"message"`
	TraceHeader string          `json:"trace_header,omitzero"`
}

// DeliverThrough returns the daemon's loops that deliver bucket notifications. Call it before the loops of Domain run.
func (s *Service) DeliverThrough(work sqsapi.WorkQueues) domainapi.Domain {
	s.work = work
	deliver := func(ctx context.Context) error { return work.Consume(ctx, workQueue, s.deliverNotification) }
	return domainapi.Domain{
		Loops: []domainapi.Loop{
			{Name: "s3.notifications", Run: deliver},
			domainapi.Serve("s3.test-destinations", s.host.RPC, testDestinationsCall(), s.testDestinations),
		},
		Health: []domainapi.HealthCheck{{Name: "s3.notifications", Find: s.failures.find}},
	}
}

// workItem returns the item that delivers an event to its destination.
func (e relayedEvent) workItem(region string) (sqsapi.Item, error) {
	message, err := json.Marshal(e.notification(region))
	if err != nil {
		return sqsapi.Item{}, err
	}
	n := notification{Bucket: e.bucket.Name, Destination: e.Destination, Message: message, TraceHeader: e.TraceHeader}
	body, err := json.Marshal(n)
	return sqsapi.Item{Account: e.bucket.Account, Body: body, DeduplicationID: e.id()}, err
}

// deliverNotification is the sqsapi.Handler of the work queue.
func (s *Service) deliverNotification(ctx context.Context, d sqsapi.Delivery) time.Duration {
	var n notification
	if err := json.Unmarshal(d.Body, &n); err != nil {
		s.host.Log.Error("dropping an unreadable S3 event notification", "account", d.Account, "error", err)
		return sqsapi.Done
	}
	err := s.send(ctx, d.Account, n)
	delay := retry.Backoff{Min: time.Second, Max: maxRetryDelay}.Delay(d.Attempt - 1)
	s.failures.note(route{account: d.Account, bucket: n.Bucket, destination: n.Destination.ARN}, err, delay)
	if err == nil {
		return sqsapi.Done
	}
	if refusalOf(err) != nil && s.host.Clock.Remaining(d.EnqueuedAt, refusalPatience) < 0 {
		s.host.Log.Warn("dropping an S3 event notification that its destination refuses",
			"account", d.Account, "bucket", n.Bucket, "destination", n.Destination.ARN, "error", err)
		return sqsapi.Done
	}
	return delay
}

// send makes one attempt, as S3 on behalf of an account's bucket.
func (s *Service) send(ctx context.Context, account string, n notification) error {
	kind, known := destinationKinds()[n.Destination.Service]
	if !known {
		return errors.New("this release cannot deliver to " + n.Destination.Service)
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return kind.send(ctx, s.bucketClient(account, n), n.Destination.ARN, string(n.Message))
}

// bucketClient has only the rights that a destination's policy gives to a bucket.
func (s *Service) bucketClient(account string, n notification) aws.Client {
	as := aws.Identity{Service: servicePrincipal, Account: account, SourceARN: arnOf(n.Bucket, ""), NeedsPolicy: true}
	as.TraceHeader = n.TraceHeader
	return s.host.Client(as)
}

// testDestination sends the test event n, unless its kind of destination has a check of its own.
func (s *Service) testDestination(ctx context.Context, account string, n notification) error {
	if check := destinationKinds()[n.Destination.Service].check; check != nil {
		return check(ctx, s.bucketClient(account, n), n.Destination.ARN)
	}
	return s.send(ctx, account, n)
}

// refusalOf returns the error of a destination that only its owner can fix, or nil if err may be temporary.
func refusalOf(err error) *aws.Error {
	e, ok := errors.AsType[*aws.Error](err)
	if !ok || e.Status >= http.StatusInternalServerError || e.Status == http.StatusTooManyRequests {
		return nil
	}
	temporary := []string{"Throttl", "Unavailable", "Internal", "InsufficientCapacity", "TooMany", "ServiceException"}
	if slices.ContainsFunc(temporary, func(part string) bool { return strings.Contains(e.Code, part) }) {
		return nil
	}
	return e
}

// destinationTest asks a daemon to send s3:TestEvent to some destinations.
type destinationTest struct {
	Account      string        `json:"account"`
	Bucket       string        `json:"bucket"`
	RequestID    string        `json:"request_id"`
	Destinations []destination `json:"destinations"`
}

// refusedDestination is a destination that has failed the test.
type refusedDestination struct {
	ARN    string `json:"arn"`
	Reason string `json:"reason"`
}

// testDestinationsCall exists because a gateway without a daemon cannot call SQS or SNS as a service.
func testDestinationsCall() rpc.Method[destinationTest, []refusedDestination] {
	return rpc.Method[destinationTest, []refusedDestination]{
		Subject:  "spinifex.s3.test-destinations",
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.JSON[destinationTest]{},
		Response: rpc.Envelope[[]refusedDestination]{Field: "refused"},
		Parallel: 16,
		Timeout:  2 * sendTimeout,
	}
}

func (s *Service) testDestinations(ctx context.Context, _ string, test destinationTest) ([]refusedDestination, error) {
	message, err := json.Marshal(testEvent(test.Bucket, test.RequestID))
	if err != nil {
		return nil, err
	}
	refused := make([]refusedDestination, len(test.Destinations))
	var sends errgroup.Group
	sends.SetLimit(8)
	for i, to := range test.Destinations {
		sends.Go(func() error {
			n := notification{Bucket: test.Bucket, Destination: to, Message: message}
			err := s.testDestination(ctx, test.Account, n)
			if refusal := refusalOf(err); refusal != nil {
				refused[i] = refusedDestination{ARN: to.ARN, Reason: refusal.Code}
				return nil
			}
			return err
		})
	}
	err = sends.Wait()
	return slices.DeleteFunc(refused, func(r refusedDestination) bool { return r.ARN == "" }), err
}
