package eks

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	platformVersion = "eks.1"
	// maxSkew is by how many minor versions a kubelet may be older than the API server.
	maxSkew = 3
)

// minorOf returns "1.34" for "1.34.3-20251209".
func minorOf(release string) string {
	parts := strings.SplitN(release, ".", 3)
	return strings.Join(parts[:min(2, len(parts))], ".")
}

// minorNumber returns 34 for a version "1.34" that has been checked.
func minorNumber(version string) int {
	n, _ := strconv.Atoi(strings.TrimPrefix(version, "1."))
	return n
}

func nextMinor(version string) string { return "1." + strconv.Itoa(minorNumber(version)+1) }

func (s *Service) versions() []string { return mapped(s.Releases, minorOf) }

func (s *Service) newest() string { return s.versions()[0] }

// release returns the patch release of a version, "" for an unknown one.
func (s *Service) release(version string) string {
	if i := slices.Index(s.versions(), version); i >= 0 {
		return s.Releases[i]
	}
	return ""
}

func (s *Service) checkVersion(version string) error {
	if s.release(version) == "" {
		return invalid("unsupported Kubernetes version '%s'. This cloud supports %s.",
			resource.Clip(version), commas(s.versions()))
	}
	return nil
}

// standardSupportEnd returns when a version leaves standard support in Amazon EKS, the zero time if that is unknown.
func (s *Service) standardSupportEnd(version string) time.Time {
	calendar := map[string]time.Time{
		"1.33": time.Date(2026, time.July, 29, 0, 0, 0, 0, time.UTC),
		"1.34": time.Date(2026, time.December, 2, 0, 0, 0, 0, time.UTC),
		"1.35": time.Date(2027, time.March, 27, 0, 0, 0, 0, time.UTC),
	}
	if given := s.SupportEnds[s.release(version)]; !given.IsZero() {
		return given
	}
	return calendar[version]
}

// describeVersion gives a version the support status that it has at a time. Extended support lasts a year.
func (s *Service) describeVersion(version string, now time.Time) api.ClusterVersionInformation {
	out := api.ClusterVersionInformation{
		ClusterVersion: &version, KubernetesPatchVersion: new(s.release(version)), ClusterType: new(api.Service),
		DefaultPlatformVersion: new(platformVersion), DefaultVersion: new(version == s.newest()),
	}
	status, versionStatus := api.ClusterVersionStatusStandardSupport, api.VersionStatusStandardSupport
	if standardEnd := s.standardSupportEnd(version); !standardEnd.IsZero() {
		extendedEnd := standardEnd.AddDate(1, 0, 0)
		out.EndOfStandardSupportDate, out.EndOfExtendedSupportDate = &standardEnd, &extendedEnd
		if !now.Before(extendedEnd) {
			status, versionStatus = api.ClusterVersionStatusUnsupported, api.VersionStatusUnsupported
		} else if !now.Before(standardEnd) {
			status, versionStatus = api.ClusterVersionStatusExtendedSupport, api.VersionStatusExtendedSupport
		}
	}
	out.Status, out.VersionStatus = &status, &versionStatus
	return out
}

// DescribeClusterVersions lists the versions that a cluster can have, supported or not. The newest is the default.
func (s *Service) DescribeClusterVersions(_ context.Context, call *aws.Call,
	in *api.DescribeClusterVersionsRequest) (*api.DescribeClusterVersionsResponse, error) {
	now := time.Now()
	describe := func(version string) api.ClusterVersionInformation { return s.describeVersion(version, now) }
	all := filtered(s.versions(), func(version string) bool {
		v := describe(version)
		return passes(in.ClusterVersions, version) && (!value(in.DefaultOnly) || version == s.newest()) &&
			valueOr(in.ClusterType, api.Service) == api.Service && valueOr(in.Status, *v.Status) == *v.Status &&
			valueOr(in.VersionStatus, *v.VersionStatus) == *v.VersionStatus
	})
	newestFirst := func(version string) string { return strconv.Itoa(999 - minorNumber(version)) }
	items, next, err := page(s, call, paging{api.OpDescribeClusterVersions, in.MaxResults, in.NextToken, all}, all, newestFirst)
	return &api.DescribeClusterVersionsResponse{ClusterVersions: mapped(items, describe), NextToken: next}, err
}

// PublicParameters are those of Systems Manager in which tools look up the releaseVersion of a node group.
func PublicParameters(releases []string) map[string]string {
	values := map[string]string{}
	for _, release := range releases {
		version := minorOf(release)
		for _, image := range []string{"2", "2-arm64", "2023/x86_64/standard", "2023/arm64/standard"} {
			values["/aws/service/eks/optimized-ami/"+version+"/amazon-linux-"+image+"/recommended/release_version"] = release
		}
		for _, architecture := range []string{"x86_64", "arm64"} {
			values["/aws/service/bottlerocket/aws-k8s-"+version+"/"+architecture+"/latest/image_version"] = release
		}
	}
	return values
}
