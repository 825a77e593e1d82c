package config

import (
	"errors"
	"net/netip"
	"strings"
)

func taskSettings() []setting {
	return []setting{
		{key: "machines.task_address", def: "127.0.0.1", set: func(c *Config, v string) error {
			if _, err := netip.ParseAddr(v); err != nil {
				return errors.New("expected an IP address of this host, or 0.0.0.0 for all")
			}
			c.Machines.TaskAddress = v
			return nil
		}},
		{key: "machines.task_host_accounts", set: func(c *Config, v string) error {
			c.Machines.TaskHostAccounts = nil
			for account := range strings.FieldsSeq(strings.ReplaceAll(v, ",", " ")) {
				if account != "*" && (len(account) != 12 || strings.Trim(account, "0123456789") != "") {
					return errors.New("expected account ids of 12 digits separated by commas, or * for all")
				}
				c.Machines.TaskHostAccounts = append(c.Machines.TaskHostAccounts, account)
			}
			return nil
		}},
	}
}
