package eks

import (
	"fmt"
	"reflect"
	"strings"
)

// members returns the values at a path such as "AccessScope.Namespaces" of an input, none if it has no such member.
func members(in any, at string) (values []string) {
	v := reflect.Indirect(reflect.ValueOf(in))
	switch name, rest, _ := strings.Cut(at, "."); {
	case !v.IsValid():
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			values = append(values, members(v.Index(i).Interface(), at)...)
		}
	case at == "":
		return []string{fmt.Sprint(v)}
	case v.FieldByName(name).IsValid():
		return members(v.FieldByName(name).Interface(), rest)
	}
	return values
}

func member(in any, at string) string { return strings.Join(members(in, at), "") }
