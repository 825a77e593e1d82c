package guardrail

import (
	"cmp"
	"context"
	"errors"
	"net"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/domains/ochre/engine"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	rt "github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/bounds"
)

const (
	maxMatches = 10_000
	// maxInstructions bounds a compiled pattern, and so the time for each byte of a text.
	maxInstructions = 1000
	matchTimeout    = 10 * time.Second
)

// detector finds one kind of personal data. The match is the pattern's group "it" if there is one.
type detector struct {
	pattern *regexp.Regexp
	// valid rules out what only looks like it; nil accepts all.
	valid func(match string) bool
}

// labelled finds values that can be told only by the words before them.
func labelled(label, value string) detector {
	return detector{pattern: regexp.MustCompile(`\b(?i:(?:` + label + `)(?: number| code| no\.)?(?: is)?)[\s:=#"']+(?P<it>` + value + `)`)}
}

// stated is labelled for values without a shape, where "password reset" must not match.
func stated(label string) detector {
	return detector{pattern: regexp.MustCompile(`(?i)\b(?:` + label + `)"?(?: is:? |\s*[:=])\s*(?P<it>\S+)`)}
}

var detectors = map[string]detector{
	"AGE":                        {pattern: regexp.MustCompile(`(?i)\b(?P<it>\d{1,3})[ -]years?[ -]old\b`)},
	"AWS_ACCESS_KEY":             {pattern: regexp.MustCompile(`\bA[KS]IA[A-Z0-9]{16}\b`)},
	"AWS_SECRET_KEY":             {regexp.MustCompile(`[A-Za-z0-9/+]{40,}`), isSecretKey},
	"CA_SOCIAL_INSURANCE_NUMBER": {regexp.MustCompile(`\b\d{3}[ -]?\d{3}[ -]?\d{3}\b`), luhn},
	"CREDIT_DEBIT_CARD_CVV":      labelled(`cv[vc]2?|security code`, `\d{3,4}\b`),
	"CREDIT_DEBIT_CARD_EXPIRY":   labelled(`exp(?:ires|iry|iration)?(?: date| on)?`, `\d\d?/\d{2,4}\b`),
	"CREDIT_DEBIT_CARD_NUMBER": {
		regexp.MustCompile(`\b(?:\d{13,19}|\d{4}(?:[ -]\d{4}){3}|\d{4}[ -]\d{6}[ -]\d{4,5})\b`), luhn},
	"EMAIL": {pattern: regexp.MustCompile(`[\pL\d._%+-]+@[\pL\d-]+(?:\.[\pL\d-]+)+`)},
	"INTERNATIONAL_BANK_ACCOUNT_NUMBER": {
		regexp.MustCompile(`\b[A-Z]{2}\d\d(?: ?[A-Z\d]{4}){2,7}(?: ?[A-Z]?\d{1,3})?\b`), isIBAN},
	"IP_ADDRESS":  {regexp.MustCompile(`(?i)\b(?:\d{1,3}(?:\.\d{1,3}){3}|[\da-f]{1,4}(?::[\da-f]{0,4}){2,7})\b`), isAddress},
	"MAC_ADDRESS": {pattern: regexp.MustCompile(`(?i)\b[\da-f]{2}(?:[:-][\da-f]{2}){5}\b`)},
	"PASSWORD":    stated(`password|passphrase|passwd`),
	"PHONE": {pattern: regexp.MustCompile(
		`\+\d(?:[ ().-]{0,2}\d){7,14}\b|(?:\(\d{3}\) ?|\b\d{3}[ .-]?)\d{3}[ .-]?\d{4}\b|\b0\d{1,4}[ -]\d{3,4}[ -]?\d{3,4}\b`)},
	"PIN":                          labelled(`pin`, `\d{4,8}\b`),
	"SWIFT_CODE":                   labelled(`swift|bic`, `[A-Z]{6}[A-Z\d]{2}(?:[A-Z\d]{3})?\b`),
	"UK_NATIONAL_INSURANCE_NUMBER": {pattern: regexp.MustCompile(`\b[A-Z]{2}(?: ?\d\d){3} ?[A-D]\b`)},
	"URL":                          {pattern: regexp.MustCompile(`(?i)\b(?:https?://|www\.)[^\s<>"]*[^\s<>".,;:!?)]`)},
	"USERNAME":                     stated(`user ?name`),
	"US_BANK_ACCOUNT_NUMBER":       labelled(`account`, `\d{8,17}\b`),
	"US_BANK_ROUTING_NUMBER":       labelled(`routing|aba`, `\d{9}\b`),
	"US_PASSPORT_NUMBER":           labelled(`passport`, `[A-Z\d]\d{5,8}\b`),
	"US_SOCIAL_SECURITY_NUMBER":    {pattern: regexp.MustCompile(`\b[0-8]\d\d[ -]\d\d[ -]\d{4}\b`)},

	"US_INDIVIDUAL_TAX_IDENTIFICATION_NUMBER": {pattern: regexp.MustCompile(`\b9\d\d[ -][5-9]\d[ -]\d{4}\b`)},
	"VEHICLE_IDENTIFICATION_NUMBER":           {pattern: regexp.MustCompile(`\b[A-HJ-NPR-Z\d][A-HJ-NPR-Z][A-HJ-NPR-Z\d]{11}\d{4}\b`)},
}

func isSecretKey(s string) bool {
	return len(s) == 40 && s != strings.ToLower(s) && s != strings.ToUpper(s)
}

func isAddress(s string) bool { return net.ParseIP(s) != nil }

func luhn(s string) bool {
	sum, factor := 0, 1
	for _, c := range slices.Backward([]byte(s)) {
		if c >= '0' && c <= '9' {
			n := int(c-'0') * factor
			sum, factor = sum+n/10+n%10, 3-factor
		}
	}
	return sum%10 == 0
}

func isIBAN(s string) bool {
	rest := 0
	for _, c := range s[4:] + s[:4] {
		if c >= 'A' {
			rest = (rest*100 + int(c-'A') + 10) % 97
		} else if c != ' ' {
			rest = (rest*10 + int(c-'0')) % 97
		}
	}
	return rest == 1
}

// custom is a user's pattern as group 1. Finding all its matches can take quadratic time, so they are found one by
// one: later begins with the character before, which anchors and word boundaries need.
type custom struct{ first, later *regexp.Regexp }

func compile(pattern string) (c custom, err error) {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return c, err
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxInstructions {
		return c, errors.New("too many repetitions")
	}
	if c.first, err = regexp.Compile("(" + pattern + ")"); err == nil {
		c.later, err = regexp.Compile("(?s:.)(" + pattern + ")")
	}
	return c, err
}

func (c custom) find(ctx context.Context, text string) (spans []span) {
	for pattern, base := c.first, 0; len(spans) <= maxMatches && ctx.Err() == nil; pattern = c.later {
		at := pattern.FindReaderSubmatchIndex(bounds.Runes(ctx, text[base:]))
		if at == nil {
			break
		}
		s := span{from: base + at[2], to: base + at[3]}
		if base = s.to; s.to > s.from {
			_, size := utf8.DecodeLastRuneInString(text[:base])
			spans, base = append(spans, s), base-size
		}
	}
	return spans
}

func (d detector) find(_ context.Context, text string) (spans []span) {
	group := max(0, d.pattern.SubexpIndex("it"))
	for _, at := range d.pattern.FindAllStringSubmatchIndex(text, -1) {
		if s := (span{from: at[2*group], to: at[2*group+1]}); d.valid == nil || d.valid(text[s.from:s.to]) {
			spans = append(spans, s)
		}
	}
	return spans
}

// rule finds matches and says what to do about them.
type rule struct {
	find         func(context.Context, string) []span
	name, action string
	report       func(match, action *string)
}

// span is a part of a text that is replaced by {name}.
type span struct {
	from, to int
	name     string
}

func (a *assessment) sensitive(ctx context.Context, policy api.GuardrailSensitiveInformationPolicyConfig) error {
	var found rt.GuardrailSensitiveInformationPolicyAssessment
	var rules []rule
	for _, e := range policy.PiiEntitiesConfig {
		d, action := detectors[*e.Type], a.action(*e.Action, e.InputAction, e.OutputAction, e.InputEnabled, e.OutputEnabled)
		rules = append(rules, rule{d.find, *e.Type, action, func(match, taken *string) {
			found.PiiEntities = append(found.PiiEntities,
				rt.GuardrailPiiEntityFilter{Type: e.Type, Match: match, Action: taken, Detected: new(true)})
		}})
	}
	for _, r := range policy.RegexesConfig {
		pattern, err := compile(*r.Pattern)
		if err != nil {
			return err
		}
		action := a.action(*r.Action, r.InputAction, r.OutputAction, r.InputEnabled, r.OutputEnabled)
		rules = append(rules, rule{pattern.find, *r.Name, action, func(match, taken *string) {
			found.Regexes = append(found.Regexes,
				rt.GuardrailRegexFilter{Name: r.Name, Regex: r.Pattern, Match: match, Action: taken, Detected: new(true)})
		}})
	}
	err := a.enforce(ctx, slices.DeleteFunc(rules, func(r rule) bool { return r.action == "" }))
	if len(found.PiiEntities)+len(found.Regexes) > 0 {
		a.Assessment.SensitiveInformationPolicy = &found
	}
	return err
}

func (a *assessment) enforce(ctx context.Context, rules []rule) error {
	tooMuch := engine.Invalid("The patterns find more than %d matches in the text, or take more than %s.", maxMatches, matchTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, matchTimeout, tooMuch)
	defer cancel()
	left := maxMatches
	for i, text := range a.Texts {
		var masked []span
		for _, r := range rules {
			matches := r.find(ctx, text)
			if left -= len(matches); left < 0 || ctx.Err() != nil {
				return cmp.Or[error](context.Cause(ctx), tooMuch)
			}
			for _, s := range matches {
				r.report(new(text[s.from:s.to]), a.take(r.action, true))
				if r.action == anonymize {
					masked = append(masked, span{s.from, s.to, r.name})
				}
			}
		}
		a.Texts[i] = mask(text, masked)
	}
	return nil
}

// mask replaces spans. Those that overlap become one, so that no part of either stays.
func mask(text string, spans []span) string {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Or(a.from-b.from, b.to-a.to) })
	var out strings.Builder
	done := 0
	for _, s := range spans {
		if s.from >= done {
			out.WriteString(text[done:s.from] + "{" + s.name + "}")
		}
		done = max(done, s.to)
	}
	return out.String() + text[done:]
}
