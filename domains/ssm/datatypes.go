package ssm

import (
	"cmp"
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	ec2types "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	dataTypeText  = "text"
	dataTypeImage = "aws:ec2:image"
	// dataTypeIntegration is a webhook for Automation runbooks, which this cloud does not run.
	dataTypeIntegration = "aws:ssm:integration"

	webhookPath = "/d9d01087-4a3f-49e0-b0b4-d568d7826553/ssm/integrations/webhook/"
)

func (v *version) dataType() string { return cmp.Or(v.DataType, dataTypeText) }

// checkDataType validates a request against its data type, and returns the data type to store: "" for text. A request
// that overwrites a parameter without naming a data type keeps the current one.
func (s *Service) checkDataType(
	ctx context.Context, call *aws.Call, name string, in *api.PutParameterRequest,
) (string, error) {
	var last version
	if resource.Value(in.Overwrite) {
		snapshot, err := s.snapshot(ctx, call.Account)
		if err != nil {
			return "", err
		}
		if p := records.Find[parameter](snapshot, parse(call, name).id()); p != nil {
			last = *p.latest()
		}
	}
	dataType := cmp.Or(resource.Value(in.DataType), last.dataType())
	parameterType := cmp.Or(resource.Value(in.Type), last.Type)
	switch {
	case dataType == dataTypeText:
		return "", nil
	case dataType != dataTypeImage && dataType != dataTypeIntegration:
		return "", invalid("The following data type is not supported: %s. Valid data types: %s, %s, %s.",
			resource.Clip(dataType), dataTypeText, dataTypeImage, dataTypeIntegration)
	case !s.host.FormatEnabled(formats.ExtendedSettings):
		return "", invalid(formats.NotEnabled, "The data type "+dataType)
	case dataType == dataTypeIntegration:
		if parameterType != api.ParameterTypeSecureString || !strings.HasPrefix(name, webhookPath) {
			return "", invalid("A parameter with the data type %s must be a SecureString below %s.",
				dataType, webhookPath)
		}
		return dataType, nil
	case parameterType != api.ParameterTypeString:
		return "", invalid("A parameter with the data type %s must have the type String.", dataType)
	}
	return dataType, s.checkImage(ctx, call.Account, *in.Value)
}

// checkImage requires that an account can see an available image with the given ID.
func (s *Service) checkImage(ctx context.Context, account, id string) error {
	client := s.host.Client(aws.Identity{Service: "ssm.amazonaws.com", Account: account})
	request := &ec2types.DescribeImagesRequest{
		Filters:           []ec2types.Filter{{Name: new("image-id"), Values: []string{id}}},
		IncludeDeprecated: new(true),
	}
	if imageIDPattern.MatchString(id) {
		out, err := aws.Invoke[ec2types.DescribeImagesResult](
			ctx, client, ec2types.Service, ec2types.OpDescribeImages, request)
		if err != nil {
			return err
		}
		if len(out.Images) == 1 && resource.Value(out.Images[0].State) == ec2types.ImageStateAvailable {
			return nil
		}
	}
	return invalid("The value of a parameter with the data type %s must be the ID of an image that is available to "+
		"this account.", dataTypeImage)
}

// ignoredSettings returns the settings of an account's parameters that have no effect.
func ignoredSettings(snapshot *records.Snapshot) []domainapi.IgnoredSetting {
	var settings []domainapi.IgnoredSetting
	for p := range records.Each[parameter](snapshot) {
		if p.latest().DataType == dataTypeIntegration {
			settings = append(settings,
				domainapi.IgnoredSetting{Resource: "parameter " + p.Name, Name: "DataType", Value: dataTypeIntegration})
		}
	}
	return settings
}
