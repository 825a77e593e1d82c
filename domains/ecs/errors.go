package ecs

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func invalid(format string, args ...any) error {
	return aws.Errorf(api.CodeInvalidParameterException, format, args...)
}

func clientError(format string, args ...any) error {
	return aws.Errorf(api.CodeClientException, format, args...)
}

// unsupported refuses the features that are in use, by name.
func unsupported(inUse map[string]bool) error {
	maps.DeleteFunc(inUse, func(_ string, used bool) bool { return !used })
	if len(inUse) == 0 {
		return nil
	}
	return invalid("This cloud does not support %s.", strings.Join(slices.Sorted(maps.Keys(inUse)), ", "))
}

// requireUpgrade rejects settings that older nodes would drop or ignore, until all nodes support them.
func (s *Service) requireUpgrade(settings string) error {
	if s.deps.Host.FormatEnabled(formats.ExtendedSettings) {
		return nil
	}
	return invalid(formats.NotEnabled, settings)
}

// checkCount bounds a list of a request.
func checkCount(member string, n, most int) error {
	switch {
	case n == 0:
		return invalid("%s cannot be empty.", member)
	case n > most:
		return invalid("%s cannot have more than %d elements.", member, most)
	}
	return nil
}

// refusal returns an error that a retry does not cure and that users may see, else nil.
func refusal(err error) *aws.Error {
	if e, ok := errors.AsType[*aws.Error](err); ok && e.Status < http.StatusInternalServerError {
		return e
	}
	return nil
}
