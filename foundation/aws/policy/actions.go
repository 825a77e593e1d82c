package policy

import (
	"slices"
	"strings"
)

// actionSet is an Action or NotAction element, in lower case. AWS managed policies list thousands of actions, so a
// match only visits the patterns of the action's service.
type actionSet struct {
	not   bool
	texts []string // all patterns, in the document's order
	all   bool     // one of them is "*"
	// sorted has the patterns without a wildcard, or with only a final *. globs has the rest.
	sorted []string
	globs  []glob
}

func newActionSet(not bool, texts []string) (actionSet, error) {
	set := actionSet{not: not, texts: texts, sorted: make([]string, 0, len(texts))}
	for _, text := range texts {
		switch {
		case text == "*":
			set.all = true
		case strings.ContainsAny(strings.TrimSuffix(text, "*"), "*?"):
			compiled, err := compilePattern(text, false, true, false)
			if err != nil {
				return actionSet{}, err
			}
			set.globs = append(set.globs, compiled.glob)
		default:
			set.sorted = append(set.sorted, text)
		}
	}
	slices.Sort(set.sorted)
	return set, nil
}

// lists reports whether any pattern matches the action.
func (s *actionSet) lists(action string) bool {
	if s.all || len(s.texts) == 0 {
		return true
	}
	service := action[:strings.IndexByte(action, ':')+1]
	first, _ := slices.BinarySearch(s.sorted, service)
	for _, text := range s.sorted[first:] {
		if !strings.HasPrefix(text, service) {
			break
		}
		prefix, wildcard := strings.CutSuffix(text, "*")
		if text == action || wildcard && strings.HasPrefix(action, prefix) {
			return true
		}
	}
	return slices.ContainsFunc(s.globs, func(g glob) bool { return g.match(action) })
}

// CoversAction reports whether the statement's Action or NotAction element covers an action, given in lower case.
func (s *Statement) CoversAction(action string) bool {
	return s.actions.lists(action) != s.actions.not
}
