package scheduler

import (
	"container/heap"
	"time"
)

// task is a piece of work for the firing loop: a cursor to advance, or a group to delete.
type task struct{ account, kind, id string }

// agenda orders tasks by the time at which they are due. Each task is in it at most once.
type agenda struct {
	entries []agendaEntry
	index   map[task]int
}

type agendaEntry struct {
	task task
	due  time.Time
}

func newAgenda() *agenda { return &agenda{index: map[task]int{}} }

// set adds or moves a task. A zero time removes it.
func (a *agenda) set(t task, due time.Time) {
	if i, ok := a.index[t]; ok {
		heap.Remove(a, i)
	}
	if !due.IsZero() {
		heap.Push(a, agendaEntry{task: t, due: due})
	}
}

// takeDue removes and returns up to limit tasks that are due, earliest first.
func (a *agenda) takeDue(now time.Time, limit int) []task {
	var due []task
	for len(due) < limit && len(a.entries) > 0 && !a.entries[0].due.After(now) {
		due = append(due, heap.Pop(a).(agendaEntry).task)
	}
	return due
}

// earliest returns when the first task is due.
func (a *agenda) earliest() (time.Time, bool) {
	if len(a.entries) == 0 {
		return time.Time{}, false
	}
	return a.entries[0].due, true
}

// Len implements heap.Interface.
func (a *agenda) Len() int { return len(a.entries) }

// Less implements heap.Interface.
func (a *agenda) Less(i, j int) bool { return a.entries[i].due.Before(a.entries[j].due) }

// Swap implements heap.Interface.
func (a *agenda) Swap(i, j int) {
	a.entries[i], a.entries[j] = a.entries[j], a.entries[i]
	a.index[a.entries[i].task] = i
	a.index[a.entries[j].task] = j
}

// Push implements heap.Interface.
func (a *agenda) Push(x any) {
	entry := x.(agendaEntry)
	a.index[entry.task] = len(a.entries)
	a.entries = append(a.entries, entry)
}

// Pop implements heap.Interface.
func (a *agenda) Pop() any {
	last := a.entries[len(a.entries)-1]
	a.entries = a.entries[:len(a.entries)-1]
	delete(a.index, last.task)
	return last
}
