package conformance

import (
	"testing"

	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/cloudtrail"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// createTrailBucket creates a bucket that accepts the files of trails.
func createTrailBucket(t *testing.T, node *cloud.Node, name string) {
	node.Send("s3", "PUT", "/"+name, "", "")
	answer := node.Send("s3", "PUT", "/"+name+"?policy", "", `{"Statement":[{"Effect":"Allow","Action":"s3:*",
		"Principal":{"Service":"cloudtrail.amazonaws.com"},
		"Resource":["arn:aws:s3:::`+name+`","arn:aws:s3:::`+name+`/*"]}]}`)
	require.Less(t, answer.Status, 300, answer.Body)
}

func tourTrails(t *testing.T, node *cloud.Node, s *session.Session) {
	c := cloudtrail.New(s)
	name := new("toured-trail")
	create := &cloudtrail.CreateTrailInput{Name: name, S3BucketName: name}
	_, err := c.CreateTrail(create)
	require.ErrorContains(t, err, "S3BucketDoesNotExistException")
	createTrailBucket(t, node, *name)
	arn := testkit.Must(c.CreateTrail(create))(t).TrailARN
	testkit.Must(c.UpdateTrail(&cloudtrail.UpdateTrailInput{Name: name, S3KeyPrefix: new("all")}))(t)
	assert.Equal(t, "all", *testkit.Must(c.GetTrail(&cloudtrail.GetTrailInput{Name: arn}))(t).Trail.S3KeyPrefix)
	assert.NotEmpty(t, testkit.Must(c.ListTrails(nil))(t).Trails)
	testkit.Must(c.ListPublicKeys(nil))(t)

	selectors := []*cloudtrail.EventSelector{{ReadWriteType: new("WriteOnly")}}
	in := &cloudtrail.PutEventSelectorsInput{TrailName: name, EventSelectors: selectors}
	put := testkit.Must(c.PutEventSelectors(in))(t)
	got := testkit.Must(c.GetEventSelectors(&cloudtrail.GetEventSelectorsInput{TrailName: arn}))(t)
	assert.Equal(t, put.EventSelectors, got.EventSelectors)
	_, err = c.GetInsightSelectors(&cloudtrail.GetInsightSelectorsInput{TrailName: name})
	require.ErrorContains(t, err, "InsightNotEnabledException")

	tags := []*cloudtrail.Tag{{Key: new("a"), Value: new("1")}, {Key: new("b")}}
	testkit.Must(c.AddTags(&cloudtrail.AddTagsInput{ResourceId: arn, TagsList: tags}))(t)
	testkit.Must(c.RemoveTags(&cloudtrail.RemoveTagsInput{ResourceId: arn, TagsList: tags[:1]}))(t)
	listed := testkit.Must(c.ListTags(&cloudtrail.ListTagsInput{ResourceIdList: []*string{arn}}))(t)
	assert.Equal(t, tags[1:], listed.ResourceTagList[0].TagsList)

	testkit.Must(c.StartLogging(&cloudtrail.StartLoggingInput{Name: name}))(t)
	assert.True(t, *testkit.Must(c.GetTrailStatus(&cloudtrail.GetTrailStatusInput{Name: name}))(t).IsLogging)
	testkit.Must(c.StopLogging(&cloudtrail.StopLoggingInput{Name: name}))(t)
	testkit.Must(c.DeleteTrail(&cloudtrail.DeleteTrailInput{Name: name}))(t)
	left := testkit.Must(c.DescribeTrails(&cloudtrail.DescribeTrailsInput{TrailNameList: []*string{arn}}))(t)
	assert.Empty(t, left.TrailList)
}
