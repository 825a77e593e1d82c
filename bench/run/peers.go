package main

import (
	"context"
	"fmt"
	"regexp"
)

const (
	debianPackage = `scripts/apt-install integration bench >&2; dpkg-query -W -f '${Version}' `
	pythonPackage = `scripts/tool-install emulators >&2
		.tools/pkg/emulators/bin/python -c 'import importlib.metadata as m, sys; print(m.version(sys.argv[1]))' `
	moduleVersion = ` list -m -f '{{.Version}}' `
)

// peerScripts install the programs that benchmarks compare with, and print their versions.
var peerScripts = map[string]string{
	"etcd":        "go -C bench/etcd" + moduleVersion + "go.etcd.io/etcd/server/v3",
	"nats-server": "go" + moduleVersion + "github.com/nats-io/nats-server/v2",
	"nats.go":     "go" + moduleVersion + "github.com/nats-io/nats.go",
	"moto":        pythonPackage + "moto",
	"ministack":   pythonPackage + "ministack",
	"nsd":         debianPackage + "nsd",
	"knot":        debianPackage + "knot",
	"haproxy":     debianPackage + "haproxy",
	"podman":      debianPackage + "podman",
	"ceph":        debianPackage + "ceph-osd",
	"qemu":        debianPackage + "qemu-system-common",
	"runc":        "runc --version",
	"grep":        "grep --version",
	"SeaweedFS":   "scripts/tool-install weed >&2; .tools/bin/weed version",
	"versitygw":   "scripts/tool-install versitygw >&2; go version -m .tools/bin/versitygw | grep -w mod",
	"dynalite":    `grep '"version"' "$(dirname "$(realpath .tools/bin/dynalite)")/package.json"`,
	"llama.cpp": `scripts/engine-install .tools/bench >&2
		PATH=$PATH:.tools/bench llama-server --version 2>&1 | grep '^version'`,
}

// versionPattern matches a dotted version, or llama.cpp's build number with its commit.
var versionPattern = regexp.MustCompile(`\d+(\.\d+)+|\d+ \(\w+\)`)

func (h *host) installPeer(ctx context.Context, peer string) error {
	output, err := h.shell(ctx, peerScripts[peer]).Output()
	if err != nil {
		return err
	}
	number := versionPattern.Find(output)
	if number == nil {
		return fmt.Errorf("no version number in %q", output)
	}
	h.peerVersions[peer] = string(number)
	fmt.Printf("%s %s\n", peer, number)
	return nil
}
