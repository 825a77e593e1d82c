package core

// OptionalString is a value of the API, nil for an empty text.
func OptionalString(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// NonZero is a value of the API, nil for the zero value.
func NonZero[T comparable](v T) *T {
	if v == *new(T) {
		return nil
	}
	return &v
}
