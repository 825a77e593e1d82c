package resources_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/resources"
)

// scriptedAPI answers operations with JSON documents, and keeps the latest input of each.
type scriptedAPI struct {
	answers map[string]string
	inputs  map[string]any
}

func scripted(id, previous, next string) (*provider.Request, *scriptedAPI) {
	api := &scriptedAPI{answers: map[string]string{}, inputs: map[string]any{}}
	r := newRequest(next, func(operation string, in any) (any, error) {
		api.inputs[operation] = in
		return mapping.Document(api.answers[operation]), nil
	})
	r.Previous = mapping.Document(previous)
	r.State.PhysicalID = id
	return r, api
}

func TestInstance_DeleteOnTerminationChangesInPlace(t *testing.T) {
	disk := func(ebs string) string { return `{"BlockDeviceMappings":[{"DeviceName":"sdf","Ebs":{` + ebs + `}}]}` }
	r, api := scripted("i-1", disk(`"VolumeSize":8`), disk(`"VolumeSize":8,"DeleteOnTermination":false`))
	api.answers["DescribeInstances"] = `{"Reservations":[{"Instances":[{"State":{"Name":"running"}}]}]}`
	handler := resources.Handlers()["AWS::EC2::Instance"]
	replacer := handler.(provider.Replacer)
	assert.Empty(t, replacer.Replaces(r.Previous, r.Properties))
	assert.NotEmpty(t, replacer.Replaces(r.Previous, mapping.Document(disk(`"VolumeSize":9`))))
	require.NoError(t, handler.Update(t.Context(), r))
	assert.Contains(t, mapping.Text(api.inputs["ModifyInstanceAttribute"]), `"DeleteOnTermination":false`)
}

func TestSecret_RollbackRestoresGeneratedValue(t *testing.T) {
	r, api := scripted("arn", `{"GenerateSecretString":{}}`, `{"GenerateSecretString":{"PasswordLength":40}}`)
	r.State.Private["generator"] = "{}"
	api.answers["DescribeSecret"] = `{"VersionIdsToStages":{"old":["AWSCURRENT"]}}`
	handler := resources.Handlers()["AWS::SecretsManager::Secret"]
	require.NoError(t, handler.Update(t.Context(), r))

	clear(api.inputs)
	api.answers["DescribeSecret"] = `{"VersionIdsToStages":{"old":["AWSPREVIOUS"],"new":["AWSCURRENT"]}}`
	r.Previous, r.Properties = r.Properties, r.Previous
	r.RollingBack = true
	require.NoError(t, handler.Update(t.Context(), r))
	assert.Equal(t, "old", mapping.Get(api.inputs, "UpdateSecretVersionStage.MoveToVersionId"))
	assert.NotContains(t, api.inputs, "UpdateSecret")
	assert.Equal(t, "{}", r.State.Private["generator"])
}

func TestSecretAttachment_RollbackRemovesTheReplacementsDatabaseName(t *testing.T) {
	const target = `{"SecretId":"arn","TargetType":"AWS::RDS::DBInstance","TargetId":%q}`
	for initial, want := range map[string]any{`{}`: nil, `{"dbname":"own"}`: "own"} {
		value := initial
		r := newRequest(fmt.Sprintf(target, "old"), func(operation string, in any) (any, error) {
			input := mapping.Generic(in)
			switch operation {
			case "PutSecretValue":
				value = mapping.Text(mapping.Get(input, "SecretString"))
			case "DescribeDBInstances":
				instance := mapping.Args{"DBInstanceIdentifier": mapping.Get(input, "DBInstanceIdentifier")}
				if instance["DBInstanceIdentifier"] == "new" {
					instance["DBName"] = "other"
				}
				return mapping.Args{"DBInstances": []any{instance}}, nil
			}
			return mapping.Args{"ARN": "arn", "SecretString": value}, nil
		})
		handler := resources.Handlers()["AWS::SecretsManager::SecretTargetAttachment"]
		require.NoError(t, handler.Create(t.Context(), r))
		r.Previous, r.Properties = r.Properties, mapping.Document(fmt.Sprintf(target, "new"))
		require.NoError(t, handler.Update(t.Context(), r))
		require.Equal(t, "other", mapping.Document(value)["dbname"])

		r.Previous, r.Properties = r.Properties, r.Previous
		r.RollingBack = true
		require.NoError(t, handler.Update(t.Context(), r))
		assert.Equal(t, want, mapping.Document(value)["dbname"])
	}
}
