package lifecycle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	maxRules       = 50
	byCount, byAge = "imageCountMoreThan", "sinceImagePushed"
)

// Policy is a valid lifecycle policy.
type Policy struct{ rules []rule }

type rule struct {
	RulePriority int32
	Description  string
	Selection    selection
	Action       struct{ Type string }
}

type selection struct {
	TagStatus                     string
	TagPrefixList, TagPatternList []string
	StorageClass                  string
	CountType, CountUnit          string
	CountNumber                   int
}

// Parse reads a policy. Its errors are for users.
func Parse(text string) (Policy, error) {
	var document struct{ Rules []rule }
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&document); err != nil {
		return Policy{}, err
	}
	rules := document.Rules
	if !json.Valid([]byte(text)) || len(rules) == 0 || len(rules) > maxRules {
		return Policy{}, fmt.Errorf("a policy must be one JSON object with 1 to %d rules", maxRules)
	}
	slices.SortFunc(rules, func(a, b rule) int { return cmp.Compare(a.RulePriority, b.RulePriority) })
	for i, r := range rules {
		if err := cmp.Or(r.check(rules[:i]), r.Selection.check()); err != nil {
			return Policy{}, fmt.Errorf("rule %d: %w", r.RulePriority, err)
		}
	}
	return Policy{rules}, nil
}

func (r rule) check(earlier []rule) error {
	switch {
	case r.RulePriority < 1:
		return errors.New("rulePriority must be at least 1")
	case r.Action.Type != "expire":
		return errors.New("the action's type must be expire")
	}
	for _, e := range earlier {
		switch {
		case e.RulePriority == r.RulePriority:
			return errors.New("rulePriority must be unique")
		case e.Selection.TagStatus == "any":
			return errors.New("the rule with tagStatus any must have the highest rulePriority")
		case e.Selection.TagStatus == r.Selection.TagStatus && slices.Equal(e.Selection.patterns(), r.Selection.patterns()):
			return fmt.Errorf("it selects the same images as rule %d", e.RulePriority)
		}
	}
	return nil
}

func (s selection) check() error {
	malformed := func(pattern string) bool {
		return pattern == "" || strings.Count(pattern, "*") > 4 || strings.ContainsAny(pattern, `?[\`)
	}
	switch {
	case s.TagStatus != "tagged" && s.TagStatus != "untagged" && s.TagStatus != "any":
		return errors.New("tagStatus must be tagged, untagged or any")
	case (s.TagStatus == "tagged") != (len(s.patterns()) > 0) || len(s.TagPrefixList) > 0 && len(s.TagPatternList) > 0:
		return errors.New("tagPrefixList or tagPatternList is required for, and only valid with, tagStatus tagged")
	case slices.ContainsFunc(s.patterns(), malformed) || strings.Contains(strings.Join(s.TagPrefixList, ""), "*"):
		return errors.New("a pattern must be a tag with at most four wildcards (*); a prefix cannot have any")
	case s.StorageClass != "" && s.StorageClass != "standard":
		return errors.New("storageClass must be standard")
	case s.CountType != byCount && s.CountType != byAge:
		return errors.New("countType must be " + byCount + " or " + byAge)
	case s.CountType == byAge && s.CountUnit != "days" || s.CountType == byCount && s.CountUnit != "":
		return errors.New(byAge + ", and only that countType, requires countUnit days")
	case s.CountNumber < 1:
		return errors.New("countNumber must be at least 1")
	}
	return nil
}

func (s selection) patterns() []string {
	patterns := slices.Clone(s.TagPatternList)
	for _, prefix := range s.TagPrefixList {
		patterns = append(patterns, prefix+"*")
	}
	slices.Sort(patterns)
	return patterns
}

// selects wants a tag for each of the patterns.
func (s selection) selects(patterns [][]string, tags []string) bool {
	for _, pattern := range patterns {
		if !slices.ContainsFunc(tags, func(tag string) bool { return matchParts(pattern, tag) }) {
			return false
		}
	}
	return s.TagStatus != "untagged" || len(tags) == 0
}

// matchParts is a faster Match for a valid pattern that is split at its wildcards.
func matchParts(parts []string, tag string) bool {
	last := len(parts) - 1
	if last == 0 {
		return tag == parts[0]
	}
	rest, found := strings.CutPrefix(tag, parts[0])
	for i := 1; found && i < last; i++ {
		_, rest, found = strings.Cut(rest, parts[i])
	}
	return found && strings.HasSuffix(rest, parts[last])
}

// Match reports whether a tag matches a pattern with wildcards (*).
func Match(pattern, tag string) bool {
	matched, _ := path.Match(pattern, tag) // a malformed pattern matches nothing
	return matched
}

// Image is what a policy goes by.
type Image struct {
	Digest string
	Tags   []string
	Pushed time.Time
}

// Expired returns the priority of the rule that expires an image, by digest. A rule counts all images that it selects,
// but expires none that an earlier rule selects.
func (p Policy) Expired(images []Image, now time.Time) map[string]int32 {
	expired, _ := p.ExpiredContext(context.Background(), images, now) // fails only when its context ends
	return expired
}

// ExpiredContext is Expired that stops when ctx ends.
func (p Policy) ExpiredContext(ctx context.Context, images []Image, now time.Time) (map[string]int32, error) {
	images = slices.SortedStableFunc(slices.Values(images), func(a, b Image) int { return b.Pushed.Compare(a.Pushed) })
	expired, decided := map[string]int32{}, map[string]bool{}
	for _, r := range p.rules {
		s, count := r.Selection, 0
		var patterns [][]string
		for _, pattern := range slices.Compact(s.patterns()) {
			patterns = append(patterns, strings.Split(pattern, "*"))
		}
		for _, image := range images {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			if !s.selects(patterns, image.Tags) {
				continue
			}
			count++
			over := count > s.CountNumber
			if s.CountType == byAge {
				over = now.Sub(image.Pushed).Hours() > 24*float64(s.CountNumber)
			}
			if over && !decided[image.Digest] {
				expired[image.Digest] = r.RulePriority
			}
			decided[image.Digest] = true
		}
	}
	return expired, nil
}
