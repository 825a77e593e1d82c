package secretsapi

import "context"

// Managed is a secret that a service owns. Users can read it, but not change it.
type Managed struct {
	Account string
	// Name starts with the owning service and "!", as in "rds!db-1234".
	Name        string
	Description string
	Value       string
	// KeyARN is the KMS key, or empty for the default key. The owning service needs a grant on it that has no
	// encryption context constraint.
	KeyARN string
}

// Secrets lets services keep their managed secrets. No policy of a secret is evaluated. Refusals are AWS errors, which
// users may be shown. To read a user's secret, call GetSecretValue through an aws.Client.
type Secrets interface {
	// PutManaged makes a value current, and creates the secret if necessary. Repeating the call changes nothing.
	PutManaged(ctx context.Context, secret Managed) (arn string, err error)
	// DeleteManaged deletes such a secret immediately. It succeeds if the secret does not exist.
	DeleteManaged(ctx context.Context, account, name string) error
}

// Rotator is a service that rotates its managed secrets.
type Rotator interface {
	// RotateManaged starts to replace a secret's value, unless that is in progress. The service calls PutManaged once
	// the new value works.
	RotateManaged(ctx context.Context, account, name string) error
}
