package hostimage

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// installed is a package of the host.
type installed struct {
	name, version, depends string
}

var (
	// relation finds the names in a field such as "libc6 (>= 2.34), perl:any | mawk".
	relation = regexp.MustCompile(`(?:^|[,|])\s*([a-z0-9+.-]+)`)
	unneeded = regexp.MustCompile(`^/usr/share/(doc|man|info|locale|lintian|i18n)/`)
)

// closure returns the versions of some packages, of the essential ones and of all that they depend on.
func closure(ctx context.Context, packages []string) (map[string]string, error) {
	out, err := exec.CommandContext(ctx, "dpkg-query", "-W", "-f",
		"${db:Status-Status}\t${binary:Package}\t${Version}\t${Pre-Depends},${Depends}\t${Package},${Provides}\t${Essential}\n",
	).Output()
	if err != nil {
		return nil, fmt.Errorf("dpkg-query: %w", err)
	}
	providers, wanted := map[string]*installed{}, slices.Clone(packages)
	for line := range strings.Lines(string(out)) {
		f := strings.Split(line, "\t")
		if f[0] == "not-installed" || f[0] == "config-files" {
			continue
		}
		for i, name := range relation.FindAllStringSubmatch(f[4], -1) {
			if i == 0 || providers[name[1]] == nil {
				providers[name[1]] = &installed{f[1], f[2], f[3]}
			}
		}
		if f[5] == "yes\n" || f[1] == "tzdata" { // which every minimal Debian has, although it is not essential
			wanted = append(wanted, f[1])
		}
	}
	versions := map[string]string{}
	for i := 0; i < len(wanted); i++ {
		choices := relation.FindAllStringSubmatch(wanted[i], -1)
		at := slices.IndexFunc(choices, func(name []string) bool { return providers[name[1]] != nil })
		if at < 0 && len(choices) > 0 {
			return nil, fmt.Errorf("the package %s is not installed: run scripts/apt-install integration", wanted[i])
		}
		if at < 0 {
			continue
		}
		if p := providers[choices[at][1]]; versions[p.name] == "" {
			versions[p.name], wanted = p.version, append(wanted, strings.Split(p.depends, ",")...)
		}
	}
	return versions, nil
}

// files returns the paths that packages have on this host, in order, with the alternatives that lead to them.
func files(ctx context.Context, packages []string) ([]string, error) {
	out, err := exec.CommandContext(ctx, "dpkg-query", append([]string{"-L"}, packages...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("dpkg-query: %w", err)
	}
	found := map[string]bool{}
	for path := range strings.SplitSeq(string(out), "\n") {
		if _, err := os.Lstat(path); err != nil || !filepath.IsAbs(path) || unneeded.MatchString(path) {
			continue
		}
		dir, err := filepath.EvalSymlinks(filepath.Dir(path)) // /bin is /usr/bin
		if err != nil {
			return nil, err
		}
		found[filepath.Join(dir, filepath.Base(path))] = true
	}
	delete(found, "/")
	for _, pattern := range []string{"/usr/*bin/*", "/etc/*/*"} {
		links, _ := filepath.Glob(pattern)
		for _, link := range links {
			if via, _ := os.Readlink(link); strings.HasPrefix(via, "/etc/alternatives/") {
				if target, _ := filepath.EvalSymlinks(link); found[target] {
					found[link], found[via] = true, true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found)), nil
}
