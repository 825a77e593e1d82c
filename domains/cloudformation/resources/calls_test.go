package resources_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/resources"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// fakeAPI answers calls with generic values.
type fakeAPI func(operation string, in any) (any, error)

func (f fakeAPI) Call(_ context.Context, _, operation string, in any) (any, error) {
	return f(operation, mapping.Generic(in))
}

func (fakeAPI) NewInput(string, string) any { return nil }

func newRequest(properties string, api fakeAPI) *provider.Request {
	return &provider.Request{
		Stack:      provider.Stack{Name: "shop", Account: "111111111111", Region: "us-east-1"},
		API:        api,
		Token:      "token",
		Properties: mapping.Document(properties),
		State:      provider.State{Attributes: map[string]any{}, Private: map[string]string{}},
		Save:       func(context.Context) error { return nil },
		Started:    time.Now(),
	}
}

func TestCreate_CheapTypesMakeOneCall(t *testing.T) {
	for _, name := range []string{"AWS::SQS::Queue", "AWS::SNS::Topic", "AWS::SSM::Parameter"} {
		var calls []string
		r := newRequest(`{}`, func(operation string, _ any) (any, error) {
			calls = append(calls, operation)
			return mapping.Args{"QueueUrl": "url"}, nil
		})
		r.Tags = map[string]string{"team": "a"}
		r.Save = func(context.Context) error { return errors.New("unexpected Save") }
		require.NoError(t, resources.Handlers()[name].Create(t.Context(), r))
		assert.Len(t, calls, 1, name)
	}
}

func TestAccessKey_ResumeReportsKeyOfUnknownOrigin(t *testing.T) {
	key := func(id string) any { return mapping.Args{"AccessKeyId": id, "CreateDate": time.Now()} }
	keys := []any{key("earlier")}
	var deleted []any
	api := func(operation string, in any) (any, error) {
		switch operation {
		case "DeleteAccessKey":
			deleted = append(deleted, mapping.Get(in, "AccessKeyId"))
		case "CreateAccessKey":
			keys = append(keys, key(fmt.Sprint("key", len(keys))))
			if len(keys) == 2 {
				return nil, errors.New("the response was lost")
			}
		}
		return mapping.Args{"AccessKeyMetadata": keys, "AccessKey": keys[len(keys)-1]}, nil
	}
	const name = "AWS::IAM::AccessKey"
	r := newRequest(`{"UserName":"ann"}`, api)
	require.Error(t, resources.Handlers()[name].Create(t.Context(), r))

	successor := resources.Handlers()[name]
	require.NoError(t, successor.Create(t.Context(), newRequest(`{"UserName":"ann"}`, api)))
	r.Resumed = true
	require.ErrorContains(t, successor.Create(t.Context(), r), "access key key1 ")
	assert.Empty(t, deleted)
	assert.Empty(t, r.State.PhysicalID)
}

func TestKey_ResumeNeedsNoPermissionOnKey(t *testing.T) {
	r := newRequest(`{}`, func(operation string, in any) (any, error) {
		if operation != "GetResources" {
			return nil, aws.Errorf("AccessDeniedException", "denied")
		}
		assert.JSONEq(t, `[{"Key":"spinifex:cloudformation:token","Values":["token"]}]`,
			mapping.Text(mapping.Get(in, "TagFilters")))
		return mapping.Document(`{"ResourceTagMappingList":[{"ResourceARN":"arn:key/found"}]}`), nil
	})
	r.Resumed = true
	require.NoError(t, resources.Handlers()["AWS::KMS::Key"].Create(t.Context(), r))
	assert.Equal(t, map[string]any{"KeyId": "found", "Arn": "arn:key/found"}, r.State.Attributes)
}

func TestQueue_RemovedFIFOSettings(t *testing.T) {
	const (
		perGroup = `{"DeduplicationScope":"messageGroup","FifoThroughputLimit":"perMessageGroupId"}`
		perQueue = `{"DeduplicationScope":"queue","FifoThroughputLimit":"perQueue"}`
	)
	for name, c := range map[string]struct {
		previous, next, want string
		rollback             bool
	}{
		"kept":              {previous: perGroup, next: `{}`},
		"another change":    {previous: perGroup, next: `{"DelaySeconds":1}`, want: `{"DelaySeconds":"1"}`},
		"another removal":   {previous: `{"DelaySeconds":1}`, next: `{}`, want: `{"DelaySeconds":"0"}`},
		"conflicting scope": {previous: perGroup, next: `{"DeduplicationScope":"queue"}`, want: perQueue},
		"rollback":          {previous: perGroup, next: `{}`, want: perQueue, rollback: true},
	} {
		var sent string
		r := newRequest(c.next, func(operation string, in any) (any, error) {
			if operation == "SetQueueAttributes" {
				text, err := json.Marshal(mapping.Get(in, "Attributes"))
				require.NoError(t, err)
				sent = string(text)
			}
			return mapping.Args{}, nil
		})
		r.State.PhysicalID = "url"
		r.Previous = mapping.Document(c.previous)
		r.RollingBack = c.rollback
		require.NoError(t, resources.Handlers()["AWS::SQS::Queue"].Update(t.Context(), r), name)
		assert.Equal(t, c.want, sent, name)
	}
}
