package store

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/mulgadc/spinifex/foundation/state/records"
)

// partSize keeps a sealed part below the size limit of a record.
const partSize = 512 << 10

// Class is a kind of document.
type Class string

// These documents are named by the ID of a deployment.
const (
	Template   Class = "template"   // a Bodies
	Parameters Class = "parameters" // a []Parameter
	Refreshed  Class = "refreshed"  // the []Parameter that a nested stack has after its rollback
	Outputs    Class = "outputs"    // an []Output
	Changes    Class = "changes"    // the changes of a change set
	Previews   Class = "previews"   // the Preview of each nested change set, by its ARN
	Drifts     Class = "drifts"     // the drift of each resource
)

const (
	resourcePages Class = "resources"
	eventBatches  Class = "events"

	byClass records.Field = "class"
)

// Bodies is a template as it was submitted and, if it has transforms, after them.
type Bodies struct {
	Original  []byte `json:"original"`
	Processed []byte `json:"processed,omitzero"`
}

// Final returns the template that is deployed.
func (b Bodies) Final() []byte {
	if b.Processed != nil {
		return b.Processed
	}
	return b.Original
}

// Parameter is the value of a template's parameter.
type Parameter struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	// Resolved is the value of the SSM parameter that Value names, for a parameter of such a type.
	Resolved string `json:"resolved,omitzero"`
	NoEcho   bool   `json:"no_echo,omitzero"`
}

// Output is an evaluated output.
type Output struct {
	Key         string `json:"key"`
	Value       string `json:"value"`
	Description string `json:"description,omitzero"`
	Export      string `json:"export,omitzero"`
}

// part is a piece of a document.
type part struct {
	Version int    `json:"version"`
	Account string `json:"account"`
	Stack   string `json:"stack"`
	Class   Class  `json:"class"`
	Name    string `json:"name"`
	Index   int    `json:"index"`
	Sealed  string `json:"sealed"`
}

// Kind implements records.Record.
func (*part) Kind() string { return "part" }

// Owner implements records.Record.
func (p *part) Owner() (account, id string) {
	return p.Account, partID(p.Stack, p.Class, p.Name, p.Index)
}

// IndexTerms implements records.Indexed.
func (p *part) IndexTerms() []records.Term {
	return []records.Term{ByStack.Is(p.Stack), byClass.Is(p.Stack, string(p.Class))}
}

func partID(stack string, class Class, name string, index int) string {
	return fmt.Sprintf("%s_%s_%s_%d", stack, class, name, index)
}

func (p *part) sealContext() string {
	account, id := p.Owner()
	return Bucket + " " + account + " " + id
}

// Put creates or replaces a document.
func (s *Store) Put(tx *records.Tx, stack *Stack, class Class, name string, value any) error {
	plain, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode the %s of stack %s: %w", class, stack.Name, err)
	}
	index := 0
	//lint:ignore SA1019 S2 is the stored format, which earlier releases must read.
	for chunk := range slices.Chunk(s2.Encode(nil, plain), partSize) {
		p := &part{Account: stack.Account, Stack: stack.ID, Class: class, Name: name, Index: index}
		p.Sealed, err = s.sealer.Seal(chunk, p.sealContext())
		if err != nil {
			return err
		}
		tx.Put(p)
		index++
	}
	for _, surplus := range partsOf(tx.Snapshot(stack.Account), stack.ID, class, name)[index:] {
		tx.Delete(surplus)
	}
	return nil
}

// Get reads a document. It leaves value unchanged if there is none.
func (s *Store) Get(snap *records.Snapshot, stack *Stack, class Class, name string, value any) error {
	var compressed []byte
	for _, p := range partsOf(snap, stack.ID, class, name) {
		chunk, err := s.sealer.Open(p.Sealed, p.sealContext())
		if err != nil {
			return fmt.Errorf("open the %s of stack %s: %w", class, stack.Name, err)
		}
		compressed = append(compressed, chunk...)
	}
	if compressed == nil {
		return nil
	}
	plain, err := s2.Decode(nil, compressed)
	if err != nil {
		return fmt.Errorf("decompress the %s of stack %s: %w", class, stack.Name, err)
	}
	return Decode(plain, value)
}

// Decode is json.Unmarshal that keeps the text of numbers.
func Decode(data []byte, value any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode(value)
}

func partsOf(snap *records.Snapshot, stackID string, class Class, name string) []*part {
	var parts []*part
	for {
		p := records.Find[part](snap, partID(stackID, class, name, len(parts)))
		if p == nil {
			return parts
		}
		parts = append(parts, p)
	}
}

// documentNames returns the sorted names of a stack's documents of one class.
func documentNames(snap *records.Snapshot, stack *Stack, class Class) []string {
	var names []string
	for p := range records.Where[part](snap, byClass.Is(stack.ID, string(class))) {
		names = append(names, p.Name)
	}
	return slices.Compact(names)
}

// numberedName returns a name that sorts like the number.
func numberedName(n int) string { return fmt.Sprintf("%010d", n) }
