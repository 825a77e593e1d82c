package quiet

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"
)

const (
	tick         = 10 * time.Millisecond // USER_HZ
	kernelThread = 0x00200000            // PF_KTHREAD
)

// cpuTimes returns the CPU time that the whole machine has used, and the time that it has waited for its host.
func (m Machine) cpuTimes() (busy, stolen time.Duration, _ error) {
	text, err := fs.ReadFile(m.Proc, "stat")
	if err != nil {
		return 0, 0, err
	}
	var label string
	var user, nice, system, idle, iowait, irq, softirq, steal int64
	_, err = fmt.Sscan(string(text), &label, &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	if err != nil {
		return 0, 0, fmt.Errorf("parse /proc/stat: %w", err)
	}
	return time.Duration(user+nice+system+irq+softirq) * tick, time.Duration(steal) * tick, nil
}

type process struct {
	name   string
	parent int
	kernel bool
	// cpu includes the children that the process has waited for.
	cpu time.Duration
}

// parseStat parses /proc/PID/stat. The program's name may contain any character.
func parseStat(text string) (process, bool) {
	start := strings.IndexByte(text, '(')
	end := strings.LastIndexByte(text, ')')
	fields := strings.Fields(text[end+1:])
	if start < 0 || end < start || len(fields) < 15 {
		return process{}, false
	}
	field := func(number int) int { // as proc(5) numbers them
		value, _ := strconv.Atoi(fields[number-3])
		return value
	}
	return process{
		name:   text[start+1 : end],
		parent: field(4),
		kernel: field(9)&kernelThread != 0,
		cpu:    time.Duration(field(14)+field(15)+field(16)+field(17)) * tick,
	}, true
}

// others returns all processes but Self, the kernel's threads, which work for the benchmark, and their descendants.
func (m Machine) others() (map[int]process, error) {
	entries, err := fs.ReadDir(m.Proc, ".")
	if err != nil {
		return nil, err
	}
	all := map[int]process{}
	children := map[int][]int{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		text, _ := fs.ReadFile(m.Proc, entry.Name()+"/stat") // the process may have exited
		// The kernel shows parent 0 for a process that is being reaped, which would make it look like a root.
		reaped := strings.Contains(string(text), ") X 0 ") || strings.Contains(string(text), ") Z 0 ")
		if p, ok := parseStat(string(text)); ok && !reaped && !p.kernel && pid != m.Self {
			all[pid] = p
			children[p.parent] = append(children[p.parent], pid)
		}
	}
	others := map[int]process{}
	for queue := children[0]; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		others[pid] = all[pid]
		queue = append(queue, children[pid]...)
	}
	return others, nil
}
