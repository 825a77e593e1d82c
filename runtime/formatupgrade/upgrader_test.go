package formatupgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func TestFormatAgreement_WaitsForRolesThatMayReconnect(t *testing.T) {
	ready := FormatSupport{Ready: formats.Supported()}
	start := time.Now()
	var agreement formatAgreement
	assert.Empty(t, agreement.observe(ready, start))
	assert.Empty(t, agreement.observe(FormatSupport{Outdated: []string{"n1/awsgw"}}, start.Add(time.Second)))
	assert.Empty(t, agreement.observe(ready, start.Add(formatGrace)), "the outdated gateway restarts the wait")
	assert.Equal(t, ready.Ready, agreement.observe(ready, start.Add(2*formatGrace)))

	ready.Complete = true
	assert.Equal(t, ready.Ready, new(formatAgreement).observe(ready, start))
}
