package records

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Nearly every package uses these types. The compiler generates the methods of each generic type that their fields
// lead to again in all of those packages, so one such field can add tens of seconds to a build.
func TestCoreTypes_ReachNoLargeGenericType(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type, path string)
	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		if strings.Contains(typ.Name(), "[") && typ.PkgPath() != "sync/atomic" && typ.PkgPath() != "unique" {
			assert.Zero(t, reflect.PointerTo(typ).NumMethod(), "methods of %s, at %s", typ, path)
		}
		switch typ.Kind() {
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(typ.Elem(), path)
		}
	}
	visit(reflect.TypeFor[Records](), "Records")
	visit(reflect.TypeFor[kvstore.Leader](), "Leader")
}

// The iterators are not inlined, which must not move their closures to the heap.
func TestSnapshot_ReadsDoNotAllocate(t *testing.T) {
	s := library(40)
	term := byShelf.Is("a")
	visited := 0
	allocations := testing.AllocsPerRun(1, func() {
		visited = 0
		for range Each[book](s) {
			visited++
		}
		for range Where[book](s, term) {
			visited++
		}
		if FindBy[book](s, term) == First(s, func(b *book) bool { return b.id == "0" }) {
			visited++
		}
	})
	assert.Equal(t, 81, visited)
	assert.Zero(t, allocations)
}
