package core

import (
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// AssociationNotFound returns the error for an unknown association ID.
func AssociationNotFound(id string) *aws.Error {
	return aws.Errorf("InvalidAssociationID.NotFound", "The association ID '%s' does not exist", resource.Clip(id))
}

// Unsupported returns the error for a valid parameter value that this cloud does not implement.
func Unsupported(param, reason string) *aws.Error {
	return aws.Errorf("UnsupportedOperation", "The value of %s is not supported: %s.", param, reason)
}

// IncorrectInstanceState returns the error for an instance that is not in the wanted state.
func IncorrectInstanceState(i *ec2api.Instance, wanted string) *aws.Error {
	return aws.Errorf("IncorrectInstanceState", "The instance '%s' is %s; it must be %s.", i.ID, i.State, wanted)
}

// InvalidValue returns an InvalidParameterValue error. allowed is a sentence that says which values are valid.
func InvalidValue(parameter, value, allowed string) *aws.Error {
	return aws.Errorf("InvalidParameterValue", "Value (%s) for parameter %s is invalid. %s", resource.Clip(value),
		parameter, allowed)
}

// MissingParameter returns the error for a required parameter that is absent.
func MissingParameter(name string) *aws.Error {
	return aws.Errorf("MissingParameter", "The request must contain the parameter %s", name)
}

// InvalidCombination returns an InvalidParameterCombination error.
func InvalidCombination(message string) *aws.Error {
	return aws.Errorf("InvalidParameterCombination", "%s", message)
}
