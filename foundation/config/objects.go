package config

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Objects configures the object store.
type Objects struct {
	// Listen is where the node serves its blobs; empty: chosen by the node.
	Listen string
	// URL is that of an S3 bucket, with an optional prefix and no final slash. CA is the path of its CA bundle.
	URL, Region, AccessKeyID, SecretAccessKey, CA string
	// Weed is SeaweedFS's program, an absolute path or a name on PATH. SeaweedFSPort is the first of its four ports.
	Weed          string
	SeaweedFSPort uint16
	// SweepAfter is the age at which a blob that no record names is deleted.
	SweepAfter time.Duration
	// ScrubMiB is how many MiB a second a node reads to scrub blobs and restore copies.
	ScrubMiB int64
	// ScrubInterval is the time between the starts of two scrubs.
	ScrubInterval time.Duration
	// RebuildAfter is how long a node must be down before its copies are re-created elsewhere.
	RebuildAfter time.Duration
	// UploadMemoryMiB bounds the buffers of all uploads of a process.
	UploadMemoryMiB int64
}

func objectsSettings() []setting {
	return []setting{
		{key: "objects.listen", set: setObjectsListen},
		{key: "objects.url", secret: RedactURL, set: setObjectsURL},
		{key: "objects.region", def: "us-east-1", set: setObjectsRegion},
		{key: "objects.access_key_id", set: setObjectsKeyID},
		{key: "objects.secret_access_key", secret: hidden, set: setObjectsSecret},
		{key: "objects.ca", set: setObjectsCA},
		{key: "objects.weed", def: "weed", set: setWeed},
		{key: "objects.seaweedfs_port", def: "6225", number: true, set: setSeaweedFSPort},
		{key: "objects.sweep_after", def: "24h", set: setSweepAfter},
		{key: "objects.scrub_mib_per_second", def: "32", number: true, set: setScrubRate},
		{key: "objects.scrub_interval", def: "168h", set: setScrubInterval},
		{key: "objects.rebuild_after", def: "10m", set: setRebuildAfter},
		{key: "objects.upload_memory_mib", def: "512", number: true, set: setUploadMemory},
	}
}

func setObjectsListen(c *Config, v string) error {
	if c.Objects.Listen = ""; v == "" {
		return nil
	}
	return setListen(&c.Objects.Listen, v)
}

func setObjectsURL(c *Config, v string) error {
	u, err := url.Parse(v)
	if v != "" && (err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil ||
		strings.ContainsAny(v, "?#") || strings.Trim(u.Path, "/") == "") {
		return errors.New("expected http(s)://HOST[:PORT]/BUCKET[/PREFIX], such as https://s3.example.com/cloud")
	}
	c.Objects.URL = strings.TrimRight(v, "/")
	return nil
}

func setObjectsRegion(c *Config, v string) error { return setWord(&c.Objects.Region, v) }
func setObjectsKeyID(c *Config, v string) error  { return setWord(&c.Objects.AccessKeyID, v) }
func setObjectsSecret(c *Config, v string) error { return setWord(&c.Objects.SecretAccessKey, v) }

// setWord drops the line end that a value read from a file brings along.
func setWord(field *string, v string) error {
	*field = strings.TrimSpace(v)
	if strings.ContainsFunc(*field, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("expected printable ASCII characters without spaces")
	}
	return nil
}

func hidden(string) string { return "xxxxx" }

func setObjectsCA(c *Config, v string) error {
	if c.Objects.CA = ""; v == "" {
		return nil
	}
	return setPath(&c.Objects.CA, v)
}

func setWeed(c *Config, v string) error {
	if v == "" || strings.Contains(v, "/") {
		return setPath(&c.Objects.Weed, v)
	}
	c.Objects.Weed = v
	return nil
}

func setSeaweedFSPort(c *Config, v string) error {
	port, err := strconv.ParseUint(v, 10, 16)
	if err != nil || port == 0 || port > 65532 {
		return errors.New("expected the first of four consecutive ports, from 1 to 65532")
	}
	c.Objects.SeaweedFSPort = uint16(port)
	return nil
}

func setSweepAfter(c *Config, v string) error {
	d, err := time.ParseDuration(v)
	if err != nil || d < time.Second {
		return errors.New("expected a duration of at least 1s, such as 24h")
	}
	c.Objects.SweepAfter = d
	return nil
}

func setScrubRate(c *Config, v string) error { return setObjectsMiB(&c.Objects.ScrubMiB, v, 1) }

// setUploadMemory requires room for the largest buffers that one upload needs.
func setUploadMemory(c *Config, v string) error {
	return setObjectsMiB(&c.Objects.UploadMemoryMiB, v, 32)
}

func setObjectsMiB(field *int64, v string, least int64) error {
	const most = 1 << 20
	mib, err := strconv.ParseInt(v, 10, 64)
	if err != nil || mib < least || mib > most {
		return fmt.Errorf("expected a number of MiB from %d to %d", least, most)
	}
	*field = mib
	return nil
}

func setScrubInterval(c *Config, v string) error {
	d, err := time.ParseDuration(v)
	if err != nil || d < time.Minute {
		return errors.New("expected a duration of at least 1m, such as 168h")
	}
	c.Objects.ScrubInterval = d
	return nil
}

func setRebuildAfter(c *Config, v string) error {
	d, err := time.ParseDuration(v)
	if err != nil || d < time.Second {
		return errors.New("expected a duration of at least 1s, such as 10m")
	}
	c.Objects.RebuildAfter = d
	return nil
}

func (o *Objects) faults() []error {
	problem := ""
	switch {
	case o.URL != "" && (o.AccessKeyID == "" || o.SecretAccessKey == "" || o.Region == ""):
		problem = "needs objects.access_key_id, objects.secret_access_key and objects.region"
	case o.URL == "" && o.AccessKeyID+o.SecretAccessKey+o.CA != "":
		problem = "is not set, but its keys or objects.ca are"
	default:
		return nil
	}
	return []error{&Fault{Key: "objects.url", Value: o.URL, From: "configuration", Problem: problem}}
}
