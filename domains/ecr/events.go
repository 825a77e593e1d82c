package ecr

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/btree"
)

const (
	eventRows = "e/"
	// publishTimeout bounds how long a request waits for the event stream.
	publishTimeout = 2 * time.Second
	// eventGrace is how long an event may wait before the health check reports it. It exceeds passEvery.
	eventGrace = 3 * time.Minute

	actionPush   = "PUSH"
	actionDelete = "DELETE"
)

// imageAction is the detail of "ECR Image Action".
type imageAction struct {
	Result            string `json:"result"`
	RepositoryName    string `json:"repository-name"`
	ImageDigest       string `json:"image-digest"`
	ActionType        string `json:"action-type"`
	ImageTag          string `json:"image-tag,omitzero"`
	ManifestMediaType string `json:"manifest-media-type"`
	ArtifactMediaType string `json:"artifact-media-type,omitzero"`
}

// outboxEntry is a row of the outbox. Its key is empty if there is no event.
type outboxEntry struct {
	key      string
	envelope events.Envelope
}

// emit stores an event about an image in the transaction of its change. Pass the result to publish after the commit.
func (s store) emit(tx *btree.Tx, r *repository, action string, i *image, tag string) (outboxEntry, error) {
	if !s.events.Enabled() {
		return outboxEntry{}, nil
	}
	envelope, err := s.events.Wrap(events.Event{
		Account:    r.Account,
		Source:     "aws.ecr",
		DetailType: "ECR Image Action",
		Detail: imageAction{
			Result:            "SUCCESS",
			RepositoryName:    r.Name,
			ImageDigest:       i.Digest,
			ActionType:        action,
			ImageTag:          tag,
			ManifestMediaType: i.MediaType,
			ArtifactMediaType: i.ArtifactType,
		},
	})
	if err != nil {
		return outboxEntry{}, fmt.Errorf("create the event for image %s: %w", i.Digest, err)
	}
	key := fmt.Sprintf("%s%016x/%s", eventRows, time.Now().UnixNano(), envelope.ID)
	tx.Set(key, envelope)
	return outboxEntry{key: key, envelope: envelope}, nil
}

// firstTag is the tag that the event for a deleted image names.
func (i *image) firstTag() string {
	if len(i.Tags) == 0 {
		return ""
	}
	return i.Tags[0]
}

// publish relays the event of a committed change. If that fails, the next maintenance pass relays it.
func (s store) publish(ctx context.Context, entry outboxEntry) {
	if entry.key == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishTimeout)
	defer cancel()
	_ = s.relay(ctx, entry) // the change has succeeded, and the event is stored
}

func (s store) relay(ctx context.Context, entry outboxEntry) error {
	if err := s.events.Publish(ctx, entry.envelope); err != nil {
		return err
	}
	return s.table.Update(ctx, entry.key, func(tx *btree.Tx) error {
		tx.Delete(entry.key)
		return nil
	})
}

// relayOutbox publishes the events that a crash or an unavailable stream has left behind, oldest first.
func (s store) relayOutbox(ctx context.Context) error {
	for row, err := range s.table.Rows(ctx, eventRows, btree.End(eventRows)) {
		entry := outboxEntry{key: row.Key}
		if err == nil {
			err = json.Unmarshal([]byte(row.Value), &entry.envelope)
		}
		if err == nil {
			err = s.relay(ctx, entry)
		}
		if err != nil {
			return fmt.Errorf("relay image events: %w", err)
		}
	}
	return nil
}

// findEventBacklog is the health check of the outbox. It reads only the oldest event.
func (s *Service) findEventBacklog(ctx context.Context) ([]domainapi.Problem, error) {
	for oldest, err := range btree.Each[events.Envelope](ctx, s.table, eventRows) {
		if err != nil || time.Since(oldest.Time) < eventGrace {
			return nil, err
		}
		return []domainapi.Problem{{
			Resource: "event outbox of ECR",
			Severity: domainapi.Warning,
			Detail:   "has had events that cannot be published since " + oldest.Time.Format(time.RFC3339),
			Remedy:   "spinifex bucket audit",
		}}, nil
	}
	return nil, nil
}
