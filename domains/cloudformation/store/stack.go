package store

import (
	"slices"
	"strings"
	"time"

	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// KindStack is the kind of the records of stacks that are not deleted.
const KindStack = "stack"

// StackType is the resource type of a stack.
const StackType = "AWS::CloudFormation::Stack"

// The fields by which records can be found.
const (
	ByName    records.Field = "name"
	ByStack   records.Field = "stack"
	ByDrift   records.Field = "drift"
	byExport  records.Field = "export"
	byImport  records.Field = "import"
	byRunning records.Field = "running"

	byNotifying records.Field = "notifying"
)

// Stack is the state of a stack without its resources.
type Stack struct {
	resource.Head
	Name    string    `json:"name"`
	ARN     string    `json:"arn"`
	Status  string    `json:"status"`
	Reason  string    `json:"reason,omitzero"`
	Changed time.Time `json:"changed"` // when Status was set
	Updated time.Time `json:"updated,omitzero"`

	// Ancestors are the ARNs of the enclosing stacks, the root first.
	Ancestors []string `json:"ancestors,omitzero"`
	Protected bool     `json:"protected,omitzero"`
	Role      string   `json:"role,omitzero"`
	Policy    string   `json:"policy,omitzero"`
	// TimeoutMinutes limits the creation.
	TimeoutMinutes int32 `json:"timeout_minutes,omitzero"`

	// Current is deployed, or is being deployed. Stable is the target of a rollback, until an update is final.
	Current   Deployment `json:"current,omitzero"`
	Stable    Deployment `json:"stable,omitzero"`
	Operation Operation  `json:"operation,omitzero"`
	Drift     Drift      `json:"drift,omitzero"`

	// Revision counts the engine's commits.
	Revision int `json:"revision,omitzero"`
	// Events is the number of the last event, and Notified the last one that was sent to topics or is in Unsent.
	Events   int      `json:"events,omitzero"`
	Notified int      `json:"notified,omitzero"`
	Unsent   []Unsent `json:"unsent,omitzero"`
	// EventClock is the time of the last event, in Unix milliseconds.
	EventClock int64 `json:"event_clock,omitzero"`
}

// Deployment is one template with its settings. Its ID names the documents Template, Parameters and Outputs.
type Deployment struct {
	ID           string                     `json:"id"`
	Description  string                     `json:"description,omitzero"`
	Tags         []resource.Tag             `json:"tags,omitzero"`
	Capabilities []string                   `json:"capabilities,omitzero"`
	Topics       []string                   `json:"topics,omitzero"`
	Types        []string                   `json:"types,omitzero"` // the allowed resource types
	Rollback     *api.RollbackConfiguration `json:"rollback,omitzero"`
	Imports      []string                   `json:"imports,omitzero"`
	// Existing has the identifiers of the resources that the deployment imports, by logical ID.
	// An empty identifier stands for the name in the template.
	Existing map[string]map[string]string `json:"existing,omitzero"`
	// ImportOnly means that the deployment changes nothing else. ImportExisting also applies to its nested stacks.
	ImportOnly     bool `json:"import_only,omitzero"`
	ImportExisting bool `json:"import_existing,omitzero"`
	// Applied means that all resources were deployed, so that the outputs and Exports are known.
	Applied bool              `json:"applied,omitzero"`
	Exports map[string]string `json:"exports,omitzero"`
}

// Operation is the last request that started work on a stack.
type Operation struct {
	ID        string    `json:"id"`
	Type      string    `json:"type"`
	Token     string    `json:"token,omitzero"`
	ChangeSet string    `json:"change_set,omitzero"` // an ARN
	Started   time.Time `json:"started"`
	// Identity is sealed. Interrupted is the identity of an operation that this one has interrupted.
	Identity    string `json:"sealed_identity"`
	Interrupted string `json:"sealed_interrupted,omitzero"`

	OnFailure string `json:"on_failure,omitzero"`
	// Failure is the error of a macro, with which the creation fails before its first resource.
	Failure string `json:"failure,omitzero"`
	// Policy is the stack policy that applies to this update.
	Policy string `json:"policy,omitzero"`
	// Skip lists the resources that a deletion retains, or that a rollback leaves as they are.
	Skip []string `json:"skip,omitzero"`
	// Force lets a deletion abandon the resources that it cannot delete.
	Force                bool `json:"force,omitzero"`
	RetainExceptOnCreate bool `json:"retain_except_on_create,omitzero"`
	// UndoesCreation marks a deletion that is the rollback of the stack's creation.
	UndoesCreation bool `json:"undoes_creation,omitzero"`
	// Held postpones a nested stack's cleanup until its parent can no longer roll back.
	Held bool `json:"held,omitzero"`
	// Signals holds the successes and failures of the current phase, by logical ID and unique ID.
	Signals map[string]map[string]bool `json:"signals,omitzero"`
}

// Drift summarizes the last drift detection.
type Drift struct {
	ID      string    `json:"id"`
	Checked time.Time `json:"checked"`
	Drifted int32     `json:"drifted,omitzero"`
	Failed  []string  `json:"failed,omitzero"`
}

// Status returns the drift status of the stack.
func (d Drift) Status() string {
	switch {
	case d.ID == "":
		return api.StackDriftStatusNotChecked
	case d.Drifted > 0:
		return api.StackDriftStatusDrifted
	case len(d.Failed) > 0:
		return api.StackDriftStatusUnknown
	}
	return api.StackDriftStatusInSync
}

// Kind implements records.Record.
func (*Stack) Kind() string { return KindStack }

// IndexTerms implements records.Indexed.
func (s *Stack) IndexTerms() []records.Term {
	terms := []records.Term{ByName.Is(s.Name), ByDrift.Is(s.Drift.ID)}
	if s.Running() {
		terms = append(terms, byRunning.Is("true"))
	}
	if s.Notifying() {
		terms = append(terms, byNotifying.Is("true"))
	}
	for name := range s.Current.Exports {
		terms = append(terms, byExport.Is(name))
	}
	for name := range s.Stable.Exports {
		if _, listed := s.Current.Exports[name]; !listed {
			terms = append(terms, byExport.Is(name))
		}
	}
	imports := slices.Concat(s.Current.Imports, s.Stable.Imports)
	slices.Sort(imports)
	for _, name := range slices.Compact(imports) {
		terms = append(terms, byImport.Is(name))
	}
	return terms
}

// InProgress reports whether an operation has begun and not ended.
func (s *Stack) InProgress() bool {
	return strings.HasSuffix(s.Status, "_IN_PROGRESS") && s.Status != api.StackStatusReviewInProgress
}

// Running reports whether the engine has work to do.
func (s *Stack) Running() bool {
	waitsForParent := s.Operation.Held && strings.HasSuffix(s.Status, "_CLEANUP_IN_PROGRESS")
	return s.InProgress() && !waitsForParent
}

// Root returns the ARN of the outermost stack that encloses this one, or its own.
func (s *Stack) Root() string {
	if len(s.Ancestors) > 0 {
		return s.Ancestors[0]
	}
	return s.ARN
}

// Phase identifies one pass of the engine over the stack's resources.
func (s *Stack) Phase() string { return s.Operation.ID + "/" + s.Status }

// Published returns the deployment whose outputs are visible.
func (s *Stack) Published() Deployment {
	if s.Current.Applied {
		return s.Current
	}
	return s.Stable
}

// RunningStacks returns the stacks that the engine has work on.
func RunningStacks(snap *records.Snapshot) []*Stack {
	return slices.Collect(records.Where[Stack](snap, byRunning.Is("true")))
}

// DeletedStack can still be read by its ARN. It has its own kind so that the quota does not count it.
type DeletedStack struct {
	Version int   `json:"version"`
	Stack   Stack `json:"stack"`
}

// Kind implements records.Record.
func (*DeletedStack) Kind() string { return "deleted" }

// Owner implements records.Record.
func (d *DeletedStack) Owner() (account, id string) { return d.Stack.Owner() }

// IndexTerms implements records.Indexed.
func (d *DeletedStack) IndexTerms() []records.Term {
	if d.Stack.Notifying() {
		return []records.Term{byNotifying.Is("true")}
	}
	return nil
}

// FindStack returns the stack with a name or an ARN, or nil. Only an ARN finds a deleted stack.
func FindStack(snap *records.Snapshot, name string) *Stack {
	if !strings.HasPrefix(name, "arn:") {
		return records.FindBy[Stack](snap, ByName.Is(name))
	}
	stack := StackByID(snap, lastSegment(name))
	if stack == nil || stack.ARN != name {
		return nil
	}
	return stack
}

// StackByID returns the stack with a record ID, even if it is deleted, or nil.
func StackByID(snap *records.Snapshot, id string) *Stack {
	if deleted := records.Find[DeletedStack](snap, id); deleted != nil {
		return &deleted.Stack
	}
	return records.Find[Stack](snap, id)
}

func lastSegment(arn string) string { return arn[strings.LastIndexByte(arn, '/')+1:] }

// SetStatus changes a stack's status, records the event, and writes the stack.
func (s *Store) SetStatus(tx *records.Tx, stack *Stack, status, reason string) error {
	stack.Status = status
	stack.Reason = ClipReason(reason)
	stack.Changed = time.Now().UTC()
	stack.Operation.Signals = nil
	event := Event{
		Time: stack.Changed, LogicalID: stack.Name, PhysicalID: stack.ARN, Type: StackType,
		Status: status, Reason: stack.Reason,
	}
	if err := s.AppendEvents(tx, stack, []Event{event}); err != nil {
		return err
	}
	if status == api.StackStatusDeleteComplete {
		tx.Delete(stack)
		tx.Put(&DeletedStack{Stack: *stack})
		return nil
	}
	tx.Put(stack)
	return nil
}
