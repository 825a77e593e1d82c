package eks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestDescribeVersion_SupportByDate(t *testing.T) {
	s := &Service{Deps: Deps{
		Releases:    []string{"1.37.0", "1.36.1", "1.35.2", "1.34.3", "1.33.4"},
		SupportEnds: map[string]time.Time{"1.36.1": time.Date(2027, time.August, 2, 0, 0, 0, 0, time.UTC), "1.34.3": {}},
	}}
	const standard, extended, unsupported = "STANDARD_SUPPORT", "EXTENDED_SUPPORT", "UNSUPPORTED"
	for date, want := range map[string][]string{
		"2026-07-28": {standard, standard, standard, standard, standard},
		"2026-12-02": {standard, standard, standard, extended, extended},
		"2027-08-02": {standard, extended, extended, extended, unsupported},
	} {
		now, _ := time.Parse(time.DateOnly, date)
		status := func(version string) string { return *s.describeVersion(version, now).VersionStatus }
		assert.Equal(t, want, mapped(s.versions(), status), date)
	}
	assert.Nil(t, s.describeVersion("1.37", time.Now()).EndOfStandardSupportDate, "no date is invented")
}
