package policy

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestReadJSON_TellsTruncatedFromInvalid(t *testing.T) {
	for text, want := range map[string]string{
		`{"a":1`:   "truncated",
		`{"a":1,`:  "truncated",
		`{"a":["b`: "truncated",
		`{"a":1,}`: "not valid JSON",
		`{"a":x`:   "not valid JSON",
	} {
		_, err := readJSON([]byte(text))
		assert.ErrorContains(t, err, want, text)
	}
}
