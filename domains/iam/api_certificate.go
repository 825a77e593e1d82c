package iam

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
)

func apiCertificate(c *certRecord) *api.ServerCertificateMetadata {
	return &api.ServerCertificateMetadata{
		Arn: new(c.arn("server-certificate")), Path: new(c.Path), ServerCertificateId: new(c.ID), ServerCertificateName: new(c.Name),
		UploadDate: new(c.Created), Expiration: new(c.Expires),
	}
}

// UploadServerCertificate stores a certificate; its private key is sealed and never answered.
func (s *Service) UploadServerCertificate(ctx context.Context, call *aws.Call, in *api.UploadServerCertificateRequest) (*api.UploadServerCertificateResponse, error) {
	block, _ := pem.Decode([]byte(value(in.CertificateBody)))
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, aws.Errorf(api.CodeMalformedCertificateException, "Unable to parse certificate. Please ensure the certificate is in PEM format.")
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, aws.Errorf(api.CodeMalformedCertificateException, "Unable to parse certificate. Please ensure the certificate is in PEM format.")
	}
	if _, err := tls.X509KeyPair([]byte(value(in.CertificateBody)), []byte(value(in.PrivateKey))); err != nil {
		return nil, aws.Errorf(api.CodeKeyPairMismatchException,
			"The private key does not match the certificate, or is not in PEM format.")
	}
	if in.CertificateChain != nil && !x509.NewCertPool().AppendCertsFromPEM([]byte(*in.CertificateChain)) {
		return nil, aws.Errorf(api.CodeMalformedCertificateException, "Unable to parse the certificate chain. Please ensure it is in PEM format.")
	}
	h, err := newHead(call.Account, idCertificate, value(in.ServerCertificateName), in.Path, in.Tags)
	if err != nil {
		return nil, err
	}
	sealed, err := s.sealer.Seal([]byte(value(in.PrivateKey)), sealContext(call.Account, h.ID))
	if err != nil {
		return nil, err
	}
	c := &certRecord{head: h, Body: value(in.CertificateBody), Chain: value(in.CertificateChain), Private: sealed, Expires: leaf.NotAfter.UTC()}
	if err := s.certs.create(ctx, c); err != nil {
		return nil, err
	}
	return &api.UploadServerCertificateResponse{ServerCertificateMetadata: apiCertificate(c), Tags: tagsOf(c.Tags)}, nil
}

// GetServerCertificate answers a certificate without its private key, nor the line break that its file ended with: clients that
// compare it with the file trim that.
func (s *Service) GetServerCertificate(ctx context.Context, call *aws.Call, in *api.GetServerCertificateRequest) (*api.GetServerCertificateResponse, error) {
	r, err := s.certs.get(ctx, call.Account, value(in.ServerCertificateName))
	if err != nil {
		return nil, err
	}
	return &api.GetServerCertificateResponse{ServerCertificate: &api.ServerCertificate{
		CertificateBody: new(strings.TrimSpace(r.value.Body)), CertificateChain: optional(strings.TrimSpace(r.value.Chain)),
		ServerCertificateMetadata: apiCertificate(r.value), Tags: tagsOf(r.value.Tags),
	}}, nil
}

// ListServerCertificates answers the certificates below a path.
func (s *Service) ListServerCertificates(ctx context.Context, call *aws.Call, in *api.ListServerCertificatesRequest) (*api.ListServerCertificatesResponse, error) {
	list, err := s.certs.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	page, next, more, err := pageOf(s, call.Account, under(list, in.PathPrefix), nameOf, in.Marker, in.MaxItems, "certificates", value(in.PathPrefix))
	return &api.ListServerCertificatesResponse{
		ServerCertificateMetadataList: each(page, func(c *certRecord) api.ServerCertificateMetadata { return *apiCertificate(c) }), Marker: next, IsTruncated: more,
	}, err
}

// UpdateServerCertificate changes name and path of a certificate.
func (s *Service) UpdateServerCertificate(ctx context.Context, call *aws.Call, in *api.UpdateServerCertificateRequest) (*none, error) {
	nothing := func(*batch, *certRecord, string, string) error { return nil }
	return &none{}, s.certs.rename(ctx, call.Account, value(in.ServerCertificateName), in.NewServerCertificateName, in.NewPath, nothing)
}

// DeleteServerCertificate deletes a certificate.
func (s *Service) DeleteServerCertificate(ctx context.Context, call *aws.Call, in *api.DeleteServerCertificateRequest) (*none, error) {
	return &none{}, s.certs.remove(ctx, call.Account, value(in.ServerCertificateName), unchecked)
}
