package ecsservices

import (
	"testing"

	"github.com/aws/aws-sdk-go/service/cloudtrail"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// callsBy counts the calls of a service principal in CloudTrail, by event name.
func (s *site) callsBy(t *testing.T, principal string) map[string]int {
	t.Helper()
	counts := map[string]int{}
	query := &cloudtrail.LookupEventsInput{LookupAttributes: []*cloudtrail.LookupAttribute{
		{AttributeKey: new("Username"), AttributeValue: &principal},
	}}
	trail := cloudtrail.New(s.node.Session())
	err := trail.LookupEventsPages(query, func(page *cloudtrail.LookupEventsOutput, _ bool) bool {
		for _, event := range page.Events {
			assert.Contains(t, *event.CloudTrailEvent, `{"type":"AWSService","invokedBy":"`+principal+`"}`)
			counts[*event.EventName]++
		}
		return true
	})
	require.NoError(t, err)
	return counts
}
