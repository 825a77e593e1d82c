package apinames

import (
	"regexp"
	"slices"
	"strings"
)

// Amazon is a host name of one of Amazon's APIs.
type Amazon struct {
	// Service is the part before the region, such as "sts", "api.ecr" or "bucket.s3".
	Service string
	// Region is "" for a global name.
	Region string
}

var regionPattern = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+)+-[0-9]+$`)

// globalServices have an API name without a region, or with the region in front. Other names of that form are downloads
// and customers' resources, such as checkip.amazonaws.com.
const globalServices = `autoscaling budgets cloudfront ec2 elasticloadbalancing elasticmapreduce globalaccelerator
	iam iam-fips importexport monitoring queue rds route53 route53-fips savingsplans sdb sts waf waf-fips`

// hostedServices have names of the regional form under which Amazon's customers publish their own servers.
const hostedServices = `appsync-api appsync-realtime-api elb execute-api s3-website`

// ParseAmazon reports whether SDKs send signed requests to a name, whichever service and region it is for.
func ParseAmazon(name string) (Amazon, bool) {
	for _, domain := range []string{".api.aws", ".api.amazonwebservices.com.cn"} { // these have only APIs
		if rest, ok := strings.CutSuffix(name, domain); ok {
			return splitRegion(strings.TrimSuffix(rest, ".global")), true
		}
	}
	rest, ok := strings.CutSuffix(strings.TrimSuffix(name, ".cn"), ".amazonaws.com")
	if !ok {
		return Amazon{}, false
	}
	parsed := splitRegion(rest)
	parsed.Service = strings.TrimSuffix(parsed.Service, ".dualstack")
	front, last := cutLast(parsed.Service)
	if parsed.Region != "" {
		return parsed, !slices.Contains(strings.Fields(hostedServices), last)
	}
	switch region, dashed := strings.CutPrefix(last, "s3-"); {
	case last == "s3":
		return parsed, true
	case dashed && region == "external-1":
		return Amazon{Service: front + "s3"}, true
	case dashed && regionPattern.MatchString(region):
		return Amazon{Service: front + "s3", Region: region}, true
	case dashed:
		return parsed, !strings.HasPrefix(region, "website-")
	case front == "global." || last == "us-gov":
		return parsed, true
	case regionPattern.MatchString(strings.TrimSuffix(front, ".")):
		parsed = Amazon{Service: last, Region: strings.TrimSuffix(front, ".")}
	}
	return parsed, slices.Contains(strings.Fields(globalServices), parsed.Service)
}

func splitRegion(name string) Amazon {
	front, last := cutLast(name)
	if front == "" || !regionPattern.MatchString(last) {
		return Amazon{Service: name}
	}
	return Amazon{Service: strings.TrimSuffix(front, "."), Region: last}
}

// cutLast splits off the last label. front keeps its trailing dot.
func cutLast(name string) (front, last string) {
	i := strings.LastIndexByte(name, '.') + 1
	return name[:i], name[i:]
}
