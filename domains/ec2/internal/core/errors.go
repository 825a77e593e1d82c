package core

import (
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func AssociationNotFound(id string) *aws.Error {
	return aws.Errorf("InvalidAssociationID.NotFound", "The association ID '%s' does not exist", resource.Clip(id))
}

// Unsupported is the answer to a parameter that this release cannot give its effect to.
func Unsupported(param, why string) *aws.Error {
	return aws.Errorf("UnsupportedOperation", "The value of %s is not supported: %s.", param, why)
}

func IncorrectInstanceState(i *ec2api.Instance, wanted string) *aws.Error {
	return aws.Errorf("IncorrectInstanceState", "The instance '%s' is %s; it must be %s.", i.ID, i.State, wanted)
}

func InvalidValue(parameter, value, allowed string) *aws.Error {
	return aws.Errorf("InvalidParameterValue", "Value (%s) for parameter %s is invalid. %s", resource.Clip(value),
		parameter, allowed)
}

func MissingParameter(name string) *aws.Error {
	return aws.Errorf("MissingParameter", "The request must contain the parameter %s", name)
}

func InvalidCombination(message string) *aws.Error {
	return aws.Errorf("InvalidParameterCombination", "%s", message)
}
