package image

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// defaultSuite is the release that a host builds if it is not Debian.
	defaultSuite = "trixie"
	// debianKeyring is installed by the package debian-archive-keyring. Ubuntu's apt does not trust it by default.
	debianKeyring = "/usr/share/keyrings/debian-archive-keyring.gpg"
	probeTimeout  = time.Minute
)

var credentials = regexp.MustCompile(`://[^/@\s]*@`)

// withoutCredentials keeps the password of a mirror out of images and messages.
func withoutCredentials(text string) string { return credentials.ReplaceAllString(text, "://") }

// source is the component "main" of one suite, such as trixie-security, in an archive.
type source struct {
	url   string
	suite string
}

// line formats the source for sources.list. With keyrings, only their keys are trusted.
func (s source) line(keyrings []string) string {
	options := ""
	if len(keyrings) > 0 {
		options = "[signed-by=" + strings.Join(keyrings, ",") + "] "
	}
	return "deb " + options + s.url + " " + s.suite + " main"
}

// aptHost is what the host's apt knows of Debian. It is empty on other distributions.
type aptHost struct {
	suite    string
	mirror   string
	security string
}

func readAptHost(ctx context.Context) aptHost {
	suite := SuiteOf("/")
	list := func(args ...string) string {
		args = append([]string{"indextargets", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT) $(ORIGIN)"}, args...)
		out, _ := output(ctx, "apt-get", "apt", args...) // without apt the host has no source
		return string(out)
	}
	if host := parseAptHost(suite, list()); host.mirror != "" {
		return host
	}
	return parseAptHost(suite, list("--no-release-info")) // before the first apt-get update
}

// parseAptHost picks Debian's own archives from the package sources of a host that runs the given suite.
func parseAptHost(suite, targets string) aptHost {
	host := aptHost{suite: suite}
	for line := range strings.Lines(targets) {
		f := strings.Fields(line)
		if suite == "" || len(f) != 4 || f[2] != "main" || (f[3] != "Debian" && f[3] != "$(ORIGIN)") {
			continue
		}
		switch f[1] {
		case suite, "stable":
			host.mirror = cmp.Or(host.mirror, firstMirror(f[0]))
		case suite + "-security", "stable-security":
			host.security = cmp.Or(host.security, firstMirror(f[0]))
		}
	}
	return host
}

// publicArchive is where mmdebstrap finds Debian when it is given no source.
type publicArchive struct {
	mirror   string
	security string
}

// readPublicArchive stops mmdebstrap as soon as it has written its default sources, before any download. The result
// is empty if that fails.
func readPublicArchive(ctx context.Context) publicArchive {
	cmd, err := command(ctx, "mmdebstrap", "mmdebstrap", "--quiet", "--variant=custom",
		`--setup-hook=cat "$1/etc/apt/sources.list"; exit 1`, defaultSuite, "/dev/null")
	if err != nil {
		return publicArchive{}
	}
	out, _ := cmd.CombinedOutput() // the hook always fails, and its output goes to standard error
	return parsePublicArchive(string(out))
}

func parsePublicArchive(list string) publicArchive {
	var public publicArchive
	for line := range strings.Lines(list) {
		f := strings.Fields(line) // deb [OPTIONS] URL SUITE main
		if len(f) < 4 || f[0] != "deb" {
			continue
		}
		switch url := f[len(f)-3]; f[len(f)-2] {
		case defaultSuite:
			public.mirror = url
		case defaultSuite + "-security":
			public.security = url
		}
	}
	if public.security == "" && public.mirror != "" { // it may not know that the release is stable
		public.security = public.mirror + "-security"
	}
	return public
}

// findSources returns the sources of an image, after probing the candidates with files in dir.
func (d Debian) findSources(ctx context.Context, dir string) ([]source, error) {
	var public publicArchive
	if d.Mirror == "" {
		public = readPublicArchive(ctx)
	}
	sources := d.chooseSources(readAptHost(ctx), public, func(s source) bool { return sourceAvailable(ctx, s, dir) })
	if sources[0].url == "" {
		return nil, errors.New("no Debian archive found in apt or mmdebstrap: install mmdebstrap, " +
			"or set machines.debian_mirror")
	}
	return sources, nil
}

// chooseSources returns the sources of an image: its release, then the release's updates and security updates.
// available reports whether a source exists, because a private mirror may carry only some suites.
func (d Debian) chooseSources(host aptHost, public publicArchive, available func(source) bool) []source {
	find := func(suite string, urls ...string) (source, bool) {
		for _, url := range urls {
			if s := (source{url, suite}); url != "" && available(s) {
				return s, true
			}
		}
		return source{}, false
	}
	suite := cmp.Or(d.Suite, host.suite, defaultSuite)
	main := source{cmp.Or(d.Mirror, host.mirror, public.mirror), suite}
	if d.Mirror == "" && host.mirror != "" {
		if s, ok := find(suite, host.mirror, public.mirror); ok {
			main = s
		}
	}
	sources := []source{main}
	if suite == "sid" || suite == "unstable" {
		return sources
	}
	if s, ok := find(suite+"-updates", main.url); ok {
		sources = append(sources, s)
	}

	mirror := strings.TrimSuffix(main.url, "/")
	candidates := []string{host.security, mirror + "-security", mirror, public.security}
	if d.Mirror != "" { // the operator's choice comes first, and no public server is contacted on our own initiative
		candidates = []string{mirror + "-security", mirror, host.security}
	}
	if s, ok := find(suite+"-security", candidates...); ok {
		return append(sources, s)
	}
	if d.Suite == defaultSuite && mirror == public.mirror { // it exists, so an outage must fail the build
		return append(sources, source{public.security, suite + "-security"})
	}
	slog.Warn("no source of Debian's security updates was found; the image is built without them",
		"suite", suite+"-security", "mirror", withoutCredentials(main.url))
	return sources
}

// sourceAvailable fetches a source's index into dir with apt, which knows the host's proxies and all URL schemes.
func sourceAvailable(ctx context.Context, s source, dir string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	url := strings.TrimSuffix(s.url, "/") + "/dists/" + s.suite + "/InRelease"
	if path, ok := strings.CutPrefix(url, "file:"); ok {
		return exists(path)
	}
	file := filepath.Join(dir, "InRelease")
	defer func() { _ = os.Remove(file) }()
	_, err := output(ctx, "/usr/lib/apt/apt-helper", "apt", "download-file", url, file)
	return err == nil
}

// trustedKeyrings returns Debian's keyring and those of the host's apt, which may have the key of a private mirror.
func trustedKeyrings() []string {
	var files []string
	for _, pattern := range []string{
		debianKeyring, "/etc/apt/trusted.gpg", "/etc/apt/trusted.gpg.d/*.gpg", "/etc/apt/trusted.gpg.d/*.asc",
	} {
		found, _ := filepath.Glob(pattern) // the patterns are valid
		files = append(files, found...)
	}
	return slices.DeleteFunc(files, func(file string) bool {
		return strings.ContainsAny(file, ", \t\n]#") || !exists(file)
	})
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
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
