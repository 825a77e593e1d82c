package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSetOptionalURL_Invalid(t *testing.T) {
	for _, bad := range []string{"mail.example.com:25", "http://user:hunter2@example.com", "smtp://", "smtp://a b"} {
		var field string
		err := setOptionalURL(&field, bad, "smtp", "smtps")
		require.EqualError(t, err, "expected a URL that starts with smtp:// or smtps://", bad)
		assert.Empty(t, field)
	}
}

func TestSetMailFrom_RejectsASecondHeader(t *testing.T) {
	var cfg Config
	require.Error(t, setMailFrom(&cfg, "cloud@example.com\r\nBcc: other@example.com"))
	require.NoError(t, setMailFrom(&cfg, "Cloud <cloud@example.com>"))
	assert.Equal(t, "Cloud <cloud@example.com>", cfg.SNS.MailFrom)
}
