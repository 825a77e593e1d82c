package telemetry

import (
	"bytes"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"
)

// runtime writes what Go tells of the process, under the names that dashboards for Go programs know.
func (p *page) runtime() {
	gc := debug.GCStats{PauseQuantiles: make([]time.Duration, 5)}
	debug.ReadGCStats(&gc)
	p.head("go_gc_duration_seconds", "summary", "Garbage collection pause durations.")
	for i, q := range gc.PauseQuantiles {
		p.line("go_gc_duration_seconds", `quantile="`+number(float64(i)/4)+`"`, q.Seconds())
	}
	p.line("go_gc_duration_seconds_sum", "", gc.PauseTotal.Seconds())
	p.line("go_gc_duration_seconds_count", "", float64(gc.NumGC))

	settings := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(settings)
	p.one("go_gc_gogc_percent", gauge, "GOGC.", float64(settings[0].Value.Uint64()))
	p.one("go_gc_gomemlimit_bytes", gauge, "GOMEMLIMIT.", float64(settings[1].Value.Uint64()))
	p.one("go_goroutines", gauge, "Goroutines.", float64(runtime.NumGoroutine()))
	p.head("go_info", gauge, "The version of Go.")
	p.line("go_info", `version="`+runtime.Version()+`"`, 1)
	threads, _ := runtime.ThreadCreateProfile(nil)
	p.one("go_sched_gomaxprocs_threads", gauge, "GOMAXPROCS.", float64(runtime.GOMAXPROCS(0)))
	p.one("go_threads", gauge, "OS threads created.", float64(threads))
	p.memory()
}

func (p *page) memory() {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	for _, one := range []struct {
		name, kind, help string
		v                uint64
	}{
		{"alloc_bytes", gauge, "Heap bytes in use.", m.Alloc},
		{"alloc_bytes_total", counter, "Total bytes allocated on the heap.", m.TotalAlloc},
		{"buck_hash_sys_bytes", gauge, "Profiling hash table bytes.", m.BuckHashSys},
		{"frees_total", counter, "Heap objects freed.", m.Frees},
		{"gc_sys_bytes", gauge, "Garbage collector metadata bytes.", m.GCSys},
		{"heap_alloc_bytes", gauge, "Heap bytes in use.", m.HeapAlloc},
		{"heap_idle_bytes", gauge, "Heap bytes in idle spans.", m.HeapIdle},
		{"heap_inuse_bytes", gauge, "Heap bytes in in-use spans.", m.HeapInuse},
		{"heap_objects", gauge, "Objects on the heap.", m.HeapObjects},
		{"heap_released_bytes", gauge, "Heap bytes released to the OS.", m.HeapReleased},
		{"heap_sys_bytes", gauge, "Heap bytes from the OS.", m.HeapSys},
		{"mallocs_total", counter, "Objects allocated.", m.Mallocs},
		{"mcache_inuse_bytes", gauge, "Bytes in use by mcache structures.", m.MCacheInuse},
		{"mcache_sys_bytes", gauge, "Bytes reserved for mcaches.", m.MCacheSys},
		{"mspan_inuse_bytes", gauge, "Bytes in use by mspan structures.", m.MSpanInuse},
		{"mspan_sys_bytes", gauge, "Bytes reserved for mspans.", m.MSpanSys},
		{"next_gc_bytes", gauge, "Heap size that triggers the next garbage collection.", m.NextGC},
		{"other_sys_bytes", gauge, "Other runtime bytes.", m.OtherSys},
		{"stack_inuse_bytes", gauge, "Stack bytes in use.", m.StackInuse},
		{"stack_sys_bytes", gauge, "Stacks.", m.StackSys},
		{"sys_bytes", gauge, "Total bytes obtained from the OS.", m.Sys},
	} {
		p.one("go_memstats_"+one.name, one.kind, one.help, float64(one.v))
	}
	p.one("go_memstats_last_gc_time_seconds", gauge, "Unix time of the last garbage collection.", float64(m.LastGC)/1e9)
}

// ticks are the units of times in /proc, the same on all of Linux's platforms that Go knows.
const ticks = 100

// process writes what the kernel tells of the process; where there is no /proc, nothing.
func (p *page) process() {
	stat, _ := os.ReadFile("/proc/self/stat")
	// The second field is the program's name, which may have any characters but a parenthesis at its end.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 22 {
		return
	}
	at := func(i int) float64 { return parsed(fields[i-3]) } // as proc(5) counts
	p.one("process_cpu_seconds_total", counter, "Total CPU time.", (at(14)+at(15))/ticks)
	boot, _ := os.ReadFile("/proc/stat")
	p.one("process_start_time_seconds", gauge, "Unix time when the process started.",
		value(boot, "btime ", 0)+at(22)/ticks)
	p.one("process_virtual_memory_bytes", gauge, "Virtual memory size.", at(23))
	p.one("process_resident_memory_bytes", gauge, "Memory.", at(24)*float64(os.Getpagesize()))
	limits, _ := os.ReadFile("/proc/self/limits")
	p.one("process_max_fds", gauge, "Maximum open file descriptors.", value(limits, "Max open files", 0))
	p.one("process_virtual_memory_max_bytes", gauge, "Maximum virtual memory size.",
		value(limits, "Max address space", 0))
	open, _ := os.ReadDir("/proc/self/fd")
	p.one("process_open_fds", gauge, "Open file descriptors.", float64(len(open)))
	octets, _ := os.ReadFile("/proc/self/net/netstat")
	_, octets, _ = bytes.Cut(octets, []byte("\nIpExt:")) // the names; the values follow in a line of the same beginning
	p.one("process_network_receive_bytes_total", counter, "Network bytes received by the process.",
		value(octets, "\nIpExt:", 6))
	p.one("process_network_transmit_bytes_total", counter, "Network bytes sent by the process.",
		value(octets, "\nIpExt:", 7))
}

// value is the n-th word after a text, as a number.
func value(of []byte, text string, n int) float64 {
	_, rest, _ := bytes.Cut(of, []byte(text))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	words := strings.Fields(string(line))
	if n >= len(words) {
		return 0
	}
	return parsed(words[n])
}

func parsed(word string) float64 {
	if word == "unlimited" {
		return math.MaxUint64
	}
	v, _ := strconv.ParseFloat(word, 64)
	return v
}
