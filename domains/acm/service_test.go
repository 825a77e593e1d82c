package acm

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/acm"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestACertificateIsRenewedWhileItsRecordIsThere(t *testing.T) {
	const name, day = "www.example.test", 24 * time.Hour
	_, _, js := testkit.StartTestJetStream(t)
	ctx, bucket, call := t.Context(), kvstore.Open(js, Bucket), &aws.Call{Account: "111111111111"}
	sealer, err := seal.New(make([]byte, seal.KeySize), "")
	require.NoError(t, err)
	host := domainapi.Host{Sealer: sealer, Bucket: func(string) *kvstore.Bucket { return bucket }}
	zone := map[string][]string{}
	s := New(Deps{Host: host, CNAME: func(_ context.Context, name string) ([]string, error) { return zone[name], nil }})
	var running sync.WaitGroup
	running.Go(func() { _ = s.records.Run(ctx) })
	t.Cleanup(running.Wait)
	leader := func(generation uint64) *kvstore.Fence {
		fence, err := bucket.Fence(ctx, LeaseKey, kvsync.Token{Holder: "n1/daemon", Generation: generation})
		require.NoError(t, err)
		return fence
	}
	deposed, fence := leader(1), leader(2)
	out, err := s.RequestCertificate(ctx, call, &api.RequestCertificateRequest{
		DomainName: new(name), ValidationMethod: new(api.ValidationMethodDNS), KeyAlgorithm: new(api.KeyAlgorithmECPrime256v1),
	})
	require.NoError(t, err)
	validateAs := func(account string) {
		record, err := s.challenge(account, name)
		require.NoError(t, err)
		zone = map[string][]string{*record.Name: {*record.Value}}
	}
	servedAt := func(now time.Time) tls.Certificate {
		_, err := s.issueAll(ctx, fence, now)
		require.NoError(t, err)
		text, err := s.KeyPair(ctx, call.Account, *out.CertificateArn)
		require.NoError(t, err)
		pair, err := tls.X509KeyPair(text.Chain, text.Key)
		require.NoError(t, err)
		return pair
	}

	validateAs(call.Account)
	first := servedAt(time.Now())
	due := first.Leaf.NotAfter.Add(-59 * day)
	assert.True(t, first.Leaf.Equal(servedAt(due.Add(-2*day)).Leaf), "too early")
	_, err = s.issueAll(ctx, deposed, due)
	assert.ErrorIs(t, err, kvstore.ErrFenced)
	validateAs("222222222222")
	assert.True(t, first.Leaf.Equal(servedAt(due).Leaf), "the name has gone to another account")

	validateAs(call.Account)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(encodeChain(first.Certificate[1:])))
	_, err = servedAt(due).Leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: roots, CurrentTime: first.Leaf.NotAfter.Add(day)})
	assert.NoError(t, err, "clients go on with the authority that they have")
}
