package auditparams

import (
	"cmp"
	"embed"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

//go:embed members/*.txt
var memberFiles embed.FS

// reviewed says for each reviewed "Shape.Member" of a service whether it may be recorded.
func reviewed(service string) map[string]bool {
	text, _ := memberFiles.ReadFile("members/" + service + ".txt") // without a file, all text is hidden
	members := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		shape, names, _ := strings.Cut(line, " ")
		for name := range strings.FieldsSeq(names) {
			name, hidden := strings.CutPrefix(name, "-")
			members[shape+"."+name] = !hidden
		}
	}
	return members
}

// kind is the way to write a value. Members are written in this order, so that a long one displaces no identifier.
type kind int

const (
	kindScalar kind = iota
	kindHidden
	kindText
	kindDocument
	kindStructure
	kindList
	kindMap
)

// maxDepth ends recursive shapes.
const maxDepth = 12

// sameStruct is the index of a member that groups other members of its parent.
const sameStruct = -1

// layout describes how to write the values of one Go type. A nil layout omits them.
type layout struct {
	kind kind
	// before and after enclose the value, and include the name of a member.
	before, after string
	// index is the position of a member in its struct.
	index   int
	members []*layout
	element *layout
	// repeated marks a list from XML, whose only element has no brackets, and inline a document that is not quoted.
	repeated, inline bool
}

// compiler builds the layout of one input or output.
type compiler struct {
	service   string
	operation string
	part      Part
	reviewed  map[string]bool
}

func (c *compiler) hidden() *layout {
	if c.part == Response {
		return nil
	}
	return &layout{kind: kindHidden}
}

// compile returns the layout of a shape. listed says whether its member may be recorded as text.
func (c *compiler) compile(shape *models.Shape, t reflect.Type, listed bool, depth int) *layout {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	nested := shape.Type == "structure" || shape.Type == "list" || shape.Type == "map"
	switch {
	case shape.Type == "blob", depth > maxDepth, nested && depth > 0 && c.part == DataRequest:
		return nil
	case shape.Document, shape.Sensitive && !listed:
		return c.hidden()
	case t.Kind() == reflect.String:
		if listed || len(shape.Enum) > 0 && c.part != Response {
			return &layout{kind: kindText}
		}
		return c.hidden()
	case shape.Type == "structure" && t.Kind() == reflect.Struct:
		return c.structure(shape, t, depth)
	case shape.Type == "list" && t.Kind() == reflect.Slice:
		return collection(kindList, c.compile(shape.Member.Shape, t.Elem(), listed, depth+1))
	case shape.Type == "map" && t.Kind() == reflect.Map:
		if !listed {
			return c.hidden()
		}
		return collection(kindMap, c.compile(shape.Value.Shape, t.Elem(), listed, depth+1))
	case c.part != Response && (t.Kind() <= reflect.Float64 || t == reflect.TypeFor[time.Time]()):
		return &layout{kind: kindScalar}
	}
	return nil
}

func collection(k kind, element *layout) *layout {
	if element == nil || element.kind == kindHidden {
		return element
	}
	return &layout{kind: k, element: element}
}

func (c *compiler) structure(shape *models.Shape, t reflect.Type, depth int) *layout {
	out := &layout{kind: kindStructure}
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		ref := shape.Members[name]
		// An event has KMS's encryption contexts in a field of their own.
		if ref == nil || ref.IdempotencyToken || c.service == "kms" && strings.HasSuffix(name, "EncryptionContext") {
			continue
		}
		listed, known := c.reviewed[shape.Name+"."+name]
		member := c.hidden()
		if listed || !known {
			member = c.compile(ref.Shape, t.Field(i).Type, listed && (c.part != Response || identifies(name)), depth+1)
		}
		if member == nil {
			continue
		}
		if text := cmp.Or(member.element, member); text.kind == kindText && holdsDocument(name) {
			text.kind = kindDocument
		}
		member.index = i
		c.spell(member, shape, name, depth)
		out.members = append(out.members, member)
	}
	if len(out.members) == 0 {
		return nil
	}
	slices.SortStableFunc(out.members, func(a, b *layout) int { return cmp.Compare(a.kind, b.kind) })
	if depth == 0 && c.service == "ec2" {
		c.arrangeEC2(out)
	}
	return out
}

func identifies(member string) bool {
	return endsWith(member, "id", "ids", "arn", "arns", "name", "identifier", "queueurl")
}

// holdsDocument reports whether a member can have a policy, which is worth more room than other text.
func holdsDocument(member string) bool {
	return endsWith(member, "policy", "document", "policytext", "policybody", "attributes", "attributevalue")
}

func endsWith(member string, suffixes ...string) bool {
	member = strings.ToLower(member)
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(member, suffix) })
}
