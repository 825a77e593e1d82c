package aws

import (
	"strconv"
	"strings"
)

// Keys are condition keys with their values. Policies match the names without regard to case.
type Keys map[string][]string

// Add appends values to a key. It skips empty values, because a key without a value must be absent.
func (k Keys) Add(name string, values ...string) {
	for _, value := range values {
		if value != "" {
			k[name] = append(k[name], value)
		}
	}
}

// AddString appends the value of an optional member.
func (k Keys) AddString(name string, value *string) {
	if value != nil {
		k.Add(name, *value)
	}
}

// AddBool appends the value of an optional member.
func (k Keys) AddBool(name string, value *bool) {
	if value != nil {
		k.Add(name, strconv.FormatBool(*value))
	}
}

// AddInt32 appends the value of an optional member.
func (k Keys) AddInt32(name string, value *int32) {
	if value != nil {
		k.Add(name, strconv.Itoa(int(*value)))
	}
}

// AddInt64 appends the value of an optional member.
func (k Keys) AddInt64(name string, value *int64) {
	if value != nil {
		k.Add(name, strconv.FormatInt(*value, 10))
	}
}

// AddTag appends a tag under a prefix such as "rds:db-tag/". Its value may be empty. Tags whose names differ only in
// case share one key.
func (k Keys) AddTag(prefix, name, value string) {
	key := prefix + strings.ToLower(name)
	k[key] = append(k[key], value)
}

// AddRequestTag appends a tag of the request to aws:RequestTag and aws:TagKeys.
func (k Keys) AddRequestTag(name, value string) {
	k.AddTag("aws:RequestTag/", name, value)
	k["aws:TagKeys"] = append(k["aws:TagKeys"], name)
}
