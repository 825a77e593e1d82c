package events

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// MaxSize is the largest size of an encoded Envelope, in bytes.
const MaxSize = 256 << 10

// Event is what a service emits.
type Event struct {
	// Account owns the resources and receives the event.
	Account string
	// Source is the service, such as "aws.ec2".
	Source string
	// DetailType names the shape of Detail, such as "EC2 Instance State-change Notification".
	DetailType string
	// Resources are ARNs.
	Resources []string
	// Detail must encode to a JSON object.
	Detail any
	// TraceHeader is aws.Call.TraceHeader of the call that caused the event. It may be empty.
	TraceHeader string
}

// Envelope is an event as it is stored and delivered.
type Envelope struct {
	Version    string          `json:"version"`
	ID         string          `json:"id"`
	DetailType string          `json:"detail-type"`
	Source     string          `json:"source"`
	Account    string          `json:"account"`
	Time       time.Time       `json:"time"`
	Region     string          `json:"region"`
	Resources  []string        `json:"resources"`
	Detail     json.RawMessage `json:"detail"`
	// TraceHeader is only stored. Targets get it beside the event.
	TraceHeader string `json:"trace-header,omitzero"`
}

// Wrap validates an event and gives it an id, the current time and the region.
func (b *Bus) Wrap(e Event) (Envelope, error) {
	if !streamlog.ValidAccount(e.Account) || e.Source == "" || e.DetailType == "" {
		return Envelope{}, errors.New("the account, source and detail type are required")
	}
	detail, err := json.Marshal(e.Detail)
	if err != nil {
		return Envelope{}, fmt.Errorf("encode the detail: %w", err)
	}
	if detail[0] != '{' {
		return Envelope{}, errors.New("the detail must be a JSON object")
	}
	return Envelope{
		Version:    "0",
		ID:         uuid.NewV4().String(),
		DetailType: e.DetailType,
		Source:     e.Source,
		Account:    e.Account,
		Time:       time.Now().UTC().Truncate(time.Second),
		Region:     b.region,
		Resources:  append([]string{}, e.Resources...), // never null
		Detail:     detail,

		TraceHeader: e.TraceHeader,
	}, nil
}
