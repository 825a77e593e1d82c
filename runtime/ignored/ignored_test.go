package ignored

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/runtime/node"
)

func finding(err error, settings ...domainapi.IgnoredSetting) domainapi.IgnoredFinder {
	return func(context.Context, string) ([]domainapi.IgnoredSetting, error) { return settings, err }
}

func TestFindIgnored_SortsFiltersAndReportsFailures(t *testing.T) {
	database := domainapi.IgnoredSetting{Account: "1", Service: "rds", Resource: "database a", Name: "Iops"}
	volume := domainapi.IgnoredSetting{Account: "1", Service: "ec2", Resource: "volume v", Name: "Iops"}
	finders := []domainapi.IgnoredFinder{finding(errors.New("unreadable"), database), finding(nil, volume)}

	want := IgnoredReport{Settings: []domainapi.IgnoredSetting{volume, database}, Total: 2, Error: "unreadable"}
	assert.Equal(t, want, findIgnored(t.Context(), finders, IgnoredQuery{Limit: 10}))
	onlyRDS := findIgnored(t.Context(), finders, IgnoredQuery{Service: "rds", Limit: 10})
	assert.Equal(t, []domainapi.IgnoredSetting{database}, onlyRDS.Settings)
}

func TestFindIgnored_FitsIntoAMessage(t *testing.T) {
	var settings []domainapi.IgnoredSetting
	escaped := strings.Repeat("<", 1000) // six bytes each in JSON
	for i := range 10 * MaxIgnored {
		settings = append(settings, domainapi.IgnoredSetting{
			Account: fmt.Sprintf("%012d", i), Service: "s3", Resource: escaped, Name: "Metrics", Value: escaped,
		})
	}
	finders := []domainapi.IgnoredFinder{finding(nil, settings...)}
	report := findIgnored(t.Context(), finders, IgnoredQuery{Limit: len(settings)})
	assert.Equal(t, len(settings), report.Total)
	assert.Len(t, report.Settings, MaxIgnored)
	body, err := json.Marshal(report)
	require.NoError(t, err)
	assert.Less(t, len(body), node.MaxPayload)
}
