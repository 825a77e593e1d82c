package eks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/addons/sidecar"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/eksauth"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	podSessionLifetime = 6 * time.Hour
	maxPodToken        = 16 << 10
)

func (s *Service) podCredentials() aws.Operation {
	o := aws.NewOperation(eksauth.Service, eksauth.OpAssumeRoleForPodIdentity, false, nil, s.AssumeRoleForPodIdentity)
	o.Audited = true
	return aws.WithPlan(o, func(p *aws.Plan, in *eksauth.AssumeRoleForPodIdentityRequest) error {
		p.On(arnOf(p.Call, kindCluster, "", value(in.ClusterName)), nil)
		return nil
	})
}

// podSubject is whose token a node has presented.
type podSubject struct{ namespace, serviceAccount, name, uid string }

// AssumeRoleForPodIdentity exchanges a pod's token for a session of the role of its service account.
func (s *Service) AssumeRoleForPodIdentity(ctx context.Context, call *aws.Call,
	in *eksauth.AssumeRoleForPodIdentityRequest) (*eksauth.AssumeRoleForPodIdentityResponse, error) {
	v, err := s.view(ctx, call, in.ClusterName)
	if err != nil {
		return nil, err
	}
	pod, err := s.reviewPodToken(ctx, v.cluster, *in.Token)
	if err != nil {
		return nil, err
	}
	association := records.First(v.Snapshot, func(p *podIdentity) bool {
		return p.Cluster == v.cluster.ID && p.Namespace == pod.namespace && p.ServiceAccount == pod.serviceAccount
	})
	if association == nil {
		return nil, aws.Errorf(eksauth.CodeResourceNotFoundException,
			"The token included in the request has no service account role association for it.")
	}
	request := stsapi.ServiceRequest{
		Service: sidecar.PodAudience, Role: association.Role, Source: v.cluster.ARN, Lifetime: podSessionLifetime,
		Name: fmt.Sprintf("eks-%.20s-%.20s-%s", v.cluster.Name, pod.name, resource.NewID("")),
	}
	if !association.NoSessionTags {
		for _, tag := range [][2]string{
			{"eks-cluster-arn", v.cluster.ARN}, {"eks-cluster-name", v.cluster.Name},
			{"kubernetes-namespace", pod.namespace}, {"kubernetes-service-account", pod.serviceAccount},
			{"kubernetes-pod-name", pod.name}, {"kubernetes-pod-uid", pod.uid},
		} {
			request.Tags = append(request.Tags, stsapi.Tag{Key: tag[0], Value: tag[1], Transitive: true})
		}
	}
	session, token, err := s.Sessions.AssumeForService(ctx, request)
	if errors.Is(err, stsapi.ErrNotTrusted) {
		return nil, aws.Errorf(eksauth.CodeAccessDeniedException,
			"The trust policy of %s must allow %s sts:AssumeRole and sts:TagSession.", association.Role, sidecar.PodAudience)
	} else if err != nil {
		return nil, err
	}
	return &eksauth.AssumeRoleForPodIdentityResponse{
		Audience: new(sidecar.PodAudience), Subject: &eksauth.Subject{Namespace: &pod.namespace, ServiceAccount: &pod.serviceAccount},
		AssumedRoleUser:        &eksauth.AssumedRoleUser{Arn: &session.Principal, AssumeRoleId: &session.UserID},
		PodIdentityAssociation: &eksauth.PodIdentityAssociation{AssociationArn: &association.ARN, AssociationId: &association.Name},
		Credentials: &eksauth.Credentials{AccessKeyId: &session.AccessKeyID, SecretAccessKey: &session.Secret,
			SessionToken: &token, Expiration: &session.Expires},
	}, nil
}

// reviewPodToken asks the API server, which also knows whether the pod still exists.
func (s *Service) reviewPodToken(ctx context.Context, c *cluster, token string) (pod podSubject, err error) {
	refused := aws.Errorf(eksauth.CodeInvalidTokenException,
		"The token is not a valid token of a pod in this cluster for the audience %s.", sidecar.PodAudience)
	if len(token) > maxPodToken {
		return pod, refused
	}
	client, err := s.adminClient(c)
	if err != nil {
		return pod, err
	}
	defer client.Close()
	var review struct {
		Status struct {
			Authenticated bool
			Audiences     []string
			User          struct {
				Username string
				Extra    map[string][]string
			}
		}
	}
	err = client.Create(ctx, kube.Path("authentication.k8s.io/v1", "", "tokenreviews"),
		kube.Map{"spec": kube.Map{"token": token, "audiences": []string{sidecar.PodAudience}}}, &review)
	if err != nil {
		return pod, aws.Errorf(eksauth.CodeServiceUnavailableException, "The cluster's API server is unavailable.").WithCause(err)
	}
	status := review.Status
	extra := func(key string) string {
		return strings.Join(status.User.Extra["authentication.kubernetes.io/"+key], "")
	}
	account, isAccount := strings.CutPrefix(status.User.Username, "system:serviceaccount:")
	pod.namespace, pod.serviceAccount, _ = strings.Cut(account, ":")
	pod.name, pod.uid = extra("pod-name"), extra("pod-uid")
	if !status.Authenticated || !isAccount || pod.uid == "" || !slices.Contains(status.Audiences, sidecar.PodAudience) {
		return pod, refused
	}
	return pod, nil
}
