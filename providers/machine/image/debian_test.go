package image

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParseAptHost(t *testing.T) {
	list := filepath.Join(t.TempDir(), "mirrors")
	require.NoError(t, os.WriteFile(list, []byte("# ours\nhttp://b.example/security\tpriority:1\n"), 0o600))
	targets := "http://vendor.example/ bookworm main Vendor\nhttp://a.example/ bookworm contrib Debian\n" +
		"http://a.example/ bookworm main Debian\nmirror+file:" + list + "/ bookworm-security main Debian\n"
	want := aptHost{suite: "bookworm", mirror: "http://a.example/", security: "http://b.example/security"}
	assert.Equal(t, want, parseAptHost("bookworm", targets))
	assert.Zero(t, parseAptHost("", "http://a.example/ noble main Ubuntu\n"))
}

func TestParsePublicArchive(t *testing.T) {
	const main = "deb [signed-by=\"/a.gpg\"] http://a/debian trixie main\n"
	const rest = "deb http://a/debian trixie-updates main\ndeb http://b trixie-security main\n"
	assert.Equal(t, publicArchive{"http://a/debian", "http://b"}, parsePublicArchive(main+rest))
	assert.Equal(t, publicArchive{"http://a/debian", "http://a/debian-security"}, parsePublicArchive(main))
	assert.Zero(t, parsePublicArchive(""))
}

func TestChooseSources(t *testing.T) {
	const defaultMirror, defaultSecurity = "http://public/debian", "http://security/debian"
	archive := publicArchive{defaultMirror, defaultSecurity}
	public := []source{
		{defaultMirror, "trixie"}, {defaultMirror, "trixie-updates"}, {defaultSecurity, "trixie-security"},
	}
	private := []source{{"http://a/debian", "trixie"}, {"http://a/debian-security", "trixie-security"}}
	bookworm := []source{{"http://a/debian", "bookworm"}, {"http://b", "bookworm-security"}}
	debian12 := aptHost{suite: "bookworm", mirror: "http://a/debian", security: "http://b"}
	all := slices.Concat(public, private, bookworm)
	for name, c := range map[string]struct {
		debian    Debian
		host      aptHost
		available []source
		want      []source
	}{
		"Ubuntu":                   {Debian{}, aptHost{}, public, public},
		"Ubuntu with a mirror":     {Debian{Mirror: "http://a/debian"}, aptHost{}, all, private},
		"the host's suite":         {Debian{}, debian12, all, bookworm},
		"another suite":            {Debian{Suite: "trixie"}, debian12, all, private},
		"host's mirror lacks it":   {Debian{Suite: "trixie"}, debian12, slices.Concat(public, bookworm), public},
		"mirror without security":  {Debian{Mirror: "http://a/debian"}, aptHost{}, public, private[:1]},
		"security archive is down": {Debian{Suite: "trixie"}, aptHost{}, public[:2], public},
		"unstable":                 {Debian{Suite: "sid"}, aptHost{}, all, []source{{defaultMirror, "sid"}}},
	} {
		got := c.debian.chooseSources(c.host, archive, func(s source) bool { return slices.Contains(c.available, s) })
		assert.Equal(t, c.want, got, name)
	}
}

func TestSources_KeyringsAndPasswordsStayOutOfTheImage(t *testing.T) {
	sources := []source{{"http://me:secret@c.example", "trixie"}}
	assert.Contains(t, Debian{}.arguments(sources, []string{"/a.gpg", "/b.asc"}),
		"deb [signed-by=/a.gpg,/b.asc] http://me:secret@c.example trixie main")
	assert.Equal(t, "deb http://c.example trixie main\n", Debian{}.files(sources)["etc/apt/sources.list"])
}

func TestAFailedBuildSaysWhy(t *testing.T) {
	bin := t.TempDir()
	script := "#!/bin/sh\nexec >&2\necho 'I: downloading...'\necho 'E: Unable to locate package ngnix'\nexit 1\n"
	require.NoError(t, os.WriteFile(filepath.Join(bin, "mmdebstrap"), []byte(script), 0o700))
	t.Setenv("PATH", bin)
	var steps []string
	o := Options{Progress: func(p Progress) { steps = append(steps, p.Step) }}
	for want, d := range map[string]Debian{
		"Unable to locate package ngnix":   {Mirror: "file:/none", Packages: []string{"ngnix"}},
		"expected a name such as nginx":    {Packages: []string{"a,b"}},
		"expected a name such as bookworm": {Suite: "--help"},
		"expected a URL":                   {Mirror: "mirror.example"},
	} {
		_, err := BuildDebian(t.Context(), io.Discard, d, o)
		assert.ErrorContains(t, err, want)
	}
	assert.Equal(t, []string{"downloading"}, steps)
}
