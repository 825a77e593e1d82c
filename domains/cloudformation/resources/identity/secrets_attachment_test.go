package identity

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

type attachedSecret struct{ provider.API }

func (attachedSecret) Call(context.Context, string, string, any) (any, error) {
	const value = `{"dbInstanceIdentifier": "orders", "engine": "postgres", "host": "orders.test", "port": 5432}`
	return mapping.Args{"ARN": "arn:login", "SecretString": value}, nil
}

func TestTargetAttachment_Import(t *testing.T) {
	importer := Handlers()["AWS::SecretsManager::SecretTargetAttachment"].(provider.Importer)
	for target, want := range map[string]error{"orders": nil, "other": provider.ErrNotFound} {
		r := &provider.Request{
			API: attachedSecret{}, Started: time.Now(),
			Properties: mapping.Args{"SecretId": "login", "TargetId": target, "TargetType": instanceTarget},
			State:      provider.State{Attributes: mapping.Args{}, Private: map[string]string{}},
		}
		assert.ErrorIs(t, importer.Locate(t.Context(), r, map[string]string{"Id": "arn:login"}), want)
		assert.Equal(t, want == nil, r.State.PhysicalID == "arn:login")
	}
}
