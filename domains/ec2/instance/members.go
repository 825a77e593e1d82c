package instance

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// copyMembers copies the members that are set in one API structure to those of the same name in another. The model
// has several structures of one shape, such as the request and response forms of a launch template.
func copyMembers(to, from any) error {
	encoded, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(encoded, to)
	}
	if err != nil {
		return fmt.Errorf("convert %T to %T: %w", from, to, err)
	}
	return nil
}

// fillMembers gives the members of a structure that are unset the value that they have in defaults.
func fillMembers[T any](structure, defaults *T) {
	if structure == nil || defaults == nil {
		return
	}
	to, from := reflect.ValueOf(structure).Elem(), reflect.ValueOf(defaults).Elem()
	for i := range to.NumField() {
		if to.Field(i).IsZero() {
			to.Field(i).Set(from.Field(i))
		}
	}
}

// override replaces a value by a parameter, if that was given.
func override[T any](value, parameter *T) {
	if parameter != nil {
		*value = *parameter
	}
}

// either is the API's word for a flag.
func either(flag bool, yes, no string) *string {
	if flag {
		return &yes
	}
	return &no
}

// isRefusal reports whether an error is the caller's fault and not the cloud's.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*aws.Error](err)
	return ok && e.Status < http.StatusInternalServerError
}
