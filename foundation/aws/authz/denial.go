package authz

import "errors"

type implicitDenial struct{ error }

func (d implicitDenial) Unwrap() error { return d.error }

// ImplicitDenial marks the error of a permission that no policy denies, but that lacks an Allow. The mark does not
// leave the process.
func ImplicitDenial(err error) error { return implicitDenial{err} }

// IsImplicitDenial reports whether an aws.Permit failed only for lack of an Allow. It is false for a Deny, and for a
// failure to decide.
func IsImplicitDenial(err error) bool {
	_, ok := errors.AsType[implicitDenial](err)
	return ok
}
