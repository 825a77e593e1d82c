package tasks

import (
	"archive/tar"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestVolumesFrom_ImageVolumes(t *testing.T) {
	r := newRig(t)
	link := owned("agent/link", 7, 0o777, "")
	link.Typeflag, link.Linkname = tar.TypeSymlink, "program"
	source := r.script("source", idle)
	source.Image = r.derive(v1.Config{Volumes: map[string]struct{}{"/agent/": {}, "/named": {}}},
		owned("agent/", 7, 0o750, ""), owned("agent/program", 7, 0o644, "shipped\n"), link,
		owned("named/file", 0, 0o644, "too\n"))
	source.Mounts = []api.ContainerMount{{Volume: "named", Path: "/named"}}
	app, reader := r.script("app", "cat /agent/link /named/file; "+idle), r.script("reader", idle)
	app.VolumesFrom, app.Mounts = []api.VolumeSource{{Container: "source"}}, source.Mounts
	reader.VolumesFrom = []api.VolumeSource{{Container: "app", ReadOnly: true}}
	source.DependsOn = []api.Dependency{{Container: "app", Condition: api.OnStart}}
	r.run("a", api.Task{Volumes: []api.TaskVolume{{Name: "named"}}}, app, reader, source)
	r.said("a", "too")

	assert.Equal(t, []string{"shipped", "too"}, r.logs.all(), "the files are there before their source starts")
	assert.Equal(t, "7 750\n7 777", r.shell("a", "app", "stat -c '%u %a' /agent /agent/link"))
	r.shell("a", "source", "echo written >/agent/new")
	assert.Regexp(t, "^written\n.*Read-only", r.shell("a", "reader", "cat /agent/new; touch /agent/new 2>&1"))
}
