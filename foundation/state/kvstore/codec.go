package kvstore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
)

// versionMember is the member of every record that holds its major version.
const versionMember = "version"

// Codec converts between records of one type and their stored form, as described for [Store]. It is safe for
// concurrent use.
type Codec struct {
	version int
	of      reflect.Type
	own     ownEncodings
}

// NewCodec returns the codec for the struct type that prototype points to, at a major version. prototype may be a nil
// pointer.
func NewCodec(prototype any, version int) *Codec {
	return &Codec{version: version, of: reflect.TypeOf(prototype).Elem()}
}

// EncodeOver returns the stored form of a record that replaces old, preserving the fields of old that the type does not
// know. v is a pointer to the record, and old may be nil.
func (c *Codec) EncodeOver(old []byte, v any) ([]byte, error) {
	if old != nil && c.hasUnknown(old) {
		value, err := json.Marshal(v)
		if err != nil {
			return nil, err
		}
		return c.stamped(mergeUnknown(old, value, c.of))
	}
	value, err := c.marshal(v)
	if err == nil && old != nil {
		c.own.add(value)
	}
	return value, err
}

// marshal returns the stored form of a record without unknown members.
func (c *Codec) marshal(v any) ([]byte, error) {
	value, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	if stamped := stampCompact(value, c.version); stamped != nil {
		return stamped, nil
	}
	return c.stamped(value)
}

// Decode returns a pointer to a stored record, or [ErrNewerVersion] if the record's version is too high.
func (c *Codec) Decode(value []byte) (any, error) {
	if mayExceed(value, c.version) {
		var head struct {
			Version int `json:"version"`
		}
		if err := json.Unmarshal(value, &head); err != nil {
			return nil, fmt.Errorf("decode record: %w", err)
		}
		if head.Version > c.version {
			return nil,
				fmt.Errorf("%w: record version %d, this release supports %d", ErrNewerVersion, head.Version, c.version)
		}
	}
	v := reflect.New(c.of).Interface()
	if err := json.Unmarshal(value, v); err != nil {
		return nil, fmt.Errorf("decode record: %w", err)
	}
	return v, nil
}

// mayExceed is false when a record certainly has no version above known: nothing in it, at whatever depth, is a member
// "version" with more than that. It saves most records a second reading.
func mayExceed(value []byte, known int) bool {
	const space = " \t\r\n"
	for {
		_, rest, found := bytes.Cut(value, []byte(`"`+versionMember+`"`))
		if !found {
			return false
		}
		value = rest
		number, isMember := bytes.CutPrefix(bytes.TrimLeft(rest, space), []byte(":"))
		if !isMember {
			continue
		}
		number = bytes.TrimLeft(number, space)
		end := bytes.IndexAny(number, ",}"+space)
		if n, err := strconv.Atoi(string(number[:max(end, 0)])); err != nil || n > known {
			return true
		}
	}
}

// hasUnknown reports whether a stored record has anything that its type would drop: whatever was
// stored from that alone is stored from it again in the same form.
func (c *Codec) hasUnknown(old []byte) bool {
	if c.own.has(old) {
		return false
	}
	v := reflect.New(c.of).Interface()
	if json.Unmarshal(old, v) != nil {
		return true
	}
	same, err := c.marshal(v)
	return err != nil || !bytes.Equal(same, old)
}

// stamped sets the version of an encoded record; its members come out sorted.
func (c *Codec) stamped(value []byte) ([]byte, error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(value, &members); err != nil || members == nil {
		return nil, fmt.Errorf("record of type %s is not a JSON object", c.of)
	}
	members[versionMember] = json.RawMessage(fmt.Sprint(c.version))
	return json.Marshal(members)
}
