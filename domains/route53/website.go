package route53

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// toPlatform reports whether an alias leads to a name in the platform's zones.
func (a *aliasTarget) toPlatform() bool { return a.toBalancer() || a != nil && a.Website != "" }

// toAPIGateway reports whether an alias names the target of an API Gateway domain name.
func (a *aliasTarget) toAPIGateway() bool {
	return strings.HasPrefix(a.Name, "d-") && strings.Contains(a.Name, ".execute-api.")
}

// resolveWebsite sets Website in an alias that names the region's S3 website endpoint, or a bucket below it.
// Terraform knows only Amazon's names for the endpoint, so they lead to the cloud's too. API Gateway's domain names
// are served by the same gateways, so their aliases resolve in the same way.
func (s *Service) resolveWebsite(a *aliasTarget, f *faults) {
	if a == nil || a.toBalancer() || s.deps.WebsiteEndpoint == "" {
		return
	}
	for _, endpoint := range []string{
		s.deps.WebsiteEndpoint,
		"execute-api." + strings.TrimPrefix(s.deps.WebsiteEndpoint, "s3-website."),
		"s3-website." + s.deps.Region + ".amazonaws.com.",
		"s3-website-" + s.deps.Region + ".amazonaws.com.",
	} {
		if a.Name == endpoint || strings.HasSuffix(a.Name, "."+endpoint) {
			a.Website = s.deps.WebsiteEndpoint
		}
	}
	if a.Website != "" && !s.deps.FormatEnabled(formats.ExtendedSettings) {
		f.addf(formats.NotEnabled, "An alias to an S3 website endpoint")
	}
}
