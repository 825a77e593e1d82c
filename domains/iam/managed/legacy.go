package managed

import (
	_ "embed"
	"encoding/json"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// Each file describes its syntax in its first lines.
var (
	//go:embed legacy.txt
	legacyText string
	//go:embed legacy_names.txt
	legacyNames string
)

type legacyStatement struct {
	Effect    string                         `json:"Effect"`
	Action    []string                       `json:"Action,omitzero"`
	NotAction []string                       `json:"NotAction,omitzero"`
	Resource  []string                       `json:"Resource"`
	Condition map[string]map[string][]string `json:"Condition,omitzero"`
}

// legacyBlock returns the policy's description and statements in legacy.txt, or nil.
func (p *Policy) legacyBlock() []string {
	_, rest, found := strings.Cut(legacyText, "\n"+p.Path+p.Name+"\n")
	if !found {
		return nil
	}
	block, _, _ := strings.Cut(rest, "\n\n")
	return strings.Split(strings.TrimSpace(block), "\n")
}

func (p *Policy) legacyDocument() (string, error) {
	var statements []legacyStatement
	if lines := p.legacyBlock(); lines != nil {
		for _, line := range lines[1:] {
			statements = append(statements, parseLegacyStatement(strings.Fields(line)))
		}
	} else {
		statements = append(statements, p.legacySummary())
	}
	text, err := json.MarshalIndent(map[string]any{"Version": policy.Version2012, "Statement": statements}, "", "  ")
	return string(text), err
}

func parseLegacyStatement(words []string) legacyStatement {
	s := legacyStatement{Effect: words[0]}
	list := &s.Action
	if words[0] == "AllowNot" {
		s.Effect, list = "Allow", &s.NotAction
	}
	for i := 1; i < len(words) && s.Condition == nil; i++ {
		switch words[i] {
		case "on":
			list = &s.Resource
		case "when": // operator key values
			s.Condition = map[string]map[string][]string{words[i+1]: {words[i+2]: words[i+3:]}}
		default:
			*list = append(*list, words[i])
		}
	}
	if s.Resource == nil {
		s.Resource = []string{"*"}
	}
	return s
}

// legacySummary returns the policy's statement in legacy_names.txt.
func (p *Policy) legacySummary() legacyStatement {
	_, rest, _ := strings.Cut(legacyNames, "\n"+p.Path+p.Name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	s := legacyStatement{Effect: "Allow", Resource: []string{"*"}}
	for word := range strings.FieldsSeq(line) {
		service, patterns, _ := strings.Cut(word, ":")
		for pattern := range strings.SplitSeq(patterns, ",") {
			s.Action = append(s.Action, service+":"+pattern)
		}
	}
	if s.Action == nil {
		s.Action = []string{"sts:GetCallerIdentity"} // needs no permission, so the policy grants nothing
	}
	return s
}
