package stsapi

import (
	"context"
	"errors"
	"time"
)

// ErrNotTrusted means that a role does not exist, or that its trust policy does not allow the service.
var ErrNotTrusted = errors.New("sts: the role does not trust the service")

// Sessions begins role sessions for the cloud's own services. That the role was passed to the service (iam:PassRole)
// is the service's to check.
type Sessions interface {
	AssumeForService(ctx context.Context, r ServiceRequest) (session *Session, token string, err error)
}

// ServiceRequest asks for a session of a role.
type ServiceRequest struct {
	// Service is the principal, such as "ec2.amazonaws.com".
	Service string
	// Role is the role's ARN, Name the session's name, Source the ARN of the resource that the session is for.
	Role, Name, Source string
	// Lifetime is not bounded by the role's maximum session duration.
	Lifetime time.Duration
	// Claims are condition keys of every call that the session makes.
	Claims map[string][]string
	// Tags are session tags, for which the role must also allow sts:TagSession.
	Tags []Tag
}
