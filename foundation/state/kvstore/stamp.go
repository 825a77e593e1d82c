package kvstore

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strconv"
	"sync"
)

// member is one member of an encoded JSON object.
type member struct{ name, text []byte }

// stampCompact sets the version of an object that json.Marshal has encoded, and sorts its members. The result is the
// same as from decoding the object into a map and encoding that, at a fraction of the cost. It returns nil for input
// that needs the general way: anything but an object whose names are distinct and have no escapes.
func stampCompact(object []byte, version int) []byte {
	members, ok := splitObject(object)
	if !ok {
		return nil
	}
	members = slices.DeleteFunc(members, func(m member) bool { return string(m.name) == versionMember })
	members = append(members, member{[]byte(versionMember), []byte(`"` + versionMember + `":` + strconv.Itoa(version))})
	slices.SortFunc(members, func(a, b member) int { return bytes.Compare(a.name, b.name) })
	out := make([]byte, 0, len(object)+len(versionMember)+16)
	out = append(out, '{')
	for i, m := range members {
		if i > 0 {
			if bytes.Equal(m.name, members[i-1].name) {
				return nil
			}
			out = append(out, ',')
		}
		out = append(out, m.text...)
	}
	return append(out, '}')
}

// splitObject returns the members of valid JSON without white space.
func splitObject(object []byte) (members []member, ok bool) {
	if len(object) < 2 || object[0] != '{' {
		return nil, false
	}
	for rest := object[1 : len(object)-1]; len(rest) > 0; {
		text := rest[:memberLength(rest)]
		name, _, _ := bytes.Cut(text[1:], []byte(`"`))
		if bytes.ContainsFunc(name, func(r rune) bool { return r == '\\' || r > '~' }) {
			return nil, false
		}
		members = append(members, member{name, text})
		rest = rest[min(len(text)+1, len(rest)):]
	}
	return members, true
}

// memberLength returns the offset of the first comma outside of strings and nested values, or the length of list.
func memberLength(list []byte) int {
	depth := 0
	for i := 0; i < len(list); i++ {
		switch list[i] {
		case '"':
			for i++; list[i] != '"'; i++ {
				if list[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case ',':
			if depth == 0 {
				return i
			}
		}
	}
	return len(list)
}

// maxOwnEncodings bounds each set of hashes in an ownEncodings.
const maxOwnEncodings = 512

// ownEncodings remembers the hashes of records that were recently encoded from their type alone. Such a record has no
// unknown members, so the next update need not decode it again to look for them.
type ownEncodings struct {
	mu sync.Mutex
	// Everything below is protected by mu. A full set becomes the previous one: dropping it would make the next update
	// of every busy record decode it.
	hashes, previous map[[sha256.Size]byte]struct{}
}

func (o *ownEncodings) add(value []byte) {
	hash := sha256.Sum256(value)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hashes == nil || len(o.hashes) >= maxOwnEncodings {
		o.hashes, o.previous = map[[sha256.Size]byte]struct{}{}, o.hashes
	}
	o.hashes[hash] = struct{}{}
}

func (o *ownEncodings) has(value []byte) bool {
	hash := sha256.Sum256(value)
	o.mu.Lock()
	defer o.mu.Unlock()
	_, current := o.hashes[hash]
	_, previous := o.previous[hash]
	return current || previous
}
