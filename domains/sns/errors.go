package sns

import (
	"fmt"
	"net/http"

	"github.com/mulgadc/spinifex/foundation/aws"
)

const (
	codeInvalidParameter = "InvalidParameter"
	codeInvalidValue     = "ParameterValueInvalid"
	codeNotFound         = "NotFound"
	codeDenied           = "AuthorizationError"
)

// invalid returns SNS's error for a bad parameter. The message starts with the parameter's name.
func invalid(format string, args ...any) *aws.Error {
	return clientError(codeInvalidParameter, "Invalid parameter: "+format, args...)
}

func clientError(code, format string, args ...any) *aws.Error {
	return &aws.Error{Code: code, Status: http.StatusBadRequest, Message: fmt.Sprintf(format, args...)}
}

func forbidden(code, format string, args ...any) *aws.Error {
	return &aws.Error{Code: code, Status: http.StatusForbidden, Message: fmt.Sprintf(format, args...)}
}

func notFound(noun string) *aws.Error {
	return &aws.Error{Code: codeNotFound, Status: http.StatusNotFound, Message: noun + " does not exist"}
}
