// Package memorylimit tells Go's garbage collector the memory limit of the process's cgroup. Without that, the kernel
// kills a process whose live heap is only half of the limit. It also divides that memory into the budgets for work in
// progress.
package memorylimit
