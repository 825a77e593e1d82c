package awsingress

import (
	"cmp"
	"reflect"
	"strings"
)

// requestTags adds the tags in an input, which in most APIs is Tags, a list of Key and Value or a map, or a list
// of TagKeys; EC2 has lists in TagSpecifications, Route 53 has AddTags and RemoveTagKeys. Tags whose keys differ in
// case only are one condition key with the values of all.
func requestTags(keys map[string][]string, in any) {
	v := reflect.Indirect(reflect.ValueOf(in))
	if v.Kind() != reflect.Struct {
		return
	}
	var names []string
	add := func(name, value string) {
		key := "aws:RequestTag/" + strings.ToLower(name)
		keys[key] = append(keys[key], value)
		names = append(names, name)
	}
	for _, list := range tagLists(v) {
		for i := range list.Len() {
			tag := reflect.Indirect(list.Index(i))
			if tag.Kind() != reflect.Struct {
				return
			}
			// KMS calls the members TagKey and TagValue.
			name := cmp.Or(text(tag.FieldByName("Key")), text(tag.FieldByName("TagKey")))
			add(name, cmp.Or(text(tag.FieldByName("Value")), text(tag.FieldByName("TagValue"))))
		}
	}
	if tags, ok := fieldOf(v, "Tags").(map[string]string); ok {
		for name, value := range tags {
			add(name, value)
		}
	}
	for _, field := range []string{"TagKeys", "RemoveTagKeys"} {
		if list := v.FieldByName(field); list.IsValid() && list.Kind() == reflect.Slice {
			for i := range list.Len() {
				names = append(names, text(list.Index(i)))
			}
		}
	}
	if names != nil {
		keys["aws:TagKeys"] = names
	}
}

// fieldOf is a member of a structure, nil where it has none of that name.
func fieldOf(v reflect.Value, name string) any {
	if f := v.FieldByName(name); f.IsValid() {
		return f.Interface()
	}
	return nil
}

// tagLists are the lists of tags in an input.
func tagLists(v reflect.Value) []reflect.Value {
	var out []reflect.Value
	for _, field := range []string{"Tags", "AddTags"} {
		if list := v.FieldByName(field); list.IsValid() && list.Kind() == reflect.Slice {
			out = append(out, list)
		}
	}
	if specs := v.FieldByName("TagSpecifications"); specs.IsValid() && specs.Kind() == reflect.Slice {
		for i := range specs.Len() {
			if spec := reflect.Indirect(specs.Index(i)); spec.Kind() == reflect.Struct {
				out = append(out, tagLists(spec)...)
			}
		}
	}
	return out
}

// text is a string or what a pointer to one points to.
func text(v reflect.Value) string {
	if v.IsValid() && v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if v.IsValid() && v.Kind() == reflect.String {
		return v.String()
	}
	return ""
}
