package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// GuardReads returns a JetStream whose streams say that a subject has no message only if their index agrees. The
// server gives that answer for every message that it cannot read, so a record that was damaged since the last
// verification would look deleted. Reading a subject that has no message takes a second request.
func GuardReads(js jetstream.JetStream) jetstream.JetStream { return guardedJetStream{js} }

type guardedJetStream struct{ jetstream.JetStream }

// Stream implements jetstream.StreamManager.
func (js guardedJetStream) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := js.JetStream.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	return guardedStream{Stream: stream, js: js.JetStream, name: name}, nil
}

type guardedStream struct {
	jetstream.Stream
	js   jetstream.JetStream
	name string
}

// GetLastMsgForSubject implements jetstream.Stream.
func (s guardedStream) GetLastMsgForSubject(ctx context.Context, subject string) (*jetstream.RawStreamMsg, error) {
	msg, notFound := s.Stream.GetLastMsgForSubject(ctx, subject)
	if !errors.Is(notFound, jetstream.ErrMsgNotFound) {
		return msg, notFound
	}
	info, err := natskv.Subjects(ctx, s.js, s.name, subject)
	if err != nil {
		return nil, err
	}
	if len(info.State.Subjects) == 0 {
		return nil, notFound
	}
	// The message may have been written between the two requests.
	msg, err = s.Stream.GetLastMsgForSubject(ctx, subject)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil, fmt.Errorf("the stream %s lists %s but cannot read it: the store may be damaged", s.name, subject)
	}
	return msg, err
}
