package spec

import (
	"regexp"
	"strings"
)

// Only the names of headers and query parameters can have hyphens outside braces, so that a log format can join
// variables with them.
var expressionPattern = regexp.MustCompile(`\$\{(context|stageVariables|request|response)\.[^{}]+\}` +
	`|\$(request|response)(\.[\w\[\]-]+)+|\$(context|stageVariables)(\.\w+)+`)

// Expand replaces the variables in a text, such as $context.requestId and ${request.path.id}. value receives a
// variable's name without the dollar sign and the braces. Values are not expanded again.
func Expand(text string, value func(name string) string) string {
	if !strings.Contains(text, "$") {
		return text
	}
	return expressionPattern.ReplaceAllStringFunc(text, func(variable string) string {
		return value(strings.Trim(variable, "${}"))
	})
}

// checkExpression rejects a text with a variable that has none of the prefixes.
func checkExpression(text string, prefixes ...string) (err error) {
	Expand(text, func(name string) string {
		for _, prefix := range prefixes {
			if strings.HasPrefix(name+".", prefix+".") {
				return ""
			}
		}
		err = Invalid("Invalid mapping expression specified: $%s. It must begin with $%s.",
			name, strings.Join(prefixes, ", $"))
		return ""
	})
	return err
}
