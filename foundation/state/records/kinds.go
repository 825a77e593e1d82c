package records

import (
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Record is a pointer to a record that Change can write. A type that embeds a head with Owner needs only Kind.
type Record interface {
	// Kind is the second token of the record's key. It is asked of nil pointers, too.
	Kind() string
	// Owner is the account that has the record, and its id there.
	Owner() (account, id string)
}

// Pointer is a pointer to a record of type T.
type Pointer[T any] interface {
	*T
	Kind() string
}

// ErrUnknownKind is a key whose kind is none of those that are known. What is behind it may be a newer release's.
var ErrUnknownKind = errors.New("unknown kind of record")

// Kinds are the kinds of records of a bucket, by name.
type Kinds map[string]Kind

// Kind reads and writes the records of one kind.
type Kind struct {
	name   string
	loose  bool
	decode func(value []byte) (any, error)
	encode func(old []byte, record any) ([]byte, error)
}

// Of is the kind of records of type T, at that major version. Members that T does not know, written by a newer
// release, survive; a record of a higher version is kvstore.ErrNewerVersion.
func Of[T any, P interface {
	Pointer[T]
	Record
}](version int) Kind {
	return kind(P(nil), version, false)
}

// Loose is a kind of records that are written one by one and not by Change, such as the reports of a loop: each is
// shown at once.
func Loose[T any, P Pointer[T]](version int) Kind { return kind(P(nil), version, true) }

// kind returns the Kind of the records that prototype, a nil pointer, points to.
func kind(prototype interface{ Kind() string }, version int, loose bool) Kind {
	codec := kvstore.NewCodec(prototype, version)
	pointer := reflect.TypeOf(prototype)
	encode := func(old []byte, record any) ([]byte, error) {
		if reflect.TypeOf(record) != pointer {
			panic(fmt.Sprintf("a record of kind %s is a %T, not a %s", prototype.Kind(), record, pointer))
		}
		return codec.EncodeOver(old, record)
	}
	return Kind{name: prototype.Kind(), loose: loose, decode: codec.Decode, encode: encode}
}

// NewKinds makes Kinds.
func NewKinds(kinds ...Kind) Kinds {
	out := Kinds{}
	for _, k := range kinds {
		out[k.name] = k
	}
	return out
}

// Key is the key of a record.
func Key(account, kind, id string) string { return account + "." + kind + "." + id }

// Decode reads the record of a key, as the pointer to its type.
func (k Kinds) Decode(key string, value []byte) (any, error) {
	_, rest, _ := strings.Cut(key, ".")
	name, _, _ := strings.Cut(rest, ".")
	if k[name].decode == nil {
		return nil, fmt.Errorf("decode %s: %w", key, ErrUnknownKind)
	}
	record, err := k[name].decode(value)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", key, err)
	}
	return record, nil
}

// Encode returns the stored form of a record of that kind that replaces old, nil for none.
func (k Kinds) Encode(name string, old []byte, record any) ([]byte, error) {
	if k[name].encode == nil {
		return nil, fmt.Errorf("encode %s: %w", name, ErrUnknownKind)
	}
	value, err := k[name].encode(old, record)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	return value, nil
}

// Find returns the record of type T and that id, nil when there is none. It must not be changed.
func Find[T any, P Pointer[T]](s *Snapshot, id string) P {
	r, _ := s.Get(P(nil).Kind(), id).(P)
	return r
}

// Each yields the records of type T, in no order. They must not be changed.
func Each[T any, P Pointer[T]](s *Snapshot) iter.Seq[P] {
	return func(yield func(P) bool) {
		s.each(P(nil).Kind(), func(_ string, r any) bool { return yield(r.(P)) })
	}
}

// First returns a record of type T that matches, nil when none does. It must not be changed.
func First[T any, P Pointer[T]](s *Snapshot, matches func(P) bool) P {
	var first P
	s.each(P(nil).Kind(), func(_ string, r any) bool {
		if matches(r.(P)) {
			first = r.(P)
		}
		return first == nil
	})
	return first
}

// Edit returns a copy of a record of type T that may be changed and put, nil when there is none.
func Edit[T any, P Pointer[T]](tx *Tx, account, id string) P {
	r, _ := tx.Edit(account, P(nil).Kind(), id).(P)
	return r
}
