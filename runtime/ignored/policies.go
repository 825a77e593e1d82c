package ignored

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// These files list the condition keys that some call has. Tests keep them true.
var (
	//go:embed keys_global.txt
	globalKeys string
	//go:embed keys_services.txt
	serviceKeys string
)

// conditionKeys knows which condition keys the cloud sets. All names are in lower case.
type conditionKeys struct {
	namespaces map[string]bool
	names      map[string]bool
	prefixes   []string
}

func newConditionKeys() *conditionKeys {
	keys := &conditionKeys{namespaces: map[string]bool{"aws": true}, names: map[string]bool{}}
	for _, action := range all.Actions() {
		namespace, _, _ := strings.Cut(action, ":")
		keys.namespaces[namespace] = true
	}
	for line := range strings.Lines(strings.ToLower(globalKeys + serviceKeys)) {
		switch name := strings.TrimSpace(line); {
		case strings.HasPrefix(name, "#"):
		case strings.HasSuffix(name, "/"), strings.HasSuffix(name, ":"), strings.HasSuffix(name, "."):
			keys.prefixes = append(keys.prefixes, name)
		default:
			keys.names[name] = true
		}
	}
	return keys
}

// neverSet reports whether no call has a key. The keys of identity providers and of absent services do not count.
func (k *conditionKeys) neverSet(key string) bool {
	key = strings.ToLower(key)
	namespace, _, _ := strings.Cut(key, ":")
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return k.namespaces[namespace] && !k.names[key] && !slices.ContainsFunc(k.prefixes, hasPrefix)
}

// inPolicy returns a setting for each key that a stored policy tests and that no call has.
func (k *conditionKeys) inPolicy(stored domainapi.IgnoredSetting) ([]domainapi.IgnoredSetting, error) {
	var parsed *policy.Policy
	var err error
	for _, kind := range []policy.Kind{policy.Identity, policy.Resource, policy.Trust} {
		if parsed, err = policy.Parse(stored.Policy, kind); err == nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("parse the policy of %s in account %s: %w", stored.Resource, stored.Account, err)
	}
	stored.Policy = ""
	stored.Name += ".Condition"
	var settings []domainapi.IgnoredSetting
	for _, key := range parsed.ContextKeys() {
		if k.neverSet(key) {
			stored.Value = key
			settings = append(settings, stored)
		}
	}
	return settings, nil
}
