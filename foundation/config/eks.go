package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// EKS is the section of Kubernetes clusters.
type EKS struct {
	// ControlPlanes is how many a new cluster gets; 0 leaves it to the size of the cloud.
	ControlPlanes int
	// Releases add to the built-in ones, or replace the patch of one.
	Releases []KubernetesRelease
}

// KubernetesRelease is a release that the operator has added.
type KubernetesRelease struct {
	// Version has a patch number, such as "1.35.2".
	Version string
	// Digests are SHA-256 digests in hexadecimal by "ARCH/PROGRAM". If there are none, those of the mirror count.
	Digests map[string]string
	// SupportEnd is the end of standard support, if the operator has given it.
	SupportEnd time.Time
}

func eksSettings() []setting {
	return []setting{{key: "eks.control_planes", def: "0", number: true, set: func(c *Config, v string) error {
		count, ok := map[string]int{"0": 0, "1": 1, "3": 3}[v]
		if c.EKS.ControlPlanes = count; !ok {
			return errors.New("must be 1 or 3, or 0 to choose by the number of nodes")
		}
		return nil
	}}, {key: "eks.releases", set: setKubernetesReleases}}
}

// kubernetesPrograms counts the programs of a release that releaseEntry names.
const kubernetesPrograms = 5

var releaseEntry = regexp.MustCompile(`^((1\.(?:3[3-9]|[4-9]\d))\.(?:0|[1-9]\d{0,2}))(?:/support=(\S+)|` +
	`/((?:amd64|arm64)/(?:kube-apiserver|kube-controller-manager|kube-scheduler|kubelet|kube-proxy))` +
	`=([[:xdigit:]]{64}))?$`)

func setKubernetesReleases(c *Config, v string) error {
	var all []KubernetesRelease
	for _, entry := range strings.Fields(strings.ReplaceAll(v, ",", " ")) {
		m := releaseEntry.FindStringSubmatch(entry)
		if m == nil {
			return fmt.Errorf("%.80q: expected VERSION, VERSION/ARCH/PROGRAM=SHA256 or VERSION/support=YYYY-MM-DD, "+
				"with the full version of Kubernetes 1.33 or later, such as 1.35.2", entry)
		}
		version, minor := m[1], m[2]
		i := slices.IndexFunc(all, func(r KubernetesRelease) bool { return strings.HasPrefix(r.Version, minor+".") })
		if i < 0 {
			i = len(all)
			all = append(all, KubernetesRelease{Version: version, Digests: map[string]string{}})
		}
		if all[i].Version != version {
			return fmt.Errorf("expected one patch version of Kubernetes %s, not %s and %s", minor, all[i].Version,
				version)
		}
		if program := m[4]; program != "" {
			all[i].Digests[program] = m[5]
		}
		if date := m[3]; date != "" {
			end, err := time.Parse(time.DateOnly, date)
			if err != nil {
				return fmt.Errorf("%.80q: expected a date such as 2027-03-27", entry)
			}
			all[i].SupportEnd = end
		}
	}
	for _, r := range all {
		if err := r.checkDigests(); err != nil {
			return err
		}
	}
	c.EKS.Releases = all
	return nil
}

// checkDigests refuses an architecture of which only some programs are pinned.
func (r KubernetesRelease) checkDigests() error {
	counts := map[string]int{}
	for program := range r.Digests {
		arch, _, _ := strings.Cut(program, "/")
		counts[arch]++
	}
	for arch, count := range counts {
		if count != kubernetesPrograms {
			return fmt.Errorf(
				"%s/%s: expected the digests of kube-apiserver, kube-controller-manager, kube-scheduler, "+
					"kubelet and kube-proxy", r.Version, arch)
		}
	}
	return nil
}
