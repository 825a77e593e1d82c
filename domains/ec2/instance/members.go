package instance

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// copyMembers copies the members that are set in one API structure to the members of the same name in another. The
// model has several structures of the same shape, such as the request and response forms of a launch template.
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

// fillMembers sets the unset members of a structure from defaults.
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

// override replaces a value with a parameter, if the request has it.
func override[T any](value, parameter *T) {
	if parameter != nil {
		*value = *parameter
	}
}

// choose returns the API's string for a flag.
func choose(flag bool, yes, no string) *string {
	if flag {
		return &yes
	}
	return &no
}

// isClientError reports whether an error has a 4xx status.
func isClientError(err error) bool {
	e, ok := errors.AsType[*aws.Error](err)
	return ok && e.Status < http.StatusInternalServerError
}
