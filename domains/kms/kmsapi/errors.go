package kmsapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	types "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// The reasons for which KMS refuses a call. Test for them with errors.Is.
var (
	ErrNotFound          = errors.New("kms: the key does not exist")
	ErrDisabled          = errors.New("kms: the key is disabled")
	ErrPendingDeletion   = errors.New("kms: the key is pending deletion")
	ErrNoMaterial        = errors.New("kms: the key's imported material is missing or has expired")
	ErrDenied            = errors.New("kms: access denied")
	ErrKeyType           = errors.New("kms: not a symmetric encryption key")
	ErrInvalidCiphertext = errors.New("kms: the ciphertext was modified or the encryption context is wrong")
	ErrNotEnabled        = fmt.Errorf("KMS %w", formats.ErrNotEnabled)
)

// CodeAccessDenied is the error code of a denial.
const CodeAccessDenied = "AccessDeniedException"

// PendingDeletionSuffix follows the key's ARN in the message of a KMSInvalidStateException, which has several causes.
const PendingDeletionSuffix = " is pending deletion."

// Error is a refusal by KMS. Retrying does not help until the key or a policy changes.
type Error struct {
	// Reason is one of the errors above.
	Reason error
	// Code and Message are KMS's own, and may be shown to the caller.
	Code, Message string
}

// Error returns the code and the message.
func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Unwrap returns the reason, and the error that a client sees if a service passes e on.
func (e *Error) Unwrap() []error {
	return []error{e.Reason, &aws.Error{Code: e.Code, Message: e.Message}}
}

// AsError returns the refusal in err's chain, if there is one.
func AsError(err error) (*Error, bool) { return errors.AsType[*Error](err) }

// classify converts a refusal to an *Error, and returns other errors unchanged.
func classify(err error) error {
	failure, ok := errors.AsType[*aws.Error](err)
	if !ok {
		return err
	}
	refusal := &Error{Code: failure.Code, Message: failure.Message}
	switch failure.Code {
	case types.CodeNotFoundException, types.CodeInvalidArnException:
		refusal.Reason = ErrNotFound
	case types.CodeDisabledException:
		refusal.Reason = ErrDisabled
	case types.CodeKMSInvalidStateException:
		refusal.Reason = ErrNoMaterial
		if strings.HasSuffix(failure.Message, PendingDeletionSuffix) {
			refusal.Reason = ErrPendingDeletion
		}
	case types.CodeInvalidKeyUsageException:
		refusal.Reason = ErrKeyType
	case types.CodeInvalidCiphertextException, types.CodeIncorrectKeyException:
		refusal.Reason = ErrInvalidCiphertext
	case types.CodeUnsupportedOperationException:
		refusal.Reason = ErrNotEnabled
	default:
		if failure.Status != http.StatusForbidden && !strings.HasPrefix(failure.Code, "AccessDenied") {
			return err
		}
		refusal.Reason = ErrDenied
		refusal.Code = CodeAccessDenied
	}
	return refusal
}
