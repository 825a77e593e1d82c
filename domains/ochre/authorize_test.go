package ochre

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestAuthorize_CrossRegionProfile(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	call := &aws.Call{Account: "111111111111", Region: "eu-west-1"}
	s := &Service{records: records.New(records.Options{Bucket: kvstore.Open(js, Bucket), Kinds: kinds()})}
	var running sync.WaitGroup
	running.Go(func() { _ = s.records.Run(t.Context()) })
	t.Cleanup(running.Wait)

	const profiles = "arn:aws:bedrock:eu-west-1:111111111111:inference-profile/"
	for model, want := range map[string]struct {
		arn string
		err error
	}{
		"global.acme.chat-v1:0":   {profiles + "global.acme.chat-v1:0", errSystemProfile},
		profiles + "eu.acme.chat": {profiles + "eu.acme.chat", errSystemProfile},
		"global.chat":             {"arn:aws:bedrock:eu-west-1::foundation-model/global.chat", errNoModel},
	} {
		var checked []string
		permit := func(_ context.Context, p aws.Permission, _ aws.ResourcePolicy) error {
			checked = append(checked, p.Resource)
			return nil
		}
		_, err := s.authorize(t.Context(), call, "InvokeModel", target{action: actionInvoke, model: model}, permit)
		assert.Equal(t, want.err, err, model)
		assert.Equal(t, []string{want.arn}, checked, model)
	}
}
