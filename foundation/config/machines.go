package config

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Machines are the settings of the section machines.
type Machines struct {
	// Driver is the node's default: container or qemu. With none the node runs no machines.
	Driver string
	// Containerd is the socket of the containerd that runs system containers; "" runs them with runc alone.
	Containerd string
	// QEMUAccel is auto, kvm or tcg. QEMUKernel has boot/ and lib/modules/ for images without a kernel.
	QEMUAccel, QEMUKernel string
	// DebianMirror is where the packages of appliances come from; "" is the source of the host's apt.
	DebianMirror string
	// ProgramsDir, if set, has sets of programs for machines. Versions of Kubernetes that it lacks come from KubernetesMirror.
	ProgramsDir, KubernetesMirror string
	// CPUs and MemoryMiB are what the node gives to machines, before overcommit; 0 is all that the host has.
	CPUs, MemoryMiB                 int64
	CPUOvercommit, MemoryOvercommit float64
	// Placement is spread or pack.
	Placement              string
	Heartbeat, StopTimeout time.Duration
	// TaskAddress is where tasks in bridge mode publish ports. The tasks of TaskHostAccounts may reach the host.
	TaskAddress      string
	TaskHostAccounts []string
}

// The default overcommit lets a host with 2 processors and 8 GiB run 20 instances of 2 vCPUs and 1 GiB.
func machineSettings() []setting {
	return []setting{
		{key: "machines.driver", def: "container", set: func(c *Config, v string) error {
			return setChoice(&c.Machines.Driver, v, "container", "qemu", "none")
		}},
		{key: "machines.containerd", set: func(c *Config, v string) error {
			if v == "" {
				return nil
			}
			return setPath(&c.Machines.Containerd, strings.TrimPrefix(v, "unix://"))
		}},
		{key: "machines.qemu_accel", def: "auto", set: func(c *Config, v string) error {
			return setChoice(&c.Machines.QEMUAccel, v, "auto", "kvm", "tcg")
		}},
		{key: "machines.qemu_kernel", def: "/", set: func(c *Config, v string) error {
			return setPath(&c.Machines.QEMUKernel, v)
		}},
		{key: "machines.debian_mirror", set: func(c *Config, v string) error {
			if v != "" && !isMirror(v) {
				return errors.New("expected a URL without a password, such as http://mirror.example/debian")
			}
			c.Machines.DebianMirror = v
			return nil
		}},
		{key: "machines.kubernetes_mirror", def: "https://dl.k8s.io/release", set: func(c *Config, v string) error {
			if !isMirror(v) {
				return errors.New(
					"expected a URL without a password, such as https://mirror.example/kubernetes/release")
			}
			c.Machines.KubernetesMirror = v
			return nil
		}},
		{key: "machines.programs_dir", set: func(c *Config, v string) error {
			if c.Machines.ProgramsDir = ""; v == "" {
				return nil
			}
			return setPath(&c.Machines.ProgramsDir, v)
		}},
		{key: "machines.cpus", def: "0", number: true, set: func(c *Config, v string) error {
			return setHostShare(&c.Machines.CPUs, v, "processors", 1<<16)
		}},
		{key: "machines.memory_mib", def: "0", number: true, set: func(c *Config, v string) error {
			return setHostShare(&c.Machines.MemoryMiB, v, "MiB", 1<<27)
		}},
		{key: "machines.cpu_overcommit", def: "32", number: true, set: func(c *Config, v string) error {
			return setOvercommit(&c.Machines.CPUOvercommit, v)
		}},
		{key: "machines.memory_overcommit", def: "3", number: true, set: func(c *Config, v string) error {
			return setOvercommit(&c.Machines.MemoryOvercommit, v)
		}},
		{key: "machines.placement", def: "spread", set: func(c *Config, v string) error {
			return setChoice(&c.Machines.Placement, v, "spread", "pack")
		}},
		{key: "machines.heartbeat", def: "10s", set: func(c *Config, v string) error {
			return setDurationWithin(&c.Machines.Heartbeat, v, time.Second, 5*time.Minute)
		}},
		{key: "machines.stop_timeout", def: "2m", set: func(c *Config, v string) error {
			return setDurationWithin(&c.Machines.StopTimeout, v, time.Second, time.Hour)
		}},
		{key: "autoscaling.period", def: "1m", set: func(c *Config, v string) error {
			return setDurationWithin(&c.AutoScaling.Period, v, 500*time.Millisecond, time.Hour)
		}},
		{key: "gc.interval", def: "1h", set: func(c *Config, v string) error {
			if v == "off" {
				c.GC.Interval = 0
			} else if err := setDurationWithin(&c.GC.Interval, v, time.Second, 30*24*time.Hour); err != nil {
				return fmt.Errorf("%w, or off", err)
			}
			return nil
		}},
	}
}

// isFactor reports whether a setting may be a number with a fraction.
func isFactor(key string) bool { return strings.HasSuffix(key, "_overcommit") }

func setHostShare(field *int64, v, unit string, most int64) error {
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil || n < 0 || n > most {
		return fmt.Errorf("expected a whole number of %s up to %d, or 0 for the host's total", unit, most)
	}
	*field = n
	return nil
}

func setOvercommit(field *float64, v string) error {
	const most = 1000
	factor, err := strconv.ParseFloat(v, 64)
	if err != nil || !(factor >= 1 && factor <= most) {
		return fmt.Errorf("expected a factor from 1 (no overcommit) to %d, such as 1.5", most)
	}
	*field = factor
	return nil
}

func setDurationWithin(field *time.Duration, v string, least, most time.Duration) error {
	d, err := time.ParseDuration(v)
	if err != nil || d < least || d > most {
		return fmt.Errorf("expected a duration from %v to %v", least, most)
	}
	*field = d
	return nil
}

func isMirror(v string) bool {
	u, err := url.Parse(v)
	return err == nil && u.Host != "" && u.User == nil && (u.Scheme == "http" || u.Scheme == "https")
}
