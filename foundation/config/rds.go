package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// RDS is the section of databases.
type RDS struct {
	Images []EngineImage
	// DefaultVersions maps "postgres" or "mariadb" to the version of a database that is created without one.
	DefaultVersions map[string]string
}

// EngineImage is a version of a database engine that runs from an OCI image.
type EngineImage struct{ Engine, Version, Reference string }

var engineImage = regexp.MustCompile(`^(postgres:(?:1[5-9]|[2-9]\d)\.\d+|mariadb:\d\d\.\d+\.\d+)=([\w.:/@-]+)$`)

var engineVersion = regexp.MustCompile(`^(postgres|mariadb):(\d+(?:\.\d+){0,2})$`)

func rdsSettings() []setting {
	return []setting{{key: "rds.images", set: setEngineImages}, {key: "rds.default_versions", set: setDefaultVersions}}
}

func setDefaultVersions(c *Config, v string) error {
	c.RDS.DefaultVersions = nil
	for _, entry := range strings.Fields(strings.ReplaceAll(v, ",", " ")) {
		m := engineVersion.FindStringSubmatch(entry)
		if m == nil || c.RDS.DefaultVersions[m[1]] != "" {
			return errors.New("expected ENGINE:VERSION at most once for each engine, such as postgres:17, mariadb:11.8")
		}
		if c.RDS.DefaultVersions == nil {
			c.RDS.DefaultVersions = map[string]string{}
		}
		c.RDS.DefaultVersions[m[1]] = m[2]
	}
	return nil
}

func setEngineImages(c *Config, v string) error {
	c.RDS.Images = nil
	for _, entry := range strings.Fields(strings.ReplaceAll(v, ",", " ")) {
		m := engineImage.FindStringSubmatch(entry)
		if m == nil {
			return errors.New("expected comma-separated ENGINE:VERSION=IMAGE, such as postgres:16.3=postgres:16.3, " +
				"with the full version of postgres (15 or later) or mariadb")
		}
		engine, version, _ := strings.Cut(m[1], ":")
		if slices.ContainsFunc(c.RDS.Images, func(i EngineImage) bool { return i.Engine == engine && i.Version == version }) {
			return errors.New("versions must be unique")
		}
		c.RDS.Images = append(c.RDS.Images, EngineImage{engine, version, m[2]})
	}
	return nil
}
