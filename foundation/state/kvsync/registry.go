package kvsync

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"unsafe"
	"weak"
)

// registry detects two leases or claims for one key on one store value, which would not exclude each other reliably
// within the process. It refers to stores weakly, and drops their keys when they are garbage collected.
type registry struct {
	mu     sync.Mutex
	stores map[any]*registrations // by storeKey
}

// registrations are the keys and group prefixes of one store value.
type registrations struct {
	keys     map[string]struct{}
	prefixes map[string]struct{}
}

// registered is global, because it must detect callers that do not know about each other.
var registered = &registry{stores: map[any]*registrations{}}

// addKey panics when key is taken, or lies below a registered prefix.
func (r *registry) addKey(store KVStore, key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.registrationsLocked(store)
	if w == nil {
		return
	}
	if _, taken := w.keys[key]; taken {
		panic(fmt.Sprintf("kvsync: key %q is registered twice in one store; close the first lease or claim", key))
	}
	for p := range w.prefixes {
		if strings.HasPrefix(key, p) {
			panic(fmt.Sprintf("kvsync: key %q is under the group prefix %q", key, p))
		}
	}
	w.keys[key] = struct{}{}
}

// removeKey undoes addKey.
func (r *registry) removeKey(store KVStore, key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w := r.registrationsLocked(store); w != nil {
		delete(w.keys, key)
	}
}

// addPrefix panics when prefix overlaps another one or covers a registered key.
func (r *registry) addPrefix(store KVStore, prefix string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.registrationsLocked(store)
	if w == nil {
		return
	}
	for p := range w.prefixes {
		if strings.HasPrefix(prefix, p) || strings.HasPrefix(p, prefix) {
			panic(fmt.Sprintf("kvsync: group prefix %q overlaps %q", prefix, p))
		}
	}
	for k := range w.keys {
		if strings.HasPrefix(k, prefix) {
			panic(fmt.Sprintf("kvsync: group prefix %q covers the key %q", prefix, k))
		}
	}
	w.prefixes[prefix] = struct{}{}
}

func (r *registry) registrationsLocked(store KVStore) *registrations {
	key, first := storeKey(store)
	if key == nil {
		return nil
	}
	w, ok := r.stores[key]
	if !ok {
		w = &registrations{keys: map[string]struct{}{}, prefixes: map[string]struct{}{}}
		r.stores[key] = w
		if first != nil {
			runtime.AddCleanup(first, r.drop, key)
		}
	}
	return w
}

func (r *registry) drop(key any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.stores, key)
}

// typedWeak distinguishes a struct from its first field, which has the same address.
type typedWeak struct {
	typ reflect.Type
	ptr weak.Pointer[byte]
}

// storeKey returns a map key for a store value. For a pointer it is a weak pointer, and first is the byte that it
// points to. A value that is not comparable has no identity, so the key is nil.
func storeKey(store KVStore) (key any, first *byte) {
	v := reflect.ValueOf(store)
	if v.Kind() == reflect.Pointer && v.Type().Elem().Size() > 0 {
		p := (*byte)(unsafe.Pointer(v.Pointer())) //nolint:gosec // identity only, never read
		return typedWeak{typ: v.Type(), ptr: weak.Make(p)}, p
	}
	if v.Comparable() {
		return store, nil
	}
	return nil, nil
}

// mustKey panics unless key is valid for JetStream KV and this package.
func mustKey(key string) {
	if why := badKey(key); why != "" {
		panic(fmt.Sprintf("kvsync: key %q %s", key, why))
	}
}

func mustPrefix(prefix string) {
	if !strings.HasSuffix(prefix, ".") {
		panic(fmt.Sprintf("kvsync: group prefix %q must end in a dot", prefix))
	}
	if why := badKey(strings.TrimSuffix(prefix, ".")); why != "" {
		panic(fmt.Sprintf("kvsync: group prefix %q %s", prefix, why))
	}
}

// badKey returns why a key is invalid, or "".
func badKey(key string) string {
	switch {
	case key == "":
		return "is empty"
	case strings.HasPrefix(key, "_"):
		return "begins with _, which is reserved"
	case strings.HasPrefix(key, "."), strings.HasSuffix(key, "."), strings.Contains(key, ".."):
		return "has a leading, trailing or doubled dot"
	}
	for _, c := range []byte(key) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', strings.IndexByte("-/_=.", c) >= 0:
		default:
			return fmt.Sprintf("has the character %q; allowed are [-/_=.a-zA-Z0-9]", string(rune(c)))
		}
	}
	return ""
}

func mustStore(store KVStore) {
	if store == nil {
		panic("kvsync: nil store")
	}
	if v := reflect.ValueOf(store); v.Kind() == reflect.Pointer && v.IsNil() {
		panic("kvsync: nil store")
	}
}

func mustHolder(holder string) {
	if holder == "" {
		panic("kvsync: empty holder")
	}
}
