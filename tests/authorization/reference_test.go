package authorization

import (
	"compress/gzip"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// reference is AWS's service authorization reference, by action in lower case.
type reference map[string]action

type action struct {
	Keys  []string
	Types []resourceType
}

type resourceType struct {
	Name     string
	Required bool
	// ARN has one or more formats, separated by commas.
	ARN  string
	Keys []string
}

// wholeAction stands in findings in place of a resource type.
const wholeAction = "-"

var (
	variable    = regexp.MustCompile(`\$\{[^}]*\}`)
	keyVariable = regexp.MustCompile(`(\$\{|<|tag-key).*`)
)

func loadReference(t *testing.T) reference {
	t.Helper()
	file := testkit.Must(os.Open("testdata/reference.json.gz"))(t)
	defer file.Close()
	var actions map[string]action
	require.NoError(t, json.NewDecoder(testkit.Must(gzip.NewReader(file))(t)).Decode(&actions))
	r := reference{}
	for name, a := range actions {
		r[strings.ToLower(name)] = a
	}
	return r
}

// keyName returns a key of the reference without its variable, such as "aws:RequestTag/".
func keyName(listed string) string { return keyVariable.ReplaceAllString(listed, "") }

// keyMatches reports whether a key of a request, in lower case, is one that the reference lists.
func keyMatches(listed, key string) bool {
	name := strings.ToLower(keyName(listed))
	return key == name || len(name) < len(listed) && strings.HasPrefix(key, name)
}

// typesOf returns the action's resource types whose formats describe an ARN most exactly.
func (a action) typesOf(arn string) (best []resourceType) {
	longest := 0
	for _, typ := range a.Types {
		for format := range strings.SplitSeq(typ.ARN, ", ") {
			literals := variable.Split(format, -1)
			length := len(strings.Join(literals, ""))
			if length < longest || !strings.HasSuffix(arn, literals[len(literals)-1]) || !hasInOrder(arn, literals) {
				continue
			}
			if length > longest {
				best = nil
			}
			longest = length
			best = append(best, typ)
		}
	}
	return best
}

func hasInOrder(text string, parts []string) bool {
	for _, part := range parts {
		_, rest, found := strings.Cut(text, part)
		if !found {
			return false
		}
		text = rest
	}
	return true
}

// comparison collects the differences between the calls of one service and the reference.
type comparison struct {
	reference reference
	prefix    string // of the service's actions and keys
	// findings is true for a difference, and false for an expectation that some call has met.
	findings map[string]bool
}

// expect notes something that at least one call must show.
func (c *comparison) expect(met bool, finding ...string) {
	text := strings.Join(finding, " ")
	if _, known := c.findings[text]; met || !known {
		c.findings[text] = !met
	}
}

// compare returns the sorted findings that README.md describes.
func (r reference) compare(namespace string, operations []string, calls []recordedCall) []string {
	c := &comparison{reference: r, prefix: namespace + ":", findings: map[string]bool{}}
	for _, operation := range operations {
		c.expect(false, "uncalled", operation)
	}
	for _, call := range calls {
		c.expect(true, "uncalled", call.operation)
		if _, listed := r[strings.ToLower(call.operation)]; listed || len(call.decisions) == 0 {
			isOwn := func(d aws.Permission) bool { return strings.EqualFold(d.Action, call.operation) }
			c.expect(slices.ContainsFunc(call.decisions, isOwn), "action", call.operation)
		}
		for _, decision := range call.decisions {
			c.compareDecision(decision)
		}
	}
	maps.DeleteFunc(c.findings, func(_ string, differs bool) bool { return !differs })
	return slices.Sorted(maps.Keys(c.findings))
}

func (c *comparison) compareDecision(d aws.Permission) {
	listed, known := c.reference[strings.ToLower(d.Action)]
	c.expect(known, "unknown", d.Action)
	if !known {
		return
	}
	types := listed.typesOf(d.Resource)
	required := slices.ContainsFunc(listed.Types, func(typ resourceType) bool { return typ.Required })
	c.expect(len(types) > 0 || d.Resource == aws.AnyResource && !required, "arn", d.Action, d.Resource)
	if !strings.HasPrefix(d.Action, c.prefix) {
		return // the other service's scenarios cover its types and keys
	}
	for _, typ := range listed.Types {
		c.expect(false, "type", d.Action, typ.Name)
	}
	unlisted := maps.Clone(d.Conditions)
	types = append(types, resourceType{Name: wholeAction, Keys: listed.Keys})
	for _, typ := range types {
		c.expect(true, "type", d.Action, typ.Name)
		for _, key := range typ.Keys {
			set := false
			for have := range d.Conditions {
				if keyMatches(key, have) {
					set = true
					delete(unlisted, have)
				}
			}
			c.expect(set || isGlobalKey(strings.ToLower(key)), "unset", d.Action, typ.Name, keyName(key))
		}
	}
	for key := range unlisted {
		// The gateway gives every resource its tags under both names.
		c.expect(strings.Contains(key, ":resourcetag/"), "extra", d.Action, types[0].Name, key)
	}
}

func TestCompare_ReportsEachKindOfDifference(t *testing.T) {
	const queue = "arn:aws:sqs:us-east-1:111122223333:orders"
	call := func(operation, action, arn string, keys aws.Keys) recordedCall {
		return recordedCall{operation, []aws.Permission{{Action: action, Resource: arn, Conditions: keys}}}
	}
	findings := loadReference(t).compare("sqs", []string{"sqs:ListQueues", "sqs:GetQueueUrl"}, []recordedCall{
		call("sqs:GetQueueUrl", "sqs:GetQueueUrl", queue, aws.Keys{"aws:resourcetag/env": {"prod"}}),
		call("sqs:DeleteQueue", "sqs:DeleteQueue", aws.AnyResource, nil),
		call("sqs:PurgeQueue", "sqs:PurgeQueue", queue, aws.Keys{"sqs:size": {"1"}}),
		call("sqs:SendMessage", "sqs:Send", queue, nil),
	})
	require.Equal(t, []string{
		"action sqs:SendMessage",
		"arn sqs:DeleteQueue *",
		"extra sqs:PurgeQueue queue sqs:size",
		"type sqs:DeleteQueue queue",
		"uncalled sqs:ListQueues",
		"unknown sqs:Send",
		"unset sqs:PurgeQueue queue aws:ResourceTag/",
	}, findings)
}
