package wire

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

// member is a member of a structure, and where a Go type has it.
type member struct {
	*models.Ref
	name  string // the model's
	body  string // in a body
	field int    // of a struct; -1 where it has none
	// always is true of a list that clients expect to see: where it is absent, it is an empty one.
	always bool
}

// typedShape is a structure with the Go type that its values have.
type typedShape struct {
	shape *models.Shape
	value reflect.Type
}

// layout returns the members of a structure that values of a Go type can have, in the order of their names.
func (s *Service) layout(sh *models.Shape, t reflect.Type) ([]member, error) {
	if known, ok := s.layouts.Load(typedShape{sh, t}); ok {
		return known.([]member), nil
	}
	var fields fieldIndex
	switch {
	case t.Kind() == reflect.Struct:
		fields = s.fieldsOf(t)
		for name := range fields {
			if sh.Members[name] == nil {
				return nil, fmt.Errorf("%s has no member %s, which %s has", sh.Name, name, t)
			}
		}
	case t.Kind() != reflect.Map || t.Key().Kind() != reflect.String:
		return nil, fmt.Errorf("%s is a structure; cannot encode a %s", sh.Name, t)
	}
	out := make([]member, 0, len(sh.MemberNames))
	for _, name := range sh.MemberNames {
		m := member{Ref: sh.Members[name], name: name, body: bodyName(name, sh.Members[name]), field: -1}
		if i, ok := fields[name]; ok {
			m.field = i
		}
		m.always = m.Shape.Type == "list" && !m.Flattened && m.Location == "" && isRequired(sh, name)
		out = append(out, m)
	}
	s.layouts.Store(typedShape{sh, t}, out)
	return out, nil
}

// of returns the member's value in that of its structure, invalid where it is absent.
func (m *member) of(structure reflect.Value) reflect.Value {
	var v reflect.Value
	switch {
	case m.field >= 0:
		v = given(structure.Field(m.field))
	case structure.Kind() == reflect.Map:
		v = given(structure.MapIndex(reflect.ValueOf(m.name).Convert(structure.Type().Key())))
	}
	if !v.IsValid() && m.always {
		return reflect.ValueOf([]any{})
	}
	return v
}

// given returns what pointers lead to. What is nil is absent, and invalid here.
func given(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil() {
		return reflect.Value{}
	}
	return v
}

// memberOf returns the value of one member, invalid where it is absent.
func (s *Service) memberOf(sh *models.Shape, name string, structure reflect.Value) (reflect.Value, error) {
	members, err := s.layout(sh, structure.Type())
	for i := range members {
		if members[i].name == name {
			return members[i].of(structure), nil
		}
	}
	return reflect.Value{}, err
}

// structure returns the value of a structure. One that is absent has no members.
func structure(v any) reflect.Value {
	if found := given(reflect.ValueOf(v)); found.IsValid() {
		return found
	}
	return reflect.ValueOf(map[string]any{})
}

// eachElement calls write for each element of a list.
func eachElement(sh *models.Shape, v reflect.Value, write func(i int, e reflect.Value) error) error {
	if v.Kind() != reflect.Slice {
		return fmt.Errorf("%s is a list; cannot encode a %s", sh.Name, v.Type())
	}
	for i := range v.Len() {
		e := given(v.Index(i))
		if !e.IsValid() {
			return fmt.Errorf("element %d is nil", i)
		}
		if err := write(i, e); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
	}
	return nil
}

// eachEntry calls write for each entry of a map that has a value, in the order of their keys.
func eachEntry(sh *models.Shape, v reflect.Value, write func(key string, e reflect.Value) error) error {
	if v.Kind() != reflect.Map || v.Type().Key().Kind() != reflect.String {
		return fmt.Errorf("%s is a map; cannot encode a %s", sh.Name, v.Type())
	}
	keys := v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
	for _, key := range keys {
		if e := given(v.MapIndex(key)); e.IsValid() {
			if err := write(key.String(), e); err != nil {
				return fmt.Errorf("key %q: %w", key.String(), err)
			}
		}
	}
	return nil
}
