package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/config"
)

// AccountsConfig returns the accounts section for the configuration of external NATS servers: the cloud's account, and
// one for each client "<host>/<role>" that runs apart from a daemon. The embedded server creates the same accounts.
func AccountsConfig(clients []string, rights func(host string, role Role) Rights) (string, error) {
	var exports exportList
	var roleAccounts strings.Builder
	for _, client := range clients {
		host, role, err := parseClient(client)
		if err != nil {
			return "", err
		}
		granted := rights(host, role)
		user := host + "-" + string(role)
		fmt.Fprintf(&roleAccounts, "  %s {\n    %s\n    imports: [\n", user, usersLine(user))
		for _, link := range granted.Ask {
			exports.add("service", link.InCloud(), link.Stream)
			roleAccounts.WriteString(importLine("service", link))
		}
		for _, link := range granted.Hear {
			exports.add("stream", link.InCloud(), false)
			roleAccounts.WriteString(importLine("stream", link))
		}
		roleAccounts.WriteString("    ]\n  }\n")
	}

	var b strings.Builder
	fmt.Fprintf(&b, "accounts {\n  SPINIFEX {\n    jetstream: enabled\n    %s\n    exports: [\n", usersLine("spinifex"))
	for _, e := range exports {
		if e.streamsResponses {
			fmt.Fprintf(&b, "      {%s: %q, response_type: stream}\n", e.kind, e.subject)
		} else {
			fmt.Fprintf(&b, "      {%s: %q}\n", e.kind, e.subject)
		}
	}
	fmt.Fprintf(&b, "    ]\n  }\n%s}\n", roleAccounts.String())
	return b.String(), nil
}

func parseClient(client string) (string, Role, error) {
	host, role, _ := strings.Cut(client, "/")
	if err := config.CheckNodeName(host); err != nil {
		return "", "", fmt.Errorf("%q: invalid host: %w", client, err)
	}
	allowed := []Role{RoleAWSGW, RoleVPCD, RoleDNS, RoleAgent}
	if !slices.Contains(allowed, Role(role)) {
		return "", "", fmt.Errorf("%q: expected <host>/<role> with one of the roles %q", client, allowed)
	}
	return host, Role(role), nil
}

// usersLine declares a user whose password is a variable of the server's configuration or environment.
func usersLine(user string) string {
	variable := strings.ToUpper(strings.ReplaceAll(user, "-", "_")) + "_PASSWORD"
	return fmt.Sprintf("users: [{user: %s, password: $%s}]", user, variable)
}

func importLine(kind string, link Link) string {
	return fmt.Sprintf("      {%s: {account: SPINIFEX, subject: %q}, to: %q}\n", kind, link.InCloud(), link.Own)
}

// accountExport is a subject that the cloud's account exports.
type accountExport struct {
	kind             string // "service" or "stream"
	subject          string
	streamsResponses bool
}

type exportList []accountExport

// add appends an export unless the subject is already exported as that kind.
func (l *exportList) add(kind, subject string, streamsResponses bool) {
	same := func(e accountExport) bool { return e.kind == kind && e.subject == subject }
	if !slices.ContainsFunc(*l, same) {
		*l = append(*l, accountExport{kind, subject, streamsResponses})
	}
}
