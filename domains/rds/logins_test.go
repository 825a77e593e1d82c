package rds

import (
	"context"
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/aws/aws-sdk-go/service/rds/rdsutils"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

// guardedUser is a user who is denied logins under a condition.
type guardedUser struct{ account, condition string }

func (u guardedUser) SigningKey(_ context.Context, id, _ string) (*sigv4.Credentials, error) {
	return &sigv4.Credentials{AccessKeyID: id, Secret: "secret", Identity: sigv4.Identity{Account: u.account}}, nil
}

func (u guardedUser) Authorize(_ context.Context, a *aws.Authorization) error {
	deny, err := policy.Parse(`{"Statement":{"Effect":"Deny","Action":"rds-db:connect","Resource":"*",
		"Condition":{`+u.condition+`}}}`, policy.Identity)
	if err != nil {
		return err
	}
	request := &policy.Request{
		Action: a.Operation.IAMAction(), Resource: a.Resources[0], Context: policy.NewContext(a.Conditions),
	}
	if policy.Evaluate(request, &policy.Set{Identity: []policy.Source{{Policy: deny}}}).Explicit {
		return errors.New("explicit deny")
	}
	return nil
}

func TestCheckToken_GlobalKeys(t *testing.T) {
	s := &Service{}
	s.Region = "us-east-1"
	s.BaseDomain = "test"
	d := &database{Instances: []*instance{{Name: "a"}}}
	d.Account = "000000000001"
	d.Port = 5432
	key := credentials.NewStaticCredentials("AKIAAAAAAAAAAAAAAAAA", "secret", "")
	token, err := rdsutils.BuildAuthToken(s.hostsOf(d, d.Instances[0])[0]+":5432", s.Region, "reader", key)
	require.NoError(t, err)
	login := func(condition string) error {
		s.Identities = guardedUser{account: d.Account, condition: condition}
		return s.checkToken(t.Context(), d, d.Instances[0], supervisor.Login{User: "reader", Token: token})
	}
	assert.NoError(t, login(`"Bool":{"aws:ViaAWSService":"true"}`))
	assert.EqualError(t, login(`"Bool":{"aws:ViaAWSService":"false","aws:SecureTransport":"true"},
		"StringLike":{"aws:RequestedRegion":"us-east-1","aws:CurrentTime":"2*Z"}`), "explicit deny")
}
