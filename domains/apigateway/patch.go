package apigateway

import (
	"maps"
	"reflect"
)

// patch copies the members that an input has to the members of the same name and type in a resource. Both are pointers
// to generated structs. It skips maps, whose entries an update changes one by one: see patchMap.
func patch(resource, in any) {
	to := reflect.ValueOf(resource).Elem()
	from := reflect.ValueOf(in).Elem()
	for i := range from.NumField() {
		value := from.Field(i)
		member := to.FieldByName(from.Type().Field(i).Name)
		if member.IsValid() && member.Type() == value.Type() && value.Kind() != reflect.Map && !value.IsNil() {
			member.Set(value)
		}
	}
}

// patchMap returns a copy of current with the changes. An entry with an empty value removes its key.
func patchMap[V string | map[string]string](current, changes map[string]V) map[string]V {
	result := map[string]V{}
	maps.Copy(result, current)
	for key, value := range changes {
		if len(value) == 0 {
			delete(result, key)
		} else {
			result[key] = value
		}
	}
	if len(result) == 0 {
		return nil
	}
	return result
}
