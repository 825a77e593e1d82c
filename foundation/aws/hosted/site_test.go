package hosted

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSiteURL_FollowsEndpoint(t *testing.T) {
	for endpoint, want := range map[string]string{
		"":                               "https://id.label.r-1.test",
		"http://127.0.0.1:9999":          "http://id.label.localhost:9999",
		"https://localhost":              "https://id.label.localhost",
		"https://10.0.0.5:9999":          "https://id.label.r-1.test:9999",
		"https://sts.r-1.amazonaws.com":  "https://id.label.r-1.test",
		"http://lambda.r-1.example:8080": "https://id.label.r-1.test",
	} {
		assert.Equal(t, want, SiteURL(endpoint, "id", "label", "r-1", "test"), endpoint)
	}
}
