package iam

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// Access is what a principal's own policies and boundary say about an action, for any request.
type Access string

const (
	// AccessDenied is an explicit denial, which also overrides the policies of resources.
	AccessDenied Access = "denied"
	// AccessNone means that the action is neither allowed nor always denied.
	AccessNone Access = "none"
	// AccessConditional depends on the resource or on a condition.
	AccessConditional Access = "conditional"
	// AccessAllowed applies to every resource.
	AccessAllowed Access = "allowed"
)

func (a Access) rank() int {
	return slices.Index([]Access{AccessDenied, AccessNone, AccessConditional, AccessAllowed}, a)
}

type principalPolicies struct {
	identity []source
	boundary *source
}

// A scope is a canonical form of resources and conditions, for comparison. The empty scope covers no request.
const everyRequest = "*"

// effectScopes has the scopes in which policies allow and deny an action.
type effectScopes struct{ allow, deny string }

// statementScopes caches the scopes of statements.
type statementScopes map[*policy.Statement]string

// access returns a principal's access to an action and, if that is conditional, the scopes that it depends on.
func (c statementScopes) access(p principalPolicies, action string) (Access, [2]effectScopes) {
	unlimited := effectScopes{allow: everyRequest}
	identity := c.effects(p.identity, action)
	boundary := unlimited
	if p.boundary != nil {
		boundary = c.effects([]source{*p.boundary}, action)
	}
	switch {
	case identity.deny == everyRequest || boundary.deny == everyRequest:
		return AccessDenied, [2]effectScopes{}
	case identity.allow == "" || boundary.allow == "":
		return AccessNone, [2]effectScopes{}
	case identity == unlimited && boundary == unlimited:
		return AccessAllowed, [2]effectScopes{}
	}
	return AccessConditional, [2]effectScopes{identity, boundary}
}

func (c statementScopes) effects(sources []source, action string) effectScopes {
	action = strings.ToLower(action)
	var allows, denials []string
	for _, s := range sources {
		for _, statement := range s.Policy.Statements {
			if !statement.CoversAction(action) {
				continue
			}
			if c[statement] == "" {
				c[statement] = statementScope(s.document[statement.Begin:statement.End])
			}
			if statement.Deny {
				denials = append(denials, c[statement])
			} else {
				allows = append(allows, c[statement])
			}
		}
	}
	return effectScopes{allow: scopeUnion(allows), deny: scopeUnion(denials)}
}

func scopeUnion(scopes []string) string {
	if slices.Contains(scopes, everyRequest) {
		return everyRequest
	}
	return strings.Join(sortedSet(scopes), "\n")
}

func statementScope(text string) string {
	var statement struct {
		Resource, NotResource any
		Condition             map[string]map[string]any
	}
	if err := json.Unmarshal([]byte(text), &statement); err != nil {
		return text // such as a number that is out of range; the text still equals itself
	}
	resources := elementValues(statement.Resource)
	if len(statement.Condition) == 0 && slices.Contains(resources, "*") {
		return everyRequest
	}
	for _, keys := range statement.Condition {
		for key, values := range keys {
			keys[key] = elementValues(values)
		}
	}
	return fmt.Sprintf("%q %q %q", resources, elementValues(statement.NotResource), statement.Condition)
}

// elementValues returns the sorted values of a policy element, which has one value or a list.
func elementValues(element any) []string {
	list, isList := element.([]any)
	if !isList {
		list = []any{element}
	}
	return sortedSet(each(list, func(v any) string { return fmt.Sprint(v) }))
}

// sortedSet sorts a list in place and removes duplicates.
func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}
