package image

import (
	"cmp"
	"context"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
)

var credentials = regexp.MustCompile(`://[^/@\s]*@`)

// withoutCredentials keeps the password of a mirror out of images and messages.
func withoutCredentials(text string) string { return credentials.ReplaceAllString(text, "://") }

// sources returns the suite and the lines of sources.list that an image is made from.
func (d Debian) sources(ctx context.Context) (suite string, lines []string, err error) {
	release, _ := os.ReadFile("/etc/os-release") // without it the host is not Debian
	list := func(args ...string) string {
		args = append([]string{"indextargets", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT) $(ORIGIN)"}, args...)
		out, _ := output(ctx, "apt-get", "apt", args...) // without apt the host has no source
		return string(out)
	}
	if suite, lines, err = d.chooseSources(string(release), list()); err != nil {
		return d.chooseSources(string(release), list("--no-release-info")) // before the first apt-get update
	}
	return suite, lines, nil
}

// chooseSources picks Debian's own from the host's package sources: the release, its updates and its security updates.
func (d Debian) chooseSources(osRelease, targets string) (suite string, lines []string, err error) {
	host := ""
	if fields := strings.Fields(strings.ReplaceAll(osRelease, `"`, "")); slices.Contains(fields, "ID=debian") {
		for _, field := range fields {
			if name, ok := strings.CutPrefix(field, "VERSION_CODENAME="); ok {
				host = name
			}
		}
	}
	suite = cmp.Or(d.Suite, host, "stable")
	if d.Mirror != "" {
		return suite, []string{"deb " + d.Mirror + " " + suite + " main"}, nil
	}
	for _, pocket := range []string{"", "-updates", "-security"} {
		for line := range strings.Lines(targets) {
			f := strings.Fields(line)
			if host != "" && len(f) == 4 && (f[1] == host+pocket || f[1] == "stable"+pocket) && f[2] == "main" &&
				(f[3] == "Debian" || f[3] == "$(ORIGIN)") {
				lines = append(lines, "deb "+firstMirror(f[0])+" "+suite+pocket+" main")
				break
			}
		}
		if len(lines) == 0 {
			return "", nil, errors.New("this host's apt has no source of Debian: give the URL of a Debian mirror")
		}
		if suite == "sid" || suite == "unstable" {
			break
		}
	}
	return suite, lines, nil
}

// firstMirror resolves a list of mirrors in a file, as Debian's cloud images have it. The guest will not have the file.
func firstMirror(uri string) string {
	if file, ok := strings.CutPrefix(uri, "mirror+file:"); ok {
		text, _ := os.ReadFile(strings.TrimSuffix(file, "/")) // apt reports a missing one
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > 0 && mirrorURL.MatchString(f[0]) {
				return f[0]
			}
		}
	}
	return uri
}

// aptProxies returns the proxies of the host's apt as variables, which do not end up in the image.
func aptProxies(ctx context.Context) []string {
	var env []string
	out, _ := output(ctx, "apt-config", "apt", "shell",
		"http_proxy", "Acquire::http::Proxy", "https_proxy", "Acquire::https::Proxy")
	for _, v := range strings.Fields(strings.ReplaceAll(string(out), "'", "")) {
		if strings.Contains(v, "://") {
			env = append(env, v)
		}
	}
	return env
}

// SuiteOf returns the Debian release, such as "trixie", of the root file system in a directory, or "" if it is not
// Debian.
func SuiteOf(dir string) string {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return ""
	}
	defer func() { _ = root.Close() }()
	release, err := root.ReadFile("etc/os-release")
	if err != nil {
		release, _ = root.ReadFile("usr/lib/os-release") // without it the system is not Debian
	}
	fields := strings.Fields(strings.ReplaceAll(string(release), `"`, ""))
	for _, field := range fields {
		if name, ok := strings.CutPrefix(field, "VERSION_CODENAME="); ok && slices.Contains(fields, "ID=debian") {
			return name
		}
	}
	return ""
}
