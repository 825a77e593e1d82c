package addons

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const maxAnnotation = 16 << 10

// annotations reads those with a prefix. It keeps the first fault, and which were read, so that none is ignored.
type annotations struct {
	prefix string
	all    map[string]string
	read   map[string]bool
	fault  error
}

func newAnnotations(prefix string, all map[string]string) *annotations {
	return &annotations{prefix: prefix, all: all, read: map[string]bool{}}
}

func (a *annotations) fail(name, format string, args ...any) {
	a.fault = cmp.Or(a.fault, fmt.Errorf("the annotation %s%s %s", a.prefix, name, fmt.Sprintf(format, args...)))
}

func (a *annotations) text(name string) string {
	a.read[name] = true
	if len(a.all[a.prefix+name]) > maxAnnotation {
		a.fail(name, "can have at most %d bytes", maxAnnotation)
		return ""
	}
	return strings.TrimSpace(a.all[a.prefix+name])
}

// choice returns one of the allowed values, or "" for an annotation that is absent.
func (a *annotations) choice(name string, allowed ...string) string {
	given := a.text(name)
	if i := slices.IndexFunc(allowed, func(v string) bool { return strings.EqualFold(v, given) }); i >= 0 {
		return allowed[i]
	}
	if given != "" {
		a.fail(name, "must be one of %s, not %.100q", strings.Join(allowed, ", "), given)
	}
	return ""
}

func (a *annotations) number(name string, fallback int32) int32 {
	n, err := strconv.ParseInt(cmp.Or(a.text(name), fmt.Sprint(fallback)), 10, 32)
	if err != nil {
		a.fail(name, "must be an integer")
	}
	return int32(n)
}

func (a *annotations) list(name string) (all []string) {
	for item := range strings.SplitSeq(a.text(name), ",") {
		if item = strings.TrimSpace(item); item != "" {
			all = append(all, item)
		}
	}
	return all
}

func (a *annotations) pairs(name string) map[string]string {
	all := map[string]string{}
	for _, pair := range a.list(name) {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			a.fail(name, "must have the form key=value,key=value")
		}
		all[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	return all
}

// decode reports whether the annotation is there.
func (a *annotations) decode(name string, into any) bool {
	if a.text(name) == "" {
		return false
	}
	decoder := json.NewDecoder(strings.NewReader(a.text(name)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		a.fail(name, "is not valid: %.200v", err)
	}
	return true
}

// finish refuses annotations that nothing has read, unless they begin with one of the harmless names. One that was
// meant to restrict access must not leave a balancer open.
func (a *annotations) finish(harmless ...string) error {
	for _, key := range slices.Sorted(maps.Keys(a.all)) {
		name, ours := strings.CutPrefix(key, a.prefix)
		if ours && !a.read[name] && !slices.ContainsFunc(harmless, func(h string) bool { return strings.HasPrefix(name, h) }) {
			a.fail(name, "is not supported by this cloud")
		}
	}
	return a.fault
}

// merged returns a new map, in which later ones win.
func merged(all ...map[string]string) map[string]string {
	out := map[string]string{}
	for _, m := range all {
		maps.Copy(out, m)
	}
	return out
}
