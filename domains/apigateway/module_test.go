package apigateway

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/apigateway/spec"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func (r rig) storedKeys(bucket, prefix string) int {
	heads, err := r.host.Bucket(bucket).Heads(r.t.Context(), prefix)
	require.NoError(r.t, err)
	return len(heads)
}

func TestQuotas_CountTheRecordsThatTheirOperationsCreate(t *testing.T) {
	r, _ := newLinkRig(t)
	charged := map[string]int{}
	create := func(r rig, request string) {
		op, in, err := r.decode(request)
		require.NoError(t, err)
		for _, use := range op.QuotaUse(r.call(), in) {
			charged[use.Dimension] += int(use.Amount)
		}
		r.do("%s", request)
	}
	for _, path := range []string{"/restapis", "/apikeys", "/usageplans"} {
		create(r.v1(), "POST "+path+` {"name":"a"}`)
	}
	for _, request := range []string{
		`POST /apis {"name":"a","protocolType":"HTTP","target":"` + function + `"}`,
		fmt.Sprintf(`PUT /apis {"body":%q}`, `{"openapi":"3.0.1","info":{"title":"b"},"paths":{}}`),
		fmt.Sprintf(createDomain, "a.test", r.issue(time.Now(), "a.test")),
		`POST /vpclinks {"name":"l","subnetIds":["subnet-a"]}`,
	} {
		create(r, request)
	}
	counted := map[string]int{}
	for _, quota := range Module().Quotas {
		counted[quota.Dimension] = r.storedKeys(quota.Bucket, owner+"."+quota.Token+".")
	}
	want := map[string]int{apiQuota: 2, domainQuota: 1, linkQuota: 1, restAPIQuota: 1, keyQuota: 1, planQuota: 1}
	assert.Equal(t, want, counted)
	assert.Equal(t, counted, charged)
}

func TestQuotas_ListedInServiceQuotas(t *testing.T) {
	var listed []string
	for _, quota := range Module().Quotas {
		if quota.Service == "apigateway" && quota.Code != "" {
			listed = append(listed, quota.Dimension)
		}
	}
	assert.ElementsMatch(t, []string{domainQuota, linkQuota, planQuota}, listed)
}

func TestQuotas_ErrorCodeOfEachAPI(t *testing.T) {
	for _, d := range quotas() {
		want := conflict
		if d.Kind == kindRESTAPI || d.Kind == kindKey || d.Kind == kindPlan {
			want = "LimitExceededException"
		}
		assert.Equal(t, want, d.Quota.Denied(1).Code, d.Kind)
	}
}

func TestFollowRoutes_FirstRequestNeedsNoStore(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := newRig(t).v1()
		id, _ := r.createMockAPI()
		gateway := New(r.host)
		ctx, disconnect := context.WithTimeout(t.Context(), 2*time.Second)
		defer disconnect()
		require.ErrorIs(t, gateway.followRoutes(ctx), context.DeadlineExceeded)

		target, err := gateway.resolveTarget(t.Context(), hosted.Visit{ID: id}, []string{"live"})
		require.NoError(t, err)
		assert.NotNil(t, target.REST.Definition)
	})
}

func TestAccountRemoval_StopsServingOnlyThatAccount(t *testing.T) {
	r, _ := newLinkRig(t)
	const create = `POST /apis {"name":"a","protocolType":"HTTP","target":"http://b.test"}`
	removed, kept := r.do(create).text("apiId"), r.as(stranger).do(create).text("apiId")
	r.createDomain("a.test")
	r.createLink()
	r.v1().createMockAPI()
	require.NotNil(t, r.served(removed, "/"))

	left, err := r.Domain().Account.Remove(t.Context(), owner)
	require.NoError(t, err)
	assert.Zero(t, left)
	assert.Zero(t, r.storedKeys(Bucket, owner+"."))
	assert.Empty(t, r.do("GET /apis").each("apiId"))
	assert.Nil(t, r.served(removed, "/"))
	assert.NotNil(t, r.served(kept, "/"))
	r.as(stranger).createDomain("a.test")
}

func TestOperations_PermissionsThatARequestNeeds(t *testing.T) {
	r := newRig(t)
	const role = "arn:aws:iam::" + owner + ":role/r"
	const document = `{"openapi":"3.0.1","info":{"title":"a"},"tags":[{"name":"Team",
		"x-amazon-apigateway-tag-value":"x"}],"paths":{"/":{"get":{"x-amazon-apigateway-integration":{
		"type":"aws_proxy","payloadFormatVersion":"2.0","uri":"` + function + `","credentials":"` + role + `"}}}}}`
	const tags = "apigateway:POST /tags/arn%3Aaws%3Aapigateway%3Aeu-test-1%3A%3A%2Fapis%2F"
	for request, want := range map[string][]string{
		"GET /apis/a/routes/r":                            {"apigateway:GET /apis/a/routes/r"},
		`PATCH /apis/a {"credentialsArn":"` + role + `"}`: {"apigateway:PATCH /apis/a", role},
		`POST /apis/a/stages {"stageName":"s","tags":{"k":"v"},"accessLogSettings":{}}`: {
			"apigateway:POST /apis/a/stages", tags + "a%2Fstages%2F*", "logs:CreateLogDelivery",
		},
		fmt.Sprintf(`PUT /apis {"body":%q}`, document):   {"apigateway:PUT /apis", tags + "*", role},
		fmt.Sprintf(`PUT /apis/a {"body":%q}`, document): {"apigateway:PUT /apis/a", tags + "a", role},
	} {
		op, in, err := r.decode(request)
		require.NoError(t, err)
		plan, err := op.NewPlan(r.call(), in, nil)
		require.NoError(t, err)
		var needs []string
		for _, ref := range plan.Refs {
			needs = append(needs, ref.Action+" "+ref.Name)
		}
		for _, passed := range plan.Passes {
			needs = append(needs, passed.ARN)
		}
		for _, permission := range plan.Needs {
			needs = append(needs, permission.Action)
		}
		assert.Equal(t, want, needs, request)
	}
}

func TestTags_ApplyToEverythingBelowAResource(t *testing.T) {
	r := newRig(t)
	path := "/apis/" + r.do(`POST /apis {"name":"a","protocolType":"HTTP","tags":{"a":"api","b":"api"}}`).text("apiId")
	r.do(`POST %s/stages {"stageName":"s","tags":{"c":"old"}}`, path)
	stageTags := "/tags/" + url.PathEscape(arnPrefix+path+"/stages/s")
	r.do(`POST %s {"tags":{"b":"stage"}}`, stageTags)
	r.do("DELETE %s?tagKeys=c", stageTags)
	assert.Equal(t, map[string]any{"b": "stage"}, r.do("GET %s", stageTags)["tags"])
	r.refuses(notFound, "resource", "GET /tags/%s", url.PathEscape(arnPrefix+path+"/stages/none"))

	ofAPI, ofStage := map[string]string{"a": "api", "b": "api"}, map[string]string{"a": "api", "b": "stage"}
	for name, want := range map[string]map[string]string{
		"/apis":                                  {},
		path + "/routes/r":                       ofAPI,
		path + "/stages/none":                    ofAPI,
		path + "/stages/s/accesslogsettings":     ofStage,
		tagsPath(arnPrefix + path + "/stages/s"): ofStage,
	} {
		facts, err := r.resolveResource(t.Context(), r.call(), &aws.ResolveInput{Type: pathType, Name: name})
		require.NoError(t, err)
		assert.Equal(t, &aws.Facts{ARN: arnPrefix + name, Tags: want}, facts)
	}
}

func TestServiceInput_ParametersCannotAddMembers(t *testing.T) {
	convert := func(name, value string) (any, error) {
		parameters := map[string]string{"QueueUrl": "q", "MessageBody": `", "DelaySeconds": 9, "x": "`}
		parameters[name] = value
		return serviceInput(spec.Subtypes()["SQS-SendMessage"], parameters, "here")
	}
	input, err := convert("DelaySeconds", "5")
	require.NoError(t, err)
	assert.EqualValues(t, 5, *input.(*sqs.SendMessageRequest).DelaySeconds)
	for name, value := range map[string]string{
		"DelaySeconds": `5, "QueueUrl": "other"`, "MessageAttributes": "[]", "QueueUrl": "", "Region": "elsewhere",
	} {
		_, err := convert(name, value)
		assert.Error(t, err, name)
	}
}
