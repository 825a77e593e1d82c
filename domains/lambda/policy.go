package lambda

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const maxPolicyBytes = 20 << 10

// document and statement have the members of a resource policy in AWS's order.
type document struct {
	Version   string      `json:"Version"`
	ID        string      `json:"Id"`
	Statement []statement `json:"Statement"`
}

type statement struct {
	Sid    string `json:"Sid"`
	Effect string `json:"Effect"`
	// Principal is "*", or an object with one member.
	Principal any                          `json:"Principal"`
	Action    string                       `json:"Action"`
	Resource  string                       `json:"Resource"`
	Condition map[string]map[string]string `json:"Condition,omitzero"`
}

func newStatement(id, principal, action, arn string) (statement, error) {
	st := statement{Sid: id, Effect: "Allow", Action: action, Resource: arn}
	parsed, err := aws.ParseARN(principal)
	switch {
	case principal == "*":
		st.Principal = principal
	case aws.IsAccount(principal):
		st.Principal = map[string]string{"AWS": aws.IAMARN(principal, "root")}
	case err == nil && (parsed.Service == "iam" || parsed.Service == "sts") && aws.IsAccount(parsed.Account):
		st.Principal = map[string]string{"AWS": principal}
	case err != nil && strings.HasSuffix(principal, ".amazonaws.com"):
		st.Principal = map[string]string{"Service": principal}
	default:
		return st, invalidPrincipal()
	}
	return st, nil
}

// decodedPrincipal returns the principal of a statement that was read from a document.
func (st statement) decodedPrincipal() string {
	principal := st.Principal
	if members, ok := principal.(map[string]any); ok {
		principal = members["AWS"]
		if principal == nil {
			principal = members["Service"]
		}
	}
	text, _ := principal.(string)
	return text
}

func invalidPrincipal() error {
	return invalid("The provided principal was invalid. Please check the principal and try again.")
}

// require adds a condition unless value is empty.
func (st *statement) require(operator, key, value string) {
	if value == "" {
		return
	}
	if st.Condition == nil {
		st.Condition = map[string]map[string]string{}
	}
	if st.Condition[operator] == nil {
		st.Condition[operator] = map[string]string{}
	}
	st.Condition[operator][key] = value
}

func (st statement) text() *string {
	text, _ := json.Marshal(st) // it has only strings
	return new(string(text))
}

func policyText(statements []statement) string {
	text, _ := json.Marshal(document{Version: "2012-10-17", ID: "default", Statement: statements}) // only strings
	return string(text)
}

// bind validates a statement, and returns the unique ID of the user or role that it names, by ARN.
func (s *Service) bind(ctx context.Context, st statement) (map[string]string, error) {
	bound, err := resource.NewPolicy(ctx, s.host.Principals, policyText([]statement{st}))
	if errors.Is(err, resource.ErrMalformedPolicy) {
		return nil, invalid("The statement is not valid: %s", err)
	}
	if err != nil {
		return nil, err
	}
	principal, _ := st.Principal.(map[string]string)
	arn, _ := aws.ParseARN(principal["AWS"])
	if arn.Service == "iam" && arn.Resource != "root" && len(bound.PrincipalIDs) == 0 {
		return nil, invalidPrincipal()
	}
	return bound.PrincipalIDs, nil
}

func (p permissions) statements() ([]statement, error) {
	if p.Document == "" {
		return nil, nil
	}
	var d document
	err := json.Unmarshal([]byte(p.Document), &d)
	return d.Statement, err
}

// with returns the policy with one more statement. ids is the result of bind.
func (p permissions) with(st statement, ids map[string]string) (permissions, error) {
	statements, err := p.statements()
	if err != nil {
		return p, err
	}
	if slices.ContainsFunc(statements, func(other statement) bool { return other.Sid == st.Sid }) {
		return p, conflict("The statement id (%s) provided already exists. Please provide a new statement id, or "+
			"remove the existing statement.", st.Sid)
	}
	merged := map[string]string{}
	maps.Copy(merged, p.PrincipalIDs)
	for arn, id := range ids {
		if old, ok := merged[arn]; ok && old != id {
			return p, conflict("The policy has a statement for a deleted %s. Remove that statement first.", arn)
		}
		merged[arn] = id
	}
	text := policyText(append(statements, st))
	if len(text) > maxPolicyBytes {
		return p, aws.Errorf(api.CodePolicyLengthExceededException,
			"The final policy size (%d) is bigger than the limit (%d).", len(text), maxPolicyBytes)
	}
	return permissions{Policy: resource.Policy{Document: text, PrincipalIDs: merged}, Revision: resource.NewUUID()}, nil
}

// without returns the policy without a statement.
func (p permissions) without(id string) (permissions, error) {
	statements, err := p.statements()
	if err != nil {
		return p, err
	}
	i := slices.IndexFunc(statements, func(st statement) bool { return st.Sid == id })
	if i < 0 {
		return p, notFound("Statement %s is not found in resource policy.", id)
	}
	if len(statements) == 1 {
		return permissions{}, nil
	}
	text := policyText(slices.Delete(statements, i, i+1))
	ids := maps.Clone(p.PrincipalIDs)
	maps.DeleteFunc(ids, func(arn, _ string) bool { return !strings.Contains(text, `"`+arn+`"`) })
	return permissions{Policy: resource.Policy{Document: text, PrincipalIDs: ids}, Revision: resource.NewUUID()}, nil
}

func (s *Service) showPolicy(ctx context.Context, p permissions) (*api.GetPolicyResponse, error) {
	if p.Document == "" {
		return nil, noSuchResource()
	}
	text, err := p.Show(ctx, s.host.Principals)
	return &api.GetPolicyResponse{Policy: &text, RevisionId: &p.Revision}, err
}
