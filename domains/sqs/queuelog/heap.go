package queuelog

// ordering tells a heap how to compare items, and where an item remembers its index.
type ordering[T any] interface {
	less(a, b T) bool
	index(T) *int32
}

// heap is a binary min-heap that can remove any item. Its zero value is empty.
type heap[T any, O ordering[T]] struct{ items []T }

func (h *heap[T, O]) len() int { return len(h.items) }

// first returns the smallest item, or the zero value.
func (h *heap[T, O]) first() (item T) {
	if len(h.items) > 0 {
		return h.items[0]
	}
	return item
}

func (h *heap[T, O]) push(item T) {
	h.items = append(h.items, item)
	h.settle(len(h.items)-1, item)
}

func (h *heap[T, O]) remove(item T) {
	var order O
	var zero T
	i := int(*order.index(item))
	end := len(h.items) - 1
	last := h.items[end]
	h.items[end] = zero
	h.items = h.items[:end]
	if i < end {
		h.settle(i, last)
	}
	if cap(h.items) > 1024 && end < cap(h.items)/4 {
		h.items = append([]T(nil), h.items...) // a drained backlog returns its memory
	}
}

// settle stores item in the free slot i, and moves it up or down to its place.
func (h *heap[T, O]) settle(i int, item T) {
	var order O
	for i > 0 && order.less(item, h.items[(i-1)/2]) {
		h.set(i, h.items[(i-1)/2])
		i = (i - 1) / 2
	}
	for child := 2*i + 1; child < len(h.items); child = 2*i + 1 {
		if child+1 < len(h.items) && order.less(h.items[child+1], h.items[child]) {
			child++
		}
		if !order.less(h.items[child], item) {
			break
		}
		h.set(i, h.items[child])
		i = child
	}
	h.set(i, item)
}

func (h *heap[T, O]) set(i int, item T) {
	var order O
	h.items[i] = item
	*order.index(item) = int32(i)
}

type bySequence struct{}

func (bySequence) less(a, b *message) bool { return a.sequence() < b.sequence() }
func (bySequence) index(m *message) *int32 { return &m.slot }

type byVisibility struct{}

func (byVisibility) less(a, b *message) bool { return a.hiddenUntil() < b.hiddenUntil() }
func (byVisibility) index(m *message) *int32 { return &m.slot }

type byAge struct{}

func (byAge) less(a, b *message) bool { return a.sent < b.sent }
func (byAge) index(m *message) *int32 { return &m.ageSlot }

type byFirstMessage struct{}

func (byFirstMessage) less(a, b *group) bool {
	return a.visible.first().sequence() < b.visible.first().sequence()
}
func (byFirstMessage) index(g *group) *int32 { return &g.slot }

type byExpiry struct{}

func (byExpiry) less(a, b *memo) bool { return a.expires < b.expires }
func (byExpiry) index(m *memo) *int32 { return &m.slot }
