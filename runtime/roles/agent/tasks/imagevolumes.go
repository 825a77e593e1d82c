package tasks

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/container"
)

// isVolumeSource reports whether another container takes a container's volumes.
func (t *task) isVolumeSource(i int) bool {
	for _, c := range t.spec.Containers {
		for _, from := range c.VolumesFrom {
			if from.Container == t.spec.Containers[i].Name {
				return true
			}
		}
	}
	return false
}

// declaredVolumes returns the VOLUMEs of a container's image that can be mounted.
func (s *supervisor) declaredVolumes(i int) ([]string, error) {
	image, err := s.runtime.Images().Get(s.snapshot().Images[i])
	if err != nil {
		return nil, err
	}
	var targets []string
	for _, target := range slices.Sorted(maps.Keys(image.Config.Volumes)) {
		if machinesapi.Mountable(target) && len(targets) < machinesapi.MaxMounts {
			targets = append(targets, path.Clean(target))
		}
	}
	return targets, nil
}

// imageVolumes returns a container's mounts that stand for VOLUMEs: first those that it takes from other containers,
// then its own. Its own are part of its writable layer, unless that is read-only or another container takes them.
// known has the results so far, by container.
func (s *supervisor) imageVolumes(i int, known map[int][]container.Mount) ([]container.Mount, error) {
	if mounts, ok := known[i]; ok {
		return mounts, nil
	}
	known[i] = nil // ends a cycle
	c := &s.spec.Containers[i]
	taken := map[string]bool{}
	for _, m := range c.Mounts {
		taken[path.Clean(m.Path)] = true
	}
	for _, t := range c.Tmpfs {
		taken[path.Clean(t.Path)] = true
	}
	add := func(m container.Mount) {
		if !taken[m.Target] {
			taken[m.Target] = true
			known[i] = append(known[i], m)
		}
	}
	for _, from := range c.VolumesFrom {
		source := s.spec.Index(from.Container)
		if source < 0 {
			return nil, fmt.Errorf("volumesFrom names the unknown container %.255q", from.Container)
		}
		inherited, err := s.imageVolumes(source, known)
		if err != nil {
			return nil, err
		}
		for _, m := range inherited {
			m.ReadOnly = m.ReadOnly || from.ReadOnly
			add(m)
		}
	}
	if c.ReadOnly || s.isVolumeSource(i) {
		declared, err := s.declaredVolumes(i)
		if err != nil {
			return nil, err
		}
		for n, target := range declared {
			add(container.Mount{Source: s.file(fmt.Sprint(s.id(i), ".volume", n)), Target: target})
		}
	}
	return known[i], nil
}

// seedSharedVolumes fills the VOLUMEs that other containers take, so that these may start before their source.
func (s *supervisor) seedSharedVolumes() error {
	seeded := map[int]bool{}
	var seed func(i int) error
	seed = func(i int) error {
		if i < 0 || seeded[i] {
			return nil
		}
		seeded[i] = true
		for _, from := range s.spec.Containers[i].VolumesFrom { // the first source's files win
			if err := seed(s.spec.Index(from.Container)); err != nil {
				return err
			}
		}
		if !s.isVolumeSource(i) {
			return nil
		}
		return s.seedDeclaredVolumes(i)
	}
	for i := range s.spec.Containers {
		if err := seed(i); err != nil {
			return err
		}
	}
	return nil
}

func (s *supervisor) seedDeclaredVolumes(i int) error {
	declared, err := s.declaredVolumes(i)
	if err != nil || len(declared) == 0 {
		return err
	}
	spec := container.Spec{Options: &container.Options{}}
	if err := s.addVolumes(&spec, i); err != nil {
		return err
	}
	volumes := slices.DeleteFunc(spec.Options.Volumes, func(m container.Mount) bool {
		return !slices.Contains(declared, m.Target)
	})
	return s.runtime.SeedVolumes(s.snapshot().Images[i], volumes)
}
