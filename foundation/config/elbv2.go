package config

import (
	"errors"
	"strconv"
	"time"
)

// ELBv2 is the section of load balancers.
type ELBv2 struct {
	// CPUs are those of a new appliance.
	CPUs int
	// RepairInterval is the least time between two repairs.
	RepairInterval time.Duration
}

func elbv2Settings() []setting {
	return []setting{
		{key: "elbv2.cpus", def: "1", number: true, set: func(c *Config, v string) (err error) {
			if c.ELBv2.CPUs, err = strconv.Atoi(v); err != nil || c.ELBv2.CPUs < 1 || c.ELBv2.CPUs > 64 {
				return errors.New("must be an integer from 1 to 64")
			}
			return nil
		}},
		{key: "elbv2.repair_interval", def: "30s", set: func(c *Config, v string) error {
			return setDurationWithin(&c.ELBv2.RepairInterval, v, 100*time.Millisecond, time.Hour)
		}},
	}
}
