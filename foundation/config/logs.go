package config

import (
	"errors"
	"strconv"
)

// Logs are the settings of CloudWatch Logs.
type Logs struct {
	// MaxMiB bounds the compressed events of all accounts, each counted once.
	MaxMiB int64
}

func setLogsMax(c *Config, v string) (err error) {
	if c.Logs.MaxMiB, err = strconv.ParseInt(v, 10, 32); err != nil || c.Logs.MaxMiB < 1 {
		return errors.New("expected a number of MiB from 1 to 2147483647")
	}
	return nil
}
