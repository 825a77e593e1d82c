package memorylimit

import "context"

type ownerKey struct{}

// WithOwner names the account whose share pays for the memory of work in lower layers.
func WithOwner(ctx context.Context, owner string) context.Context {
	return context.WithValue(ctx, ownerKey{}, owner)
}

// Owner returns the name from WithOwner, or "".
func Owner(ctx context.Context) string {
	owner, _ := ctx.Value(ownerKey{}).(string)
	return owner
}
