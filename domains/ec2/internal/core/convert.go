package core

// OptionalString returns a pointer to s, or nil if s is empty.
func OptionalString(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// NonZero returns a pointer to v, or nil if v is the zero value.
func NonZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}
