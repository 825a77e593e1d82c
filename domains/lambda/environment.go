package lambda

import "context"

func (s *Service) launchEnvironment(context.Context, *config) (map[string]string, error) {
	return map[string]string{}, nil
}
