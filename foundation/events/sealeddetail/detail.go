package sealeddetail

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/seal"
)

// member has the private members, as a sealed JSON object.
const member = "sealed-detail"

func sealContext(e events.Envelope) string { return "event detail " + e.Account + " " + e.ID }

// Seal adds the members of a JSON object to the detail of an event from Bus.Wrap, so that only Open reveals them.
func Seal(sealer *seal.Sealer, e events.Envelope, private json.RawMessage) (events.Envelope, error) {
	public, isObject := bytes.CutPrefix(e.Detail, []byte("{"))
	if !isObject || !bytes.HasPrefix(private, []byte("{")) {
		return events.Envelope{}, fmt.Errorf("the detail of event %s is not an object", e.ID)
	}
	sealed, err := sealer.Seal(private, sealContext(e))
	if err != nil {
		return events.Envelope{}, fmt.Errorf("seal event %s: %w", e.ID, err)
	}
	quoted, _ := json.Marshal(sealed) // a string always encodes
	if string(public) != "}" {
		quoted = append(quoted, ',')
	}
	e.Detail = slices.Concat([]byte(`{"`+member+`":`), quoted, public)
	return e, nil
}

// Open reveals the members that Seal has added, and returns other events unchanged. With an error, it returns the event
// without its private members.
func Open(sealer *seal.Sealer, e events.Envelope) (events.Envelope, error) {
	var members map[string]json.RawMessage
	var sealed string
	isSealed := bytes.Contains(e.Detail, []byte(member)) && json.Unmarshal(e.Detail, &members) == nil &&
		json.Unmarshal(members[member], &sealed) == nil
	if !isSealed {
		return e, nil
	}
	delete(members, member)
	private, err := sealer.Open(sealed, sealContext(e))
	if err == nil && json.Unmarshal(private, &members) != nil {
		err = errors.New("the private members are not an object")
	}
	var detail bytes.Buffer
	encoder := json.NewEncoder(&detail)
	encoder.SetEscapeHTML(false) // escapes could make the event six times as large
	_ = encoder.Encode(members)  // they have just been decoded
	e.Detail = bytes.TrimSpace(detail.Bytes())
	if err != nil {
		return e, fmt.Errorf("open event %s: %w", e.ID, err)
	}
	return e, nil
}
