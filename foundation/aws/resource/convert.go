package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"reflect"
	"uuid"
)

// wireTag is the generated Tag of most APIs, apart from its field tags.
type wireTag = struct{ Key, Value *string }

// APITag is a generated Tag type.
type APITag interface {
	~struct {
		Key   *string `json:"Key,omitzero"`
		Value *string `json:"Value,omitzero"`
	} | ~struct {
		Key   *string `json:"key,omitzero"`
		Value *string `json:"value,omitzero"`
	}
}

// TagsFrom converts the tags of a request.
func TagsFrom[T APITag](given []T) []Tag {
	var tags []Tag
	for _, t := range given {
		tags = append(tags, Tag{Key: Value(wireTag(t).Key), Value: Value(wireTag(t).Value)})
	}
	return tags
}

// TagsAs converts tags for an answer. The result is never nil.
func TagsAs[T APITag](tags []Tag) []T {
	out := make([]T, len(tags))
	for i, t := range tags {
		out[i] = T(wireTag{&t.Key, &t.Value})
	}
	return out
}

// TagMap returns the values of tags by key.
func TagMap(tags []Tag) map[string]string {
	out := make(map[string]string, len(tags))
	for _, t := range tags {
		out[t.Key] = t.Value
	}
	return out
}

// TagList is the reverse of TagMap, in no order.
func TagList(values map[string]string) []Tag {
	var tags []Tag
	for key, value := range values {
		tags = append(tags, Tag{key, value})
	}
	return tags
}

// Optional is the reverse of Value: nil for the zero value.
func Optional[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

// Member returns a string member of an input by name, or "" if it is nil or the input has no such member. It is for
// code that treats many operations alike.
func Member(in any, name string) string {
	field := reflect.ValueOf(in).Elem().FieldByName(name)
	if !field.IsValid() {
		return ""
	}
	text, _ := field.Interface().(*string)
	return Value(text)
}

// NameID is the record id of a resource that is found by a name, whose characters a key may not allow.
func NameID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}

// NewUUID returns a random UUID.
func NewUUID() string { return uuid.NewV4().String() }
