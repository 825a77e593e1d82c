package daemon

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/apinames"
	"github.com/mulgadc/spinifex/foundation/config"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
)

// newS3 returns the process's one S3 service, which its daemon and its gateway share.
func (p *process) newS3(host domainapi.Host) *s3.Service {
	if p.domains.s3 == nil {
		replicated := p.size.Nodes() > 1 || p.member.state.Clustered()
		p.domains.s3 = s3.New(host, index.New(host.Bucket(index.Bucket), index.Options{Replicated: replicated}))
	}
	return p.domains.s3
}

// s3Options are what the gateway needs of S3 besides its operations.
func (p *process) s3Options(host domainapi.Host) *awsingress.S3Options {
	service := p.newS3(host)
	return &awsingress.S3Options{
		Domains: append(s3Domains(p.cfg), s3GuestDomains(p.cfg)...), CORS: service.CORS, Policy: service.Policy,
		Control: service.ControlOperations(),
	}
}

// s3Domains are the gateway's names below which a name is a bucket's.
func s3Domains(cfg *config.Config) []string {
	region, base := cfg.AWS.Region, cfg.DNS.BaseDomain
	domains := []string{"s3." + apinames.Zone(region, base), apinames.Host(region, base), "localhost", "s3.localhost"}
	for _, name := range cfg.AWSGW.Names {
		if _, err := netip.ParseAddr(name); err != nil && !strings.HasPrefix(name, "*") {
			domains = append(domains, strings.ToLower(name))
		}
	}
	return domains
}

// s3GuestDomains are those that guests use inside their VPC.
func s3GuestDomains(cfg *config.Config) []string {
	region := cfg.AWS.Region
	domains := []string{"s3." + apinames.Zone(region, cfg.DNS.BaseDomain)}
	for _, service := range []string{"s3." + region, "s3", "s3.dualstack." + region, "s3-" + region, "s3-external-1"} {
		domains = append(domains, service+".amazonaws.com")
	}
	return domains
}

// withBuckets returns the names of a certificate for some domains and the buckets below them.
func withBuckets(names, domains []string) []string {
	for _, domain := range domains {
		for _, name := range []string{domain, "*." + domain} {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}
