package s3

import (
	"context"
	"fmt"
	"io"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// CheckDelivery implements s3api.Buckets.
func (s *Service) CheckDelivery(ctx context.Context, d s3api.Delivery) error {
	_, err := s.destination(ctx, d)
	return clientError(err, d.Bucket, d.Key)
}

// Deliver implements s3api.Buckets.
func (s *Service) Deliver(ctx context.Context, d s3api.Delivery, body io.Reader, size int64) error {
	b, err := s.destination(ctx, d)
	if err != nil {
		return clientError(err, d.Bucket, d.Key)
	}
	part, err := s.receive(ctx, body, size, expected{algorithm: defaultChecksum})
	if err == nil {
		_, err = s.commit(ctx, b, d.Key, part, index.Attributes{Owner: b.Account, Headers: d.Headers}, nil)
	}
	return clientError(err, d.Bucket, d.Key)
}

// destination returns the bucket of a delivery that is allowed.
func (s *Service) destination(ctx context.Context, d s3api.Delivery) (*bucket, error) {
	if err := checkKey(d.Key); err != nil {
		return nil, err
	}
	b, err := s.bucket(ctx, d.Bucket)
	if err != nil {
		return nil, err
	}
	var set policy.Set
	if b.Policy != "" {
		p, err := policy.Parse(b.Policy, policy.Resource)
		if err != nil {
			return nil, fmt.Errorf("policy of bucket %s: %w", b.Name, err)
		}
		set.Resource = &policy.Source{ID: b.Name, Policy: p}
	}
	decision := policy.Evaluate(&policy.Request{
		Principal: policy.Principal{Type: policy.Service, Name: d.Service},
		Action:    "s3:PutObject", Resource: arnOf(b.Name, d.Key), ResourceAccount: b.Account,
		Context: policy.NewContext(map[string][]string{
			"aws:SourceAccount": {d.Account}, "aws:SourceArn": {d.SourceARN}, "aws:SecureTransport": {"true"},
			"aws:PrincipalIsAWSService": {"true"}, "aws:PrincipalServiceName": {d.Service},
			"s3:x-amz-acl": {"bucket-owner-full-control"}, "s3:TlsVersion": {"1.3"},
		}),
	}, &set)
	if decision.Explicit || !decision.Allowed && b.Account != d.Account {
		return nil, accessDenied()
	}
	return b, nil
}
