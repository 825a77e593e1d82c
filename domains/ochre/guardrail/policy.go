package guardrail

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/domains/ochre/engine"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	rt "github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Bounds in bytes.
const (
	maxPolicy = 256 << 10
	maxText   = 1 << 20
)

// What a rule is configured to do, and what an assessment calls that.
const (
	block, blocked        = "BLOCK", "BLOCKED"
	anonymize, anonymized = "ANONYMIZE", "ANONYMIZED"
	none                  = "NONE"
)

// Policy is what a guardrail filters, as the API has given it.
type Policy struct {
	BlockedInput  string                                        `json:"blocked_input"`
	BlockedOutput string                                        `json:"blocked_output"`
	Words         api.GuardrailWordPolicyConfig                 `json:"words,omitzero"`
	Sensitive     api.GuardrailSensitiveInformationPolicyConfig `json:"sensitive,omitzero"`
	Topics        api.GuardrailTopicPolicyConfig                `json:"topics,omitzero"`
	Content       api.GuardrailContentPolicyConfig              `json:"content,omitzero"`
}

func (p *Policy) wordRules() int {
	return len(p.Words.WordsConfig) + len(p.Words.ManagedWordListsConfig)
}

// Check refuses what cannot be enforced with these judges.
func (p *Policy) Check(judges Judges) error {
	switch {
	case p.wordRules()+len(p.Sensitive.PiiEntitiesConfig)+len(p.Sensitive.RegexesConfig)+len(p.Topics.TopicsConfig)+
		len(p.Content.FiltersConfig) == 0:
		return engine.Invalid("Guardrail must have at least one policy.")
	case len(engine.JSON(p)) > maxPolicy:
		return engine.Invalid("The policies of a guardrail can be at most %d bytes.", maxPolicy)
	}
	for _, r := range p.Sensitive.RegexesConfig {
		if _, err := compile(*r.Pattern); err != nil {
			return engine.Invalid("The pattern of %s is not valid in RE2 syntax: %v", *r.Name, err)
		}
	}
	for _, e := range p.Sensitive.PiiEntitiesConfig {
		if detectors[*e.Type].pattern == nil {
			return engine.Invalid("This cloud does not detect %s. It detects: %s.", *e.Type,
				strings.Join(slices.Sorted(maps.Keys(detectors)), ", "))
		}
	}
	for _, f := range p.Content.FiltersConfig {
		if slices.Contains(slices.Concat(f.InputModalities, f.OutputModalities), "IMAGE") {
			return engine.Invalid("Content filters support only the modality TEXT.")
		}
	}
	return judges.cover(p)
}

// Verdict is what a guardrail makes of some texts.
type Verdict struct {
	// Blocked texts are replaced by Message as a whole.
	Blocked, Masked bool
	Message         string
	// Texts have placeholders for what is anonymized.
	Texts      []string
	Assessment rt.GuardrailAssessment
}

// Intervened reports whether anything was blocked or masked.
func (v *Verdict) Intervened() bool { return v.Blocked || v.Masked }

// Scope says what is assessed.
type Scope struct {
	// Output is true of a model's answer, and false of a prompt.
	Output bool
	// Full also lists the topics and content filters that have detected nothing.
	Full bool
}

// assessment is one application of a policy.
type assessment struct {
	Scope
	Verdict
}

// action returns what a rule does in this direction, "" if it is disabled.
func (a *assessment) action(usual string, in, out *string, inEnabled, outEnabled *bool) string {
	chosen, enabled := in, inEnabled
	if a.Output {
		chosen, enabled = out, outEnabled
	}
	if enabled != nil && !*enabled {
		return ""
	}
	return cmp.Or(resource.Value(chosen), usual)
}

// take notes the action of a rule that has been evaluated, and returns its name in an assessment.
func (a *assessment) take(action string, detected bool) *string {
	switch {
	case detected && action == block:
		a.Blocked = true
		return new(blocked)
	case detected && action == anonymize:
		a.Masked = true
		return new(anonymized)
	}
	return new(none)
}

// Apply assesses texts.
func (p *Policy) Apply(ctx context.Context, judges Judges, scope Scope, texts []string) (*Verdict, error) {
	began, whole := time.Now(), strings.Join(texts, "\n")
	if len(whole) > maxText {
		return nil, engine.Invalid("A guardrail assesses at most %d bytes of text at a time.", maxText)
	}
	if err := judges.cover(p); err != nil {
		return nil, err
	}
	a := &assessment{scope, Verdict{Message: p.BlockedInput, Texts: slices.Clone(texts)}}
	if scope.Output {
		a.Message = p.BlockedOutput
	}
	a.words(p.Words, whole)
	if err := a.sensitive(ctx, p.Sensitive); err != nil {
		return nil, err
	}
	if err := a.topics(ctx, p.Topics.TopicsConfig, judges.Topics, whole); err != nil {
		return nil, err
	}
	if err := a.content(ctx, p.Content.FiltersConfig, judges.Content, whole); err != nil {
		return nil, err
	}
	a.Assessment.InvocationMetrics = p.metrics(int32(utf8.RuneCountInString(strings.Join(texts, ""))), time.Since(began))
	return &a.Verdict, nil
}

func (p *Policy) metrics(characters int32, took time.Duration) *rt.GuardrailInvocationMetrics {
	const unit = 1000 // characters
	units := func(rules int) *int32 { return new(int32(min(rules, 1)) * ((characters + unit - 1) / unit)) }
	return &rt.GuardrailInvocationMetrics{
		GuardrailProcessingLatency: new(took.Milliseconds()),
		GuardrailCoverage: &rt.GuardrailCoverage{
			TextCharacters: &rt.GuardrailTextCharactersCoverage{Guarded: &characters, Total: &characters},
		},
		Usage: &rt.GuardrailUsage{
			WordPolicyUnits: units(p.wordRules()), TopicPolicyUnits: units(len(p.Topics.TopicsConfig)),
			ContentPolicyUnits: units(len(p.Content.FiltersConfig)), ContextualGroundingPolicyUnits: units(0),
			SensitiveInformationPolicyUnits:     units(len(p.Sensitive.PiiEntitiesConfig)),
			SensitiveInformationPolicyFreeUnits: units(len(p.Sensitive.RegexesConfig)),
		},
	}
}
