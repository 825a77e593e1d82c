package core

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// OnlyMembers refuses a structure, given by a pointer that may be nil, that asks for more than the supported members.
// Terraform sends empty strings and zeros for what it leaves unset; those ask for nothing.
func OnlyMembers(prefix string, structure any, supported string) error {
	v := reflect.Indirect(reflect.ValueOf(structure))
	if !v.IsValid() {
		return nil
	}
	names := strings.Fields(supported)
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		if !slices.Contains(names, name) && given(field) && !reflect.Indirect(field).IsZero() {
			return aws.Errorf("UnsupportedOperation", "The parameter %s%s is not supported by this cloud.",
				prefix, name)
		}
	}
	return nil
}

// given reports whether a parameter asks for anything: one that is absent, empty or false does not.
func given(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && (v.Elem().Kind() != reflect.Bool && v.Elem().Kind() != reflect.Struct || given(v.Elem()))
	case reflect.Struct:
		for i := range v.NumField() {
			if given(v.Field(i)) {
				return true
			}
		}
		return false
	case reflect.Bool:
		return v.Bool()
	}
	return !v.IsZero()
}

// SetBool takes over an attribute that was given.
func SetBool(field *bool, given *api.AttributeBooleanValue) {
	if given != nil && given.Value != nil {
		*field = *given.Value
	}
}
