package core

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// OnlyMembers rejects a structure that sets any member other than the supported ones. structure is a pointer and may be
// nil. Empty strings and zeros count as unset, because Terraform sends them for omitted arguments.
func OnlyMembers(prefix string, structure any, supported string) error {
	v := reflect.Indirect(reflect.ValueOf(structure))
	if !v.IsValid() {
		return nil
	}
	names := strings.Fields(supported)
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		if !slices.Contains(names, name) && isSet(field) && !reflect.Indirect(field).IsZero() {
			return aws.Errorf("UnsupportedOperation", "The parameter %s%s is not supported by this cloud.",
				prefix, name)
		}
	}
	return nil
}

// isSet reports whether a parameter is present and neither empty nor false.
func isSet(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && (v.Elem().Kind() != reflect.Bool && v.Elem().Kind() != reflect.Struct || isSet(v.Elem()))
	case reflect.Struct:
		for i := range v.NumField() {
			if isSet(v.Field(i)) {
				return true
			}
		}
		return false
	case reflect.Bool:
		return v.Bool()
	}
	return !v.IsZero()
}

// SetBool copies an attribute into field if the request has it.
func SetBool(field *bool, given *api.AttributeBooleanValue) {
	if given != nil && given.Value != nil {
		*field = *given.Value
	}
}
