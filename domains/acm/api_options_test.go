package acm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/acm"
)

func TestUpdateCertificateOptions(t *testing.T) {
	ctx := t.Context()
	call := &aws.Call{Account: "111111111111"}
	s := New(Deps{Host: domaintest.Host(t)})
	domaintest.Run(t, s.records.Run)
	requested, err := s.RequestCertificate(ctx, call,
		&api.RequestCertificateRequest{DomainName: new("www.example.test"), ValidationMethod: new("DNS")})
	require.NoError(t, err)
	update := func(options api.CertificateOptions) error {
		_, err := s.UpdateCertificateOptions(ctx, call,
			&api.UpdateCertificateOptionsRequest{CertificateArn: requested.CertificateArn, Options: &options})
		return err
	}
	findIgnored := s.Domain().Ignored[0]

	found, err := findIgnored(ctx, "")
	require.NoError(t, err)
	require.Len(t, found, 1)
	assert.Equal(t, "CertificateTransparencyLoggingPreference", found[0].Name)

	assert.ErrorContains(t, update(api.CertificateOptions{Export: new("ENABLED")}), "Export")
	require.NoError(t, update(api.CertificateOptions{CertificateTransparencyLoggingPreference: new("DISABLED")}))
	found, err = findIgnored(ctx, "")
	require.NoError(t, err)
	assert.Empty(t, found)
}
