package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Ochre are the settings of the section ochre, for the engines of models.
type Ochre struct {
	// Dir is "" for the data directory.
	Dir, LlamaServer, VLLM, User string
	// MemoryMiB and Threads are 0 for all that the host has.
	MemoryMiB, Threads int64
	// GPUs are indices or UUIDs of devices.
	GPUs []string

	ScrapeInterval, IdleTimeout, MinResidency, StartTimeout time.Duration
}

func ochreSettings() []setting {
	return []setting{
		{key: "ochre.llama_server", def: "llama-server", set: func(c *Config, v string) error {
			return setOchreName(&c.Ochre.LlamaServer, v)
		}},
		{key: "ochre.vllm", def: "vllm", set: func(c *Config, v string) error {
			return setOchreName(&c.Ochre.VLLM, v)
		}},
		{key: "ochre.user", def: "nobody", set: func(c *Config, v string) error {
			return setOchreName(&c.Ochre.User, v)
		}},
		{key: "ochre.dir", set: func(c *Config, v string) error {
			if v == "" {
				return nil
			}
			return setPath(&c.Ochre.Dir, v)
		}},
		{key: "ochre.memory_mib", def: "0", number: true, set: func(c *Config, v string) error {
			return setHostShare(&c.Ochre.MemoryMiB, v, "MiB", 1<<27)
		}},
		{key: "ochre.threads", def: "0", number: true, set: func(c *Config, v string) error {
			return setHostShare(&c.Ochre.Threads, v, "threads", 1024)
		}},
		{key: "ochre.gpus", set: setGPUs},
		{key: "ochre.scrape_interval", def: "30s", set: func(c *Config, v string) error {
			return setOchrePeriod(&c.Ochre.ScrapeInterval, v)
		}},
		{key: "ochre.idle_timeout", def: "15m", set: func(c *Config, v string) error {
			return setOchrePeriod(&c.Ochre.IdleTimeout, v)
		}},
		{key: "ochre.min_residency", def: "5m", set: func(c *Config, v string) error {
			return setOchrePeriod(&c.Ochre.MinResidency, v)
		}},
		{key: "ochre.start_timeout", def: "15m", set: func(c *Config, v string) error {
			return setOchrePeriod(&c.Ochre.StartTimeout, v)
		}},
	}
}

func setOchreName(field *string, v string) error {
	if *field = v; v == "" {
		return errors.New("expected a name")
	}
	return nil
}

func setOchrePeriod(field *time.Duration, v string) error {
	return setDurationWithin(field, v, 100*time.Millisecond, 30*24*time.Hour)
}

var gpuPattern = regexp.MustCompile(`^(\d{1,3}|(GPU|MIG)-[0-9a-f-]{8,36})$`)

func setGPUs(c *Config, v string) error {
	c.Ochre.GPUs = nil
	for gpu := range strings.FieldsSeq(strings.ReplaceAll(v, ",", " ")) {
		if !gpuPattern.MatchString(gpu) || slices.Contains(c.Ochre.GPUs, gpu) {
			return errors.New("expected unique, comma-separated device indices or UUIDs, such as 0,1")
		}
		c.Ochre.GPUs = append(c.Ochre.GPUs, gpu)
	}
	return nil
}
