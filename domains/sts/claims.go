package sts

import (
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// claimRoles limits the roles that a token may assume.
const claimRoles = "https://aws.amazon.com/roles"

// providerClaims returns the claims that AWS turns into condition keys only for a well-known provider.
func providerClaims(provider string) []string {
	is := func(patterns ...string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			matched, _ := path.Match(pattern, provider) // the patterns are valid
			return matched
		})
	}
	switch {
	case is("token.actions.githubusercontent.com", "token.actions.githubusercontent.com/*", "token.actions.*.ghe.com",
		"github.com/enterprises/*"):
		return []string{
			"actor", "actor_id", "enterprise_id", "environment", "job_workflow_ref", "ref", "repository",
			"repository_id", "repository_owner_id", "workflow",
		}
	case is("gitlab.com"):
		return []string{
			"namespace_id", "pipeline_source", "project_id", "ref_protected", "runner_environment",
			"user_access_level", "user_email", "user_id", "user_login",
		}
	case is("agent.buildkite.com", "agent.*.buildkite.dev", "agent.*.buildkite.site"):
		return []string{
			"build_branch", "cluster_id", "cluster_name", "organization_id", "organization_slug", "pipeline_id",
			"pipeline_slug",
		}
	case is("oidc.circleci.com/org/*"):
		return []string{"oidc.circleci.com/project-id"}
	case is("idcs-*.identity.oraclecloud.com"):
		return []string{"rpst_id"}
	}
	return nil
}

// trustClaims returns the token's condition keys that only the trust policy sees. It assumes that checkRole passed.
func (w *webIdentity) trustClaims() aws.Keys {
	prefix := w.provider.Name + ":"
	keys := aws.Keys{
		prefix + "oaud":           w.claims.Audience,
		"sts:RoleAuthorizedByIdp": {strconv.FormatBool(w.limitsRoles())},
	}
	for _, name := range providerClaims(w.provider.Name) {
		keys.Add(prefix+name, scalar(w.claims.All[name]))
	}
	var google map[string]json.RawMessage
	if w.provider.Name == "accounts.google.com" && json.Unmarshal(w.claims.All["google"], &google) == nil {
		keys.Add(prefix+"google/organization_number", scalar(google["organization_number"]))
	}
	return keys
}

// scalar returns a string, number or boolean as text, and "" for any other claim.
func scalar(claim json.RawMessage) string {
	var value any
	if json.Unmarshal(claim, &value) != nil {
		return ""
	}
	switch value := value.(type) {
	case string:
		return value
	case float64, bool:
		return string(claim)
	}
	return ""
}

func (w *webIdentity) limitsRoles() bool {
	claim := w.claims.All[claimRoles]
	return claim != nil && string(claim) != "null"
}

// checkRole refuses a role that the token's list of roles lacks, whatever its trust policy allows.
func (w *webIdentity) checkRole(arn string) error {
	if !w.limitsRoles() {
		return nil
	}
	var roles []string
	if json.Unmarshal(w.claims.All[claimRoles], &roles) != nil {
		roles = strings.Split(w.claims.Text(claimRoles), ";")
	}
	if !slices.ContainsFunc(roles, func(role string) bool { return strings.TrimSpace(role) == arn }) {
		return badToken("The target role ARN is not present in the roles claim of the identity token")
	}
	return nil
}
