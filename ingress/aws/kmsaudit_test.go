package awsingress

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

func TestAudit_EncryptionContexts(t *testing.T) {
	type contexts = map[string]map[string]string
	web := map[string]string{"app": "web"}
	db := map[string]string{"app": "db"}
	padded := map[string]string{"a": strings.Repeat("x", maxAuditedContext), "app": "web"}
	for name, c := range map[string]struct {
		in   any
		want contexts
	}{
		"none":      {&api.DecryptRequest{}, nil},
		"one":       {&api.DecryptRequest{EncryptionContext: web}, contexts{"encryptionContext": web}},
		"oversized": {&api.EncryptRequest{EncryptionContext: padded}, contexts{"encryptionContext": web}},
		"two": {
			&api.ReEncryptRequest{SourceEncryptionContext: web, DestinationEncryptionContext: db},
			contexts{"sourceEncryptionContext": web, "destinationEncryptionContext": db},
		},
	} {
		var got []contexts
		p := &Pipeline{opts: Options{Audit: func(_ context.Context, e auditlog.Event) error {
			got = append(got, e.EncryptionContexts)
			return nil
		}}}
		call := &aws.Call{Account: ownAccount, Principal: callerName, Via: []string{callerName}}
		x := &exchange{op: &aws.Operation{Service: api.Service, Audited: true}, call: call, in: c.in}
		x.service = &service{}
		p.audit(t.Context(), x, aws.Errorf("AccessDeniedException", "denied"))
		assert.Equal(t, []contexts{c.want}, got, name)
	}
}
