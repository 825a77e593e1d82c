package identity

import (
	"context"
	"maps"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
)

const maxPolicyVersions = 5

// holder has the inputs of the policy operations of roles, users or groups.
type holder struct {
	// member names one holder in an input, and property lists several in a template.
	member, property             string
	put, get, remove             any
	attach, detach, listAttached any
}

func roles() holder {
	return holder{
		member:       "RoleName",
		property:     "Roles",
		put:          iam.PutRolePolicyRequest{},
		get:          iam.GetRolePolicyRequest{},
		remove:       iam.DeleteRolePolicyRequest{},
		attach:       iam.AttachRolePolicyRequest{},
		detach:       iam.DetachRolePolicyRequest{},
		listAttached: iam.ListAttachedRolePoliciesRequest{},
	}
}

func users() holder {
	return holder{
		member:       "UserName",
		property:     "Users",
		put:          iam.PutUserPolicyRequest{},
		get:          iam.GetUserPolicyRequest{},
		remove:       iam.DeleteUserPolicyRequest{},
		attach:       iam.AttachUserPolicyRequest{},
		detach:       iam.DetachUserPolicyRequest{},
		listAttached: iam.ListAttachedUserPoliciesRequest{},
	}
}

func groups() holder {
	return holder{
		member:       "GroupName",
		property:     "Groups",
		put:          iam.PutGroupPolicyRequest{},
		get:          iam.GetGroupPolicyRequest{},
		remove:       iam.DeleteGroupPolicyRequest{},
		attach:       iam.AttachGroupPolicyRequest{},
		detach:       iam.DetachGroupPolicyRequest{},
		listAttached: iam.ListAttachedGroupPoliciesRequest{},
	}
}

func (h holder) noun() string { return strings.ToLower(strings.TrimSuffix(h.member, "Name")) }

// policyPart describes an inline policy. The arguments are templates.
func (h holder) policyPart(holderName, policyName, document string) mapping.Part {
	return mapping.Part{Name: partName("policy "+policyName+" of ", h.noun()+" "+holderName), Content: document}
}

// attachment is membership for managed policies. The templates holderName and arn say which is the item.
func (h holder) attachment(property, member, holderName, arn string) mapping.Call {
	c := membership(property, member, h.attach, h.detach)
	c.Part.Name = partName("attachment of "+arn+" to ", h.noun()+" "+holderName)
	return c
}

// withPolicies adds what roles, users and groups have in common.
func (h holder) withPolicies(t mapping.Type) mapping.Type {
	t.Key = mapping.Args{h.member: "${id}"}
	t.NotFound = []string{noSuchEntity}
	inline := mapping.Call{In: h.put, Each: "Policies", By: "PolicyName", Remove: undo(h.remove, nil), Detach: true}
	inline.Part = h.policyPart("${id}", "${item.PolicyName}", "${item.PolicyDocument}")
	t.Updates = append(t.Updates, inline, h.attachment("ManagedPolicyArns", "PolicyArn", "${id}", "${item}"))
	drift := map[string]mapping.Call{
		"Policies":          {Func: h.readPolicies},
		"ManagedPolicyArns": {In: h.listAttached, Result: "AttachedPolicies[].PolicyArn"},
	}
	maps.Copy(drift, t.Drift)
	t.Drift = drift
	return t
}

// readPolicies reads only the declared policies, because other resources may add more.
func (h holder) readPolicies(ctx context.Context, s *mapping.Step) (any, error) {
	var policies []any
	for _, s.Item = range mapping.List(s.Properties["Policies"]) {
		policy, err := s.Run(ctx, mapping.Call{In: h.get, Each: "Policies", Tolerate: []string{noSuchEntity}})
		if err != nil {
			return nil, err
		}
		if policy != nil {
			policies = append(policies, policy)
		}
	}
	return policies, nil
}

func (h holder) inlinePolicy() mapping.Type {
	return mapping.Type{
		Key:      mapping.Args{"PolicyName": "${PolicyName}", h.member: "${" + h.member + "}"},
		NotFound: []string{noSuchEntity},
		Unique:   true,
		Part:     h.policyPart("${"+h.member+"}", "${PolicyName}", "${PolicyDocument}"),
		Create:   mapping.Call{In: h.put},
		Updates:  []mapping.Call{{In: h.put, Props: []string{"PolicyDocument"}}},
		Read:     mapping.Call{In: h.get},
		Delete:   mapping.Call{In: h.remove},
	}
}

func sharedInlinePolicy() mapping.Type {
	t := mapping.Type{
		Name:     mapping.Name{Property: "Id"},
		Key:      mapping.Args{"PolicyName": "${PolicyName}"},
		NotFound: []string{noSuchEntity},
		Replace:  []string{"PolicyName"},
		Find:     mapping.Call{Func: mapping.FindNothing},
		Read:     mapping.Call{Func: readSharedPolicy},
		Check: func(p provider.Properties) []string {
			if len(mapping.List(p["Groups"]))+len(mapping.List(p["Roles"]))+len(mapping.List(p["Users"])) == 0 {
				return []string{"At least one of [Groups,Roles,Users] must be non-empty."}
			}
			return nil
		},
	}
	for _, h := range []holder{roles(), users(), groups()} {
		put := membership(h.property, h.member, h.put, h.remove)
		put.Props = []string{"PolicyDocument"}
		put.Part = h.policyPart("${item}", "${PolicyName}", "${PolicyDocument}")
		t.Updates = append(t.Updates, put)
	}
	return t
}

func readSharedPolicy(ctx context.Context, s *mapping.Step) (any, error) {
	actual := mapping.Args{}
	for _, h := range []holder{roles(), users(), groups()} {
		get := mapping.Call{In: h.get, Args: mapping.Args{h.member: "${item}"}, Result: "PolicyDocument"}
		if err := s.ReadCopies(ctx, actual, h.property, "PolicyDocument", get); err != nil {
			return nil, err
		}
	}
	return actual, nil
}

func managedPolicy() mapping.Type {
	t := mapping.Type{
		Name:       mapping.Name{Property: "ManagedPolicyName", Max: 128},
		ID:         "arn:aws:iam::${account}:policy${Path}${name}",
		Attributes: mapping.Args{"PolicyArn": "${id}"},
		Key:        mapping.Args{"PolicyArn": "${id}"},
		NotFound:   []string{noSuchEntity},
		Rename:     map[string]string{"ManagedPolicyName": "PolicyName"},
		Normalize: func(p provider.Properties) {
			if p["Path"] == nil {
				p["Path"] = "/"
			}
		},
		Create: mapping.Call{In: iam.CreatePolicyRequest{}, Result: "Policy"},
		Updates: []mapping.Call{{
			In:    iam.CreatePolicyVersionRequest{SetAsDefault: new(true)},
			Props: []string{"PolicyDocument"},
			Edit: func(ctx context.Context, s *mapping.Step, _ any) error {
				return pruneVersions(ctx, s, maxPolicyVersions-1)
			},
		}},
		Read: mapping.Call{In: iam.GetPolicyRequest{}, Result: "Policy"},
		Drift: map[string]mapping.Call{"PolicyDocument": {
			In:     iam.GetPolicyVersionRequest{},
			Args:   mapping.Args{"VersionId": "${out.DefaultVersionId}"},
			Result: "PolicyVersion.Document",
		}},
		Delete: mapping.Call{
			In:   iam.DeletePolicyRequest{},
			Edit: func(ctx context.Context, s *mapping.Step, _ any) error { return pruneVersions(ctx, s, 1) },
		},
	}
	for _, h := range []holder{roles(), users(), groups()} {
		t.Updates = append(t.Updates, h.attachment(h.property, h.member, "${item}", "${id}"))
		names := "Policy" + h.property + "[]." + h.member
		list := iam.ListEntitiesForPolicyRequest{PolicyUsageFilter: new("PermissionsPolicy")}
		t.Drift[h.property] = mapping.Call{In: list, Result: names}
	}
	return t
}

// pruneVersions deletes the oldest versions until keep remain, including the default one.
func pruneVersions(ctx context.Context, s *mapping.Step, keep int) error {
	newestFirst, err := s.Run(ctx, mapping.Call{
		In:     iam.ListPolicyVersionsRequest{},
		Result: "Versions[?!IsDefaultVersion].VersionId",
	})
	if err != nil {
		return err
	}
	versions := mapping.List(newestFirst)
	for _, id := range versions[min(len(versions), keep-1):] {
		in := iam.DeletePolicyVersionRequest{PolicyArn: &s.State.PhysicalID, VersionId: new(mapping.Text(id))}
		if _, err := s.Send(ctx, in, noSuchEntity); err != nil {
			return err
		}
	}
	return nil
}
