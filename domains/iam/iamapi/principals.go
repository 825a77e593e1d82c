package iamapi

import "context"

// Principals binds resource policies to the users and roles that they name. As on AWS, a policy means those who had its
// ARNs when it was written, not a later user or role of the same name.
type Principals interface {
	// BindPolicy returns the aws.ResourcePolicy.PrincipalIDs of a valid resource policy, never nil. ARNs that name
	// nobody are left out.
	BindPolicy(ctx context.Context, document string) (map[string]string, error)
	// ShowPolicy returns a bound policy as clients see it: with the current ARN of a renamed user, and the unique id of
	// a deleted user or role.
	ShowPolicy(ctx context.Context, document string, ids map[string]string) (string, error)
}
