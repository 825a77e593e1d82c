package scheduler

import (
	"cmp"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/scheduler"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Bucket has all records of the service.
const Bucket = "spinifex-scheduler"

const (
	version      = 1
	kindGroup    = "group"
	kindSchedule = "schedule"
	kindCursor   = "cursor"

	defaultGroup = "default"

	byGroup records.Field = "group"
)

func kinds() records.Kinds {
	return records.NewKinds(records.Of[group](version), records.Of[schedule](version), records.Of[cursor](version))
}

// group is a schedule group. Its ID is the resource.NameID of its name. The default group is stored at its first use.
type group struct {
	resource.Head
	Name string `json:"name"`
	// Deleting tells the firing loop to delete the group's schedules, and then the group.
	Deleting bool `json:"deleting,omitzero"`
}

// Kind implements records.Record.
func (*group) Kind() string { return kindGroup }

// schedule is the definition of a schedule. Its ID is the resource.NameID of its path.
type schedule struct {
	resource.Head
	Group       string    `json:"group"`
	Name        string    `json:"name"`
	Description *string   `json:"description,omitzero"`
	Modified    time.Time `json:"modified"`
	Timing      timing    `json:"timing"`
	// Anchor is the first time of a rate.
	Anchor   time.Time `json:"anchor"`
	Disabled bool      `json:"disabled,omitzero"`
	// WindowMinutes is zero without a flexible time window.
	WindowMinutes      int32 `json:"window_minutes,omitzero"`
	DeleteWhenComplete bool  `json:"delete_when_complete,omitzero"`

	// Target has no Input, and always has a complete RetryPolicy.
	Target api.Target `json:"target"`
	// Input is sealed, or empty if the target has none. With a KMSKey, the sealed text is a kmsapi envelope.
	// Key rotation finds it by the prefix of its stored name.
	Input  string `json:"sealed_input,omitzero"`
	KMSKey string `json:"kms_key,omitzero"`
}

// Kind implements records.Record.
func (*schedule) Kind() string { return kindSchedule }

// IndexTerms implements records.Indexed.
func (sc *schedule) IndexTerms() []records.Term { return []records.Term{byGroup.Is(sc.Group)} }

func (sc *schedule) path() string { return schedulePath(sc.Group, sc.Name) }

func schedulePath(group, name string) string { return cmp.Or(group, defaultGroup) + "/" + name }

// cursor is the progress of the schedule with the same ID. It exists while that schedule is enabled and has a time
// left. It is a separate record so that a firing does not rewrite the input.
type cursor struct {
	Version int    `json:"version"`
	Account string `json:"account"`
	ID      string `json:"id"`
	// Next is the earliest scheduled time that may not have been enqueued.
	Next time.Time `json:"next"`
	// Due is when to enqueue it: Next, plus a delay within the flexible time window.
	Due time.Time `json:"due"`
}

// Kind implements records.Record.
func (*cursor) Kind() string { return kindCursor }

// Owner implements records.Record.
func (c *cursor) Owner() (account, id string) { return c.Account, c.ID }

// findGroup returns a group. For a default group that is not stored yet, it returns a new record.
func findGroup(snap *records.Snapshot, name string) (*group, error) {
	id := resource.NameID(name)
	if g := records.Find[group](snap, id); g != nil {
		return g, nil
	}
	if name != defaultGroup {
		return nil, notFound("Schedule group", name)
	}
	return &group{Head: resource.Head{Account: snap.Account, ID: id, Created: time.Unix(0, 0).UTC()}, Name: name}, nil
}

func findSchedule(snap *records.Snapshot, groupName, name string) (*schedule, error) {
	if _, err := findGroup(snap, cmp.Or(groupName, defaultGroup)); err != nil {
		return nil, err
	}
	sc := records.Find[schedule](snap, resource.NameID(schedulePath(groupName, name)))
	if sc == nil {
		return nil, notFound("Schedule", name)
	}
	return sc, nil
}

// setCursor stores the next time of a schedule. A zero time removes the cursor.
func setCursor(tx *records.Tx, sc *schedule, next time.Time) {
	if !next.IsZero() {
		tx.Put(&cursor{Account: sc.Account, ID: sc.ID, Next: next, Due: sc.dueAt(next)})
	} else if c := records.Find[cursor](tx.Snapshot(sc.Account), sc.ID); c != nil {
		tx.Delete(c)
	}
}

// deleteSchedule makes up to two writes.
func deleteSchedule(tx *records.Tx, sc *schedule) {
	setCursor(tx, sc, time.Time{})
	tx.Delete(sc)
}

// emptyGroup deletes as many of a group's schedules as fit the transaction, and the group if none is left.
func emptyGroup(tx *records.Tx, g *group) (gone bool) {
	for sc := range records.Where[schedule](tx.Snapshot(g.Account), byGroup.Is(g.Name)) {
		if tx.Room() < 3 {
			return false
		}
		deleteSchedule(tx, sc)
	}
	tx.Delete(g)
	return true
}
