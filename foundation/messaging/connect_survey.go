package messaging

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// maxSurvey bounds the answers to one Survey.
const maxSurvey = 4096

// AnswerSubject matches the subjects of answers to Survey and AskOwner. They are not those of other answers, so that a
// process in a NATS account of its own can be allowed to give these and nothing else.
const AnswerSubject = answerPrefix + "*"

const (
	answerPrefix = "spinifex.answer."
	// vouchedPrefix begins the subjects of answers out of other accounts: <prefix><node>.<role>.<id>.
	vouchedPrefix = "spinifex.vouched."
)

// VouchedSubject is what AnswerSubject of a role's own account has to be in the account of the one who asks, so that the
// NATS server vouches for who has answered.
func VouchedSubject(node, role string) string { return vouchedPrefix + node + "." + role + ".*" }

// Reply is an answer to a question.
type Reply struct {
	Data []byte
	// From is the process "<node>/<role>" that has answered out of an account of its own, as the NATS server knows it; ""
	// for one that may use all of the cloud, and is believed.
	From string
	// Took is the time between the question and the answer.
	Took time.Duration
}

// by reports whether an answer may be that of a process "<node>/<role>", or of any process of a node.
func (r *Reply) by(owner string) bool {
	return r.From == "" || r.From == owner || strings.HasPrefix(r.From, owner+"/")
}

// ErrNoResponders is the error of a question on a subject at which no process listens.
var ErrNoResponders = nats.ErrNoResponders

// Answer answers the questions on subject, one after the other, next to all other processes that do, until ctx ends; it
// returns the cause. answer returns nil for a question that is for another process. It must not take long.
func (c *Conn) Answer(ctx context.Context, subject string, answer func(question []byte) ([]byte, error)) error {
	questions := make(chan *nats.Msg, 16)
	sub, err := c.nc.ChanSubscribe(subject, questions)
	if err != nil {
		return fmt.Errorf("messaging: respond to %s: %w", subject, err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone, and the subscription with it
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.closed:
			return fmt.Errorf("messaging: respond to %s: %w", subject, nats.ErrConnectionClosed)
		case question := <-questions:
			body, err := answer(question.Data)
			if err == nil && body != nil {
				err = question.Respond(body)
			}
			if err != nil {
				c.log.Warn("cannot respond to request", "subject", subject, "error", err)
			}
		}
	}
}

// Survey asks every process that answers on subject and returns what came within wait. That nobody answers is no error.
func (c *Conn) Survey(ctx context.Context, subject string, question []byte, wait time.Duration) ([]Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var replies []Reply
	err := c.ask(ctx, subject, question, func(r Reply) bool {
		replies = append(replies, r)
		return len(replies) == maxSurvey
	})
	if errors.Is(err, nats.ErrNoResponders) || errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	return replies, err
}

// AskOwner asks the one process that a question on subject is for, one of the node "<node>" or just "<node>/<role>", and
// returns its answer. When it does not answer before ctx ends the error is the cause of ctx, or says that no process
// listens.
func (c *Conn) AskOwner(ctx context.Context, subject, owner string, question []byte) ([]byte, error) {
	var data []byte
	err := c.ask(ctx, subject, question, func(r Reply) bool {
		data = r.Data
		return r.by(owner)
	})
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = fmt.Errorf("messaging: query %s: %w", subject, context.Cause(ctx))
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

// ask sends a question and hands the answers on until enough is true.
func (c *Conn) ask(ctx context.Context, subject string, question []byte, enough func(Reply) bool) error {
	id := rand.Text() // cannot be guessed from earlier ones: whoever may answer one question must not be able to answer others
	messages := make(chan *nats.Msg, maxSurvey)
	for _, inbox := range []string{answerPrefix + id, vouchedPrefix + "*.*." + id} {
		sub, err := c.nc.ChanSubscribe(inbox, messages)
		if err != nil {
			return fmt.Errorf("messaging: query %s: %w", subject, err)
		}
		defer func() { _ = sub.Unsubscribe() }()
	}
	asked := time.Now()
	if err := c.nc.PublishRequest(subject, answerPrefix+id, question); err != nil {
		return fmt.Errorf("messaging: query %s: %w", subject, err)
	}
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("messaging: query %s: %w", subject, ctx.Err())
		case <-c.closed:
			return fmt.Errorf("messaging: query %s: %w", subject, nats.ErrConnectionClosed)
		case msg := <-messages:
			if len(msg.Data) == 0 && msg.Header.Get("Status") == "503" {
				return fmt.Errorf("messaging: query %s: %w", subject, nats.ErrNoResponders)
			}
			r := Reply{Data: msg.Data, Took: time.Since(asked)}
			if rest, ok := strings.CutPrefix(msg.Subject, vouchedPrefix); ok {
				node, rest, _ := strings.Cut(rest, ".")
				role, _, _ := strings.Cut(rest, ".")
				r.From = node + "/" + role
			}
			if enough(r) {
				return nil
			}
		}
	}
}
