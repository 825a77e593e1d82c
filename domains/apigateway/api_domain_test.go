package apigateway

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const createDomain = `POST /domainnames {"domainName":%q,"domainNameConfigurations":[{"certificateArn":%q}]}`

func TestMain(m *testing.M) { testkit.Main(m) }

// createDomain returns the ARN of the new domain name's certificate.
func (r rig) createDomain(name string) string {
	certificate := r.issue(time.Now(), name)
	r.do(createDomain, name, certificate)
	return certificate
}

func TestCreateDomainName_InvalidInput(t *testing.T) {
	r := newRig(t)
	r.host.Config.AWSGW.Names = []string{"*.Gateway.test"}
	for _, name := range []string{"single", "A.example.test", "a..test", "a.*.test", "*.test", "192.0.2.1"} {
		r.refuses(badRequest, "fully qualified", createDomain, name, "arn")
	}
	for _, name := range []string{"cloud.test", "*.cloud.test", "s3.amazonaws.com", "a.localhost", "a.gateway.test"} {
		r.refuses(badRequest, "cannot be in", createDomain, name, r.issue(time.Now(), name))
	}
	const name = "a.example.test"
	r.refuses(badRequest, "not covered", createDomain, name, r.issue(time.Now(), "b.example.test"))
	r.refuses(badRequest, "not covered", createDomain, "*.example.test", r.issue(time.Now(), name))
	r.refuses(badRequest, "does not exist", createDomain, name, r.as(stranger).issue(time.Now(), name))
	r.refuses(badRequest, "one entry", `POST /domainnames {"domainName":%q}`, name)
	assert.Empty(t, r.do("GET /domainnames").each("domainName"))
}

func TestCreateDomainName_IsUniqueInTheCloud(t *testing.T) {
	r := newRig(t)
	r.createDomain("a.one.test")
	r.createDomain("*.two.test")
	other := r.as(stranger)
	for _, name := range []string{"a.one.test", "*.one.test", "*.two.test", "a.two.test"} {
		other.refuses(conflict, "already exists", createDomain, name, other.issue(time.Now(), name))
	}
	other.createDomain("b.one.test")
	r.createDomain("a.two.test")
	r.refuses(notFound, "domain name", "GET /domainnames/A.one.test")

	r.do("DELETE /domainnames/a.one.test")
	other.createDomain("a.one.test")
}

func TestAPIMapping_LongestKeyWins(t *testing.T) {
	r := newRig(t)
	id := r.createAPI("GET /")
	r.createDomain("*.example.test")
	const create = `POST /domainnames/*.example.test/apimappings {"apiId":%q,"stage":%q,"apiMappingKey":%q}`
	mappings := map[string]string{}
	for name, key := range map[string]string{"root": "", "v1": "v1", "beta": "v1/beta"} {
		r.do(`POST /apis/%s/stages {"stageName":%q,"autoDeploy":true}`, id, name)
		mappings[name] = r.do(create, id, name, key).text("apiMappingId")
	}
	visit := hosted.Visit{Host: "a.example.test"}
	for path, want := range map[string]string{
		"/": "root", "/v10": "root", "/v1": "v1", "/v1/betas": "v1", "/v1/beta/x": "beta",
	} {
		assert.Equal(t, want, *r.target(visit, path).Stage.StageName, path)
	}
	assert.Nil(t, r.target(hosted.Visit{Host: "b.a.example.test"}, "/"))

	r.refuses(conflict, "already exists", create, id, "root", "v1")
	r.refuses(badRequest, "slash", create, id, "root", "/v2")
	r.refuses(badRequest, "has no stage", create, id, "none", "v2")
	r.refuses(badRequest, "API mappings", "DELETE /apis/%s/stages/beta", id)
	r.refuses(badRequest, "API mappings", "DELETE /apis/%s", id)
	assert.Len(t, r.do("GET /apis/%s/stages", id).each("stageName"), 3)

	r.do("DELETE /domainnames/*.example.test/apimappings/%s", mappings["beta"])
	r.do("DELETE /apis/%s/stages/beta", id)
	assert.Equal(t, "v1", *r.target(visit, "/v1/beta/x").Stage.StageName)

	other := r.as(stranger)
	other.createDomain("other.test")
	other.refuses(badRequest, "has no stage", `POST /domainnames/other.test/apimappings {"apiId":%q,"stage":"v1"}`, id)
}

func TestDomainName_ReportsAnExpiredCertificate(t *testing.T) {
	r := newRig(t)
	expired := r.issue(time.Now().AddDate(-20, 0, 0), "old.test")
	r.do(createDomain, "old.test", expired)
	r.createDomain("new.test")
	problems, err := r.findUnservedDomains(t.Context())
	require.NoError(t, err)
	require.Len(t, problems, 1)
	assert.Contains(t, problems[0].Resource, "old.test")
	users, err := r.CertificateUsers(t.Context(), owner, expired)
	require.NoError(t, err)
	assert.Equal(t, []string{arnPrefix + "/domainnames/old.test"}, users)

	r.do(`PATCH /domainnames/old.test {"domainNameConfigurations":[{"certificateArn":%q}]}`,
		r.issue(time.Now(), "old.test"))
	problems, err = r.findUnservedDomains(t.Context())
	require.NoError(t, err)
	assert.Empty(t, problems)
}

func TestDomainCertificate_RefreshesAndOutlastsFailures(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := newRig(t)
		key := [2]string{owner, r.createDomain("a.test")}
		for _, loop := range r.Domain().Loops {
			domaintest.Run(t, loop.Run)
		}
		synctest.Wait()
		assert.Nil(t, r.domainCertificate(t.Context(), "b.test"))
		first := r.domainCertificate(t.Context(), "a.test")
		require.NotNil(t, first)

		delete(r.issued, key)
		time.Sleep(keyPairRefresh)
		r.domainCertificate(t.Context(), "a.test")
		assert.Same(t, first, r.domainCertificate(t.Context(), "a.test"))

		r.issued[key] = r.issued[[2]string{owner, r.issue(time.Now(), "a.test")}]
		time.Sleep(keyPairRetry)
		r.domainCertificate(t.Context(), "a.test")
		assert.NotEqual(t, first.Certificate, r.domainCertificate(t.Context(), "a.test").Certificate)
	})
}
