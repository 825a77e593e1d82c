package eks

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// nodesBehind returns the nodes that are at least so many minor versions older than the control plane.
func (v view) nodesBehind(versions int) []*node {
	return filtered(within[node](v.Snapshot, v.cluster.ID), func(n *node) bool {
		return minorNumber(v.cluster.Kubernetes)-minorNumber(n.Shape.Kubernetes) >= versions
	})
}

// insights are computed for each call, and so never need a refresh.
func (v view) insights() []api.Insight {
	verdict := func(status, reason string) *api.InsightStatus {
		return &api.InsightStatus{Status: &status, Reason: &reason}
	}
	passing := func(name, description, advice string) api.Insight {
		return api.Insight{
			Id: new(uuidOf(v.cluster.ID, name)), Name: &name, Description: &description, Recommendation: &advice,
			Category: new(api.CategoryUpgradeReadiness), KubernetesVersion: new(nextMinor(v.cluster.Kubernetes)),
			LastRefreshTime: new(timestamp()), InsightStatus: verdict(api.InsightStatusValuePassing, "No issues were found."),
		}
	}
	health := passing("Cluster health issues", "Checks for health issues that can make an upgrade fail.",
		"Resolve the issues that DescribeCluster lists.")
	if issues := v.cluster.health(); len(issues) > 0 {
		health.InsightStatus = verdict(api.InsightStatusValueERROR, issues[0].Message)
	}
	skew := passing("Kubelet version skew", "Checks that the nodes stay within the version skew that Kubernetes supports.",
		"Update node groups and restart Fargate pods before the upgrade.")
	if len(v.nodesBehind(maxSkew)) > 0 {
		skew.InsightStatus = verdict(api.InsightStatusValueERROR, "Some nodes are too old for the next version.")
	} else if len(v.nodesBehind(1)) > 0 {
		skew.InsightStatus = verdict(api.InsightStatusValueWarning, "Some nodes are older than the control plane.")
	}
	skew.Resources = mapped(v.nodesBehind(1), func(n *node) api.InsightResourceDetail {
		return api.InsightResourceDetail{KubernetesResourceUri: new(nodePath(n.Name))}
	})
	return []api.Insight{health, skew}
}

// ListInsights lists the checks of a cluster's readiness for an upgrade.
func (s *Service) ListInsights(ctx context.Context, call *aws.Call, in *api.ListInsightsRequest) (*api.ListInsightsResponse, error) {
	v, err := s.view(ctx, call, in.ClusterName)
	if err != nil {
		return nil, err
	}
	f := value(in.Filter)
	all := filtered(v.insights(), func(i api.Insight) bool {
		return passes(f.Categories, *i.Category) && passes(f.KubernetesVersions, *i.KubernetesVersion) &&
			passes(f.Statuses, *i.InsightStatus.Status)
	})
	items, next, err := page(s, call, paging{api.OpListInsights, in.MaxResults, in.NextToken, []any{in.ClusterName, f}}, all,
		func(i api.Insight) string { return *i.Name })
	return &api.ListInsightsResponse{NextToken: next, Insights: mapped(items, func(i api.Insight) api.InsightSummary {
		return api.InsightSummary{
			Id: i.Id, Name: i.Name, Description: i.Description, Category: i.Category, KubernetesVersion: i.KubernetesVersion,
			LastRefreshTime: i.LastRefreshTime, InsightStatus: i.InsightStatus,
		}
	})}, err
}

// DescribeInsight returns a check with the resources that fail it.
func (s *Service) DescribeInsight(ctx context.Context, call *aws.Call,
	in *api.DescribeInsightRequest) (*api.DescribeInsightResponse, error) {
	v, err := s.view(ctx, call, in.ClusterName)
	if err != nil {
		return nil, err
	}
	for _, i := range v.insights() {
		if *i.Id == *in.Id {
			return &api.DescribeInsightResponse{Insight: &i}, nil
		}
	}
	return nil, aws.Errorf(api.CodeResourceNotFoundException, "No insight found for id: %s.", resource.Clip(*in.Id))
}
