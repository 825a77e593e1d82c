package upgradecheck

import (
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/logs/pattern"
)

// computeDetectors are for functions, tasks, load balancers and Kubernetes.
func computeDetectors() map[string]detector {
	authenticates := func(r *record) bool { return r.has("action.auth") }
	return map[string]detector{
		"lambda-memory": {records: matchers{
			functions:        func(r *record) bool { return r.has("reserved") },
			functionPolicies: func(r *record) bool { return r.has("provisioned") },
		}},
		"call-rules": {records: matchers{eventRules: func(r *record) bool {
			return containsAny(r.texts("pattern"), "AWS API Call", `"aws.cloudtrail"`, `"eventSource"`)
		}}},
		"one-subnet":      {when: isCluster, records: matchers{services: hasOneSubnet}},
		"exec-logging":    {records: having(services, "exec")},
		"user-namespaces": {when: uses(tasks, services)},
		"detached-tasks": {when: isCluster, records: matchers{services: func(r *record) bool {
			return r.fields["max_percent"] != float64(100)
		}}},

		privateEndpointsStep: endpointDetector(),

		"alb-restarts": {records: matchers{balancers: func(r *record) bool { return r.text("type") == "application" }}},
		"oidc-cookies": {records: matchers{listenerRules: authenticates}},

		"appliance-metrics": {records: every(balancers, databases)},
		"pod-endpoints":     {when: uses(kubernetes), records: having(endpoints, "policy")},
		"stack-responses": {when: uses(customResources), records: matchers{endpoints: func(r *record) bool {
			return r.has("policy") && strings.HasSuffix(r.text("service"), ".s3")
		}}},
		"endpoint-names": {when: isCluster, records: matchers{
			endpoints: func(r *record) bool { return r.text("type") == "Interface" },
			users:     func(r *record) bool { return r.has("login") },
		}},

		"eks-supervisor": {records: every(kubernetes)},
		"eks-guest-api":  {records: every(kubernetes), byHand: true},
		"eks-encryption": {records: having(kubernetes, "encryption")},
		"eks-nodes":      {records: every(nodeGroups)},
		"eks-versions": {records: matchers{kubernetes: func(r *record) bool {
			return containsAny(r.texts("kubernetes"), "1.33", "1.34")
		}}},
	}
}

func hasOneSubnet(r *record) bool {
	return slices.ContainsFunc(r.values("deployments"), func(d any) bool { return len(valuesAt(d, "subnets")) == 1 })
}

// storageDetectors are for databases, objects, logs and zones.
func storageDetectors() map[string]detector {
	isPostgres := func(r *record) bool { return strings.Contains(r.text("engine"), "postgres") }
	postgres := matchers{databases: isPostgres}
	mariaDB := matchers{databases: func(r *record) bool { return !isPostgres(r) }}
	return map[string]detector{
		"mariadb-restart":      {records: mariaDB},
		"mariadb-time-zones":   {records: mariaDB, byHand: true},
		"postgres-restart":     {records: postgres},
		"postgres-masters":     {records: postgres},
		"postgres-constraints": {records: postgres, byHand: true},

		"blob-encryption": {when: uses(s3Engines)},
		"shared-endpoint": {when: uses(s3Engines), byHand: true},
		"sealing-key":     {when: uses(buckets, repositories, logGroups, databases, instances)},
		"secret-backups":  {records: every(secrets)},
		"log-filters":     {records: matchers{logGroups: hasLargeFilter}},
		"large-zones": {when: isCluster, records: matchers{zones: func(r *record) bool {
			return len(r.values("record_sets")) > 64
		}}},
	}
}

func hasLargeFilter(r *record) bool {
	return slices.ContainsFunc(r.texts("subscriptions.pattern"), func(text string) bool {
		compiled, err := pattern.Parse(text)
		return err != nil || compiled.RegexpSize() > 500
	})
}

// clientDetectors are for scripts, clients and guests. The cloud can only tell whether their service is in use.
func clientDetectors() map[string]detector {
	usesECS := uses(tasks, services)
	all := map[string]detector{}
	for name, when := range map[string]func(*inspection) bool{
		"doctor-status":       nil,
		"log-texts":           nil,
		"new-events":          uses(eventRules),
		"corrected-responses": nil,
		"instance-commands":   uses(instances),
		"long-lists":          nil,
		"reverse-proxy":       nil,
		"audit-events":        nil,
		"policy-simulator":    uses(policies, roles),
		"foreign-sessions":    uses(roles),
		"lease-sessions":      isCluster,
		"objects-port":        isCluster,
		"debian-mirror":       uses(balancers, databases, kubernetes),
		"bind-mounts":         uses(instances),
		"lambda-offline":      uses(functions),
		"lambda-loops":        uses(functions),
		"shared-urls":         nil,
		"api-spellings":       uses(apis),
		"large-documents":     uses(apis, kubernetes, destinations),
		"minor-versions":      uses(databases),
		"copy-jobs":           uses(buckets, repositories, logGroups),
		"task-ids":            usesECS,
		"task-stats":          usesECS,
		"task-charts":         usesECS,
	} {
		all[name] = detector{when: when, byHand: true}
	}
	return all
}
