package ssm

import (
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
)

// WithPublic sets the values of the parameters below /aws/service, which every account can get by name. It must be
// called before the service is used.
func (s *Service) WithPublic(values map[string]string) *Service {
	s.public = values
	return s
}

func (s *Service) getPublic(name string) (*api.Parameter, error) {
	value, ok := s.public[name]
	if !ok {
		return nil, notFound(name)
	}
	return &api.Parameter{
		Name: &name, Value: &value, Type: new(api.ParameterTypeString), DataType: new("text"), Version: new(int64(1)),
		ARN: new(aws.ARN{Service: signingName, Region: s.host.Region, Resource: "parameter" + name}.String()),
	}, nil
}
