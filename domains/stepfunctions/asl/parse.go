package asl

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
)

const (
	maxDiagnostics = 200 // of each severity
	maxNesting     = 50  // of Map and Parallel states
	maxNameLength  = 80
	maxQuotedBytes = 1024 // of a message or a location

	// TestedStateName is AWS's name for the state in TestState.
	TestedStateName = "StateName"
)

// Parse compiles a state machine. The definition is nil if any diagnostic is an error.
func Parse(text string, options Options) (*Definition, Diagnostics) {
	return newParser(options).machine(text)
}

// ParseStored compiles a state machine that some release has accepted, without the checks that only guard creation.
// It returns nil if this release cannot run the definition, for example because of an unknown field.
func ParseStored(text string) *Definition {
	p := newParser(Options{})
	p.stored = true
	definition, _ := p.machine(text)
	return definition
}

func (p *parser) machine(text string) (*Definition, Diagnostics) {
	if root := p.document(text); root != nil {
		p.jsonata = root.enum("QueryLanguage", "JSONPath", "JSONata") == "JSONata"
		root.enum("Version", "1.0")
		p.definition.TimeoutSeconds = root.integer("TimeoutSeconds", 0, 0, MaxSeconds)
		p.definition.StartAt = p.graph(root, &scope{})
	}
	return p.finish()
}

// ParseState compiles a single state as the first state of a definition. Its transitions need no targets.
func ParseState(text string, options Options) (*Definition, Diagnostics) {
	p := newParser(options)
	if root := p.document(text); root != nil {
		root.location = "/States/" + TestedStateName
		p.definition.StartAt = TestedStateName
		p.state(TestedStateName, root, &scope{})
	}
	return p.finish()
}

type parser struct {
	options     Options
	stored      bool
	definition  *Definition
	jsonata     bool // the state machine's query language
	assignments []assignment
	errors      Diagnostics
	warnings    Diagnostics
}

// scope is the top level of a state machine, a branch or an item processor.
type scope struct {
	outer   *scope
	owner   *State
	depth   int
	targets []target
	hasEnd  bool
}

// target is a reference to a state.
type target struct {
	name     string
	location string
}

type variable struct {
	scope *scope
	name  string
}

type assignment struct {
	variable
	location string
}

func newParser(options Options) *parser {
	return &parser{options: options, definition: &Definition{States: map[string]*State{}}}
}

func (p *parser) finish() (*Definition, Diagnostics) {
	p.checkShadowing()
	if len(p.errors) > 0 {
		return nil, append(p.errors, p.warnings...)
	}
	return p.definition, p.warnings
}

func (p *parser) add(diagnostic Diagnostic) {
	list := &p.errors
	if diagnostic.Severity == SeverityWarning {
		list = &p.warnings
	}
	if len(*list) < maxDiagnostics {
		diagnostic.Message = shorten(diagnostic.Message)
		*list = append(*list, diagnostic)
	}
}

// rejectNew reports an error unless the definition is stored. Every check that rejects what a release has accepted
// must use it, or an upgrade would fail running executions.
func (p *parser) rejectNew(code, location, format string, args ...any) {
	if !p.stored {
		p.report(code, location, format, args...)
	}
}

// report adds an error that also applies to stored definitions. See rejectNew before adding a check.
func (p *parser) report(code, location, format string, args ...any) {
	p.add(Diagnostic{Severity: SeverityError, Code: code, Location: location, Message: fmt.Sprintf(format, args...)})
}

func (p *parser) invalid(location, format string, args ...any) {
	p.report(CodeSchema, location, format, args...)
}

func (p *parser) warn(code, location, message string) {
	p.add(Diagnostic{Severity: SeverityWarning, Code: code, Location: location, Message: message})
}

// shorten bounds a text that quotes the definition.
func shorten(text string) string {
	if len(text) <= maxQuotedBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxQuotedBytes], "") + "..."
}

// reportSyntax reports invalid JSON in terms of characters, whereas the decoder counts and quotes bytes.
func (p *parser) reportSyntax(text string, err error) {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		p.report(CodeInvalidJSON, "", "%v", err)
		return
	}
	before := text[:min(int(syntax.Offset), len(text))]
	line := strings.Count(before, "\n") + 1
	column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	location := fmt.Sprintf("[line: %d, column: %d]", line, column)
	switch char, size := utf8.DecodeLastRuneInString(before); {
	case char == '\ufeff':
		p.report(CodeInvalidJSON, location, "unexpected byte order mark (U+FEFF)")
	case size > 1:
		p.report(CodeInvalidJSON, location, "invalid character %#U", char)
	default:
		p.report(CodeInvalidJSON, location, "%v", err)
	}
}

// document decodes the text, and returns nil unless it is an object.
func (p *parser) document(text string) *object {
	p.definition.Size = len(text)
	value, err := jsonvalue.Parse(text)
	if err != nil && strings.TrimSpace(text) != "" {
		p.reportSyntax(text, err)
		return nil
	}
	if value.Kind() != jsonvalue.KindObject {
		p.invalid("", "Definition must be a valid JSON object")
		return nil
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	p.checkRepeatedStates(decoder, "/")
	return p.object(value, "/")
}

// checkRepeatedStates finds repeated keys of States objects, which decoding hides. The text is known to be valid.
func (p *parser) checkRepeatedStates(decoder *json.Decoder, location string) {
	opening, _ := decoder.Token()
	if _, ok := opening.(json.Delim); !ok {
		return
	}
	seen := map[string]bool{}
	for i := 0; decoder.More(); i++ {
		if opening == json.Delim('[') {
			p.checkRepeatedStates(decoder, indexed(location, i))
			continue
		}
		token, _ := decoder.Token()
		key, _ := token.(string)
		if seen[key] && strings.HasSuffix(location, "/States") {
			p.rejectNew(CodeDuplicateState, below(location, key), "Duplicate State name: %s", key)
		}
		seen[key] = true
		p.checkRepeatedStates(decoder, below(location, key))
	}
	_, _ = decoder.Token()
}

// graph compiles the states of a scope, and returns the name of the first.
func (p *parser) graph(o *object, s *scope) string {
	if s.depth > maxNesting {
		p.report(CodeTooDeep, o.location, "States cannot be nested more than %d levels deep", maxNesting)
		return ""
	}
	if !o.require("States", "StartAt") {
		return ""
	}
	errorsBefore := len(p.errors)
	start, _ := o.text("StartAt")
	s.targets = append(s.targets, target{start, o.at("StartAt")})
	states, _ := o.typed("States", jsonvalue.KindObject)
	o.rejectUnread()
	for _, member := range states.Members() {
		if state := p.object(member.Value, below(o.at("States"), member.Key)); state != nil {
			p.state(member.Key, state, s)
		}
	}
	// The transitions of an invalid state are unknown.
	if len(p.errors) == errorsBefore {
		p.checkTransitions(states, o.at("States"), s)
	}
	return start
}

func (p *parser) checkTransitions(states jsonvalue.Value, location string, s *scope) {
	reached := map[string]bool{}
	for _, member := range states.Members() {
		reached[member.Key] = false
	}
	for _, target := range s.targets {
		if _, ok := reached[target.name]; ok {
			reached[target.name] = true
		} else {
			p.report(CodeMissingTarget, target.location, "Missing 'Next' target: %s", target.name)
		}
	}
	for _, member := range states.Members() {
		if !reached[member.Key] {
			p.rejectNew(CodeMissingTarget, below(location, member.Key), "State %q is not reachable.", member.Key)
		}
	}
	if !s.hasEnd {
		p.rejectNew(CodeMissingEnd, location, "Workflow has no terminal state")
	}
}

func (p *parser) checkStateName(name, location string) {
	switch {
	case utf8.RuneCountInString(name) > maxNameLength:
		p.rejectNew(CodeInvalidStateName, location, "Invalid State name: it exceeds the 80-character limit")
	case name == "" || strings.ContainsFunc(name, unicode.IsControl):
		p.rejectNew(CodeInvalidStateName, location, "Invalid State name: it is empty or contains a control character")
	}
	if p.definition.States[name] != nil {
		p.report(CodeDuplicateState, location, "Duplicate State name: %s", name)
	}
}

// checkShadowing rejects assignments to the variables of outer scopes.
func (p *parser) checkShadowing() {
	assigned := map[variable]bool{}
	for _, a := range p.assignments {
		assigned[a.variable] = true
	}
	for _, a := range p.assignments {
		for outer := a.scope.outer; outer != nil; outer = outer.outer {
			if assigned[variable{outer, a.name}] {
				p.rejectNew(CodeDuplicateVariable, a.location,
					"The variable name '%s' was already defined in a parent scope", a.name)
				break
			}
		}
	}
}
