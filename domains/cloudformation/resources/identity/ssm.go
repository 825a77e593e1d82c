package identity

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/ssm"
)

func parameter() mapping.Type {
	described := func(member string) mapping.Call {
		return mapping.Call{
			In:     ssm.DescribeParametersRequest{},
			Args:   mapping.Args{"ParameterFilters.Key": "Name", "ParameterFilters.Values": "${id}"},
			Result: "Parameters[0]." + member,
		}
	}
	return mapping.Type{
		Valuable: true,
		// The prefix is needed because a name must not begin with "aws" or "ssm", as a logical ID may.
		Name: mapping.Name{
			Property:  "Name",
			OmitStack: true,
			Format:    func(name string, _ provider.Properties) string { return "CFN-" + name },
		},
		Attributes: mapping.Args{"Arn": func(s *mapping.Step) any {
			return s.Text("arn:aws:ssm:${region}:${account}:parameter/") + strings.TrimPrefix(s.State.PhysicalID, "/")
		}},
		Key:      mapping.Args{"Name": "${id}", "ResourceId": "${id}", "ResourceType": "Parameter"},
		NotFound: []string{ssm.CodeParameterNotFound},
		Refuse:   []string{"Policies"},
		Check: func(p provider.Properties) []string {
			if p["Type"] == ssm.ParameterTypeSecureString {
				return []string{"Property Type must be String or StringList."}
			}
			return nil
		},
		Create: mapping.Call{In: ssm.PutParameterRequest{}},
		Updates: []mapping.Call{{
			In:    ssm.PutParameterRequest{Overwrite: new(true)},
			Props: []string{"*"},
			Edit: func(_ context.Context, s *mapping.Step, in any) error {
				if s.RollingBack {
					in.(*ssm.PutParameterRequest).Tier = nil // the advanced tier cannot be left
				}
				return nil
			},
		}},
		Defaults: mapping.Args{"Description": "", "AllowedPattern": "", "DataType": "text", "Tier": nil},
		Tags: mapping.Tags{
			Add:    mapping.Call{In: ssm.AddTagsToResourceRequest{}},
			Remove: mapping.Call{In: ssm.RemoveTagsFromResourceRequest{}},
			Read:   mapping.Call{In: ssm.ListTagsForResourceRequest{}, Result: "TagList"},

			SystemOnCreate: true,
		},
		Read: mapping.Call{
			In:     ssm.GetParametersRequest{},
			Args:   mapping.Args{"Names": "${id}"},
			Result: "Parameters[0]",
		},
		Drift: map[string]mapping.Call{
			"Description":    described("Description"),
			"AllowedPattern": described("AllowedPattern"),
		},
		Delete: mapping.Call{In: ssm.DeleteParameterRequest{}},
	}
}
