package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/access"
	"github.com/mulgadc/spinifex/domains/eks/kube"
)

type object = map[string]any

type tokenReview struct{ Spec struct{ Token string } }

type accessReview struct {
	Spec struct {
		ResourceAttributes access.Request
		Extra              map[string][]string
	}
}

// authenticate fails, so that the API server asks again, if the token could not be checked.
func (s *supervisor) authenticate(ctx context.Context, review tokenReview) (object, error) {
	answer := object{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview"}
	token := review.Spec.Token
	if !strings.HasPrefix(token, access.TokenPrefix) || len(token) > access.MaxToken {
		return answer, nil
	}
	var login Login
	if err := post(ctx, s.daemons, "/login", token, &login); err != nil {
		return nil, err
	}
	if login.Denied != "" {
		s.logins.Warn("access denied", "error", login.Denied)
		return answer, nil
	}
	switch user, err := s.userOf(ctx, login); {
	case errors.Is(err, access.ErrDenied):
		s.logins.Warn("access denied", "arn", login.Principal.ARN, "error", err)
	case err != nil:
		return nil, err
	default:
		s.logins.Info("access granted", "arn", login.Principal.ARN, "username", user.Username, "groups", user.Groups)
		answer["status"] = object{"authenticated": true, "user": user}
	}
	return answer, nil
}

func (s *supervisor) userOf(ctx context.Context, login Login) (user access.User, err error) {
	if login.Entry != nil {
		return login.Entry.User(login.Principal)
	}
	if !login.ConfigMap {
		return user, fmt.Errorf("%w: no access entry", access.ErrDenied)
	}
	var awsAuth struct{ Data map[string]string }
	err = s.kube.Get(ctx, "/api/v1/namespaces/kube-system/configmaps/aws-auth", &awsAuth)
	if err != nil && kube.Code(err) != http.StatusNotFound {
		return user, err
	}
	mapping, err := access.FromConfigMap(awsAuth.Data, login.Principal)
	if err != nil {
		return user, err
	}
	return mapping.User(login.Principal)
}

// authorize is asked about what RBAC has not allowed.
func authorize(_ context.Context, review accessReview) (object, error) {
	status := object{"allowed": false}
	if policy := access.Allowing(review.Spec.Extra, review.Spec.ResourceAttributes); policy != "" {
		status = object{"allowed": true, "reason": "EKS Access Policy: allowed by " + policy}
	}
	return object{"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "status": status}, nil
}
