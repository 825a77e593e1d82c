package s3

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

const testQueue = "arn:aws:sqs:us-east-1:" + alice + ":uploads"

// queueRule returns a QueueConfiguration as JSON. filters are pairs of a name and a value.
func queueRule(arn, event string, filters ...string) string {
	var rules []string
	for i := 0; i < len(filters); i += 2 {
		rules = append(rules, fmt.Sprintf(`{"Name":%q,"Value":%q}`, filters[i], filters[i+1]))
	}
	return fmt.Sprintf(`{"QueueArn":%q,"Events":["s3:%s"],"Filter":{"Key":{"FilterRules":[%s]}}}`,
		arn, event, strings.Join(rules, ","))
}

func queueRules(rules ...string) string {
	return `{"QueueConfigurations":[` + strings.Join(rules, ",") + `]}`
}

func decodeNotifications(t *testing.T, text string) *api.NotificationConfiguration {
	var in api.NotificationConfiguration
	require.NoError(t, json.Unmarshal([]byte(text), &in))
	return &in
}

func TestParseNotifications_Validation(t *testing.T) {
	created := func(filters ...string) string { return queueRule(testQueue, "ObjectCreated:*", filters...) }
	named := `{"Id":"same","QueueArn":"` + testQueue + `","Events":["s3:%s"]}`
	tooMany := make([]string, maxNotificationRules+1)
	for i := range tooMany {
		tooMany[i] = created("prefix", fmt.Sprintf("%d/", i))
	}
	for name, test := range map[string]struct{ config, refusal string }{
		"separate prefixes": {queueRules(created("prefix", "a/"), created("Prefix", "b/")), ""},
		"separate suffixes": {queueRules(created("suffix", ".jpg"), created("prefix", "a", "suffix", ".png")), ""},
		"separate events":   {queueRules(created(), queueRule(testQueue, "ObjectRemoved:*")), ""},
		"nested prefixes":   {queueRules(created("prefix", "a/b"), created("prefix", "a/")), "ambiguously"},
		"nested suffixes":   {queueRules(created("suffix", "jpg"), created("suffix", ".jpg")), "ambiguously"},
		"prefix and suffix": {queueRules(created("prefix", "a"), created("suffix", "b")), "ambiguously"},
		"encoded prefixes":  {queueRules(created("prefix", "a+b"), created("prefix", "a%20b")), "ambiguously"},
		"wildcard":          {queueRules(queueRule(testQueue, "ObjectCreated:Put"), created()), "ambiguously"},
		"two prefixes":      {queueRules(created("prefix", "a", "prefix", "b")), "more than one prefix"},
		"unknown filter":    {queueRules(created("infix", "a")), "either prefix or suffix"},
		"long filter":       {queueRules(created("prefix", strings.Repeat("a", 1025))), "cannot exceed"},
		"unknown event":     {queueRules(queueRule(testQueue, "ObjectRead:*")), "not supported"},
		"malformed ARN":     {queueRules(queueRule("uploads", "ObjectCreated:*")), "could not be parsed"},
		"FIFO queue":        {queueRules(queueRule(testQueue+".fifo", "ObjectCreated:*")), "FIFO"},
		"too many":          {queueRules(tooMany...), "at most 100"},
		"Lambda": {`{"LambdaFunctionConfigurations":[{"Events":["s3:ObjectCreated:*"],
			"LambdaFunctionArn":"arn:aws:lambda:us-east-1:111111111111:layer:l"}]}`, "function:NAME"},
		"queue as a topic": {
			`{"TopicConfigurations":[{"TopicArn":"` + testQueue + `","Events":["s3:ObjectCreated:*"]}]}`,
			"arn:aws:sns:",
		},
		"other region": {
			queueRules(queueRule("arn:aws:sqs:eu-west-1:"+alice+":q", "ObjectCreated:*")), "region is not valid",
		},
		"duplicate ID": {
			queueRules(fmt.Sprintf(named, "ObjectCreated:*"), fmt.Sprintf(named, "ObjectRemoved:*")), "Same ID",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := parseNotifications(decodeNotifications(t, test.config), "us-east-1")
			if test.refusal == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, test.refusal)
			}
		})
	}
}

func TestNotificationConfig_Match(t *testing.T) {
	text := queueRules(queueRule(testQueue, "ObjectCreated:*", "prefix", "my+photos/day%3D", "suffix", "100%"))
	config, err := parseNotifications(decodeNotifications(t, text), "us-east-1")
	require.NoError(t, err)
	assert.NotNil(t, config.match(api.EventS3ObjectCreatedCopy, "my photos/day=1/100%"))
	assert.Nil(t, config.match(api.EventS3ObjectCreatedCopy, "my photos/day=1/100"))
	assert.Nil(t, config.match(api.EventS3ObjectCreatedCopy, "photos/day=1/100%"))
	assert.Nil(t, config.match(api.EventS3ObjectRemovedDelete, "my photos/day=1/100%"))
}
