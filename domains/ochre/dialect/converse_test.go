package dialect

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/ochre/engine"
	rt "github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
)

func TestParseConverse_BlankText(t *testing.T) {
	parse := func(text string) error {
		_, err := ParseConverse(&rt.ConverseRequest{Messages: []rt.Message{
			{Role: new("user"), Content: []rt.ContentBlock{{Text: new("hello")}, {Text: &text}}},
		}})
		return err
	}
	assert.NoError(t, parse("world"))
	for _, text := range []string{"", " \n"} {
		assert.ErrorContains(t, parse(text), "ValidationException")
		assert.ErrorContains(t, parse(text), "messages.0.content.1 is blank")
	}
}

func TestParseConverse_WhiteSpaceOfTheAssistant(t *testing.T) {
	_, err := ParseConverse(&rt.ConverseRequest{Messages: []rt.Message{
		{Role: new("user"), Content: []rt.ContentBlock{{Text: new("hello")}}},
		{Role: new("assistant"), Content: []rt.ContentBlock{{Text: new("\n\n")}}},
	}})
	assert.NoError(t, err)
}

func TestParseConverse_OwnResponseWithoutText(t *testing.T) {
	var result engine.Result
	result.Reasoning = "Let me think"
	_, err := ParseConverse(&rt.ConverseRequest{Messages: []rt.Message{
		{Role: new("user"), Content: []rt.ContentBlock{{Text: new("hello")}}},
		*ConverseOutput(result).Message,
		{Role: new("user"), Content: []rt.ContentBlock{{Text: new("go on")}}},
	}})
	assert.NoError(t, err)
}
