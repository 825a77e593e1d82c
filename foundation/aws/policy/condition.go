package policy

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/big"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// operator is a condition operator taken apart.
type operator struct {
	family   string // "string", "like", "fold", "numeric", "date", "bool", "binary", "ip", "arn", "null"
	compare  int    // of numeric and date: see comparisons
	negated  bool
	ifExists bool
	each     byte // 0, 'a' ForAllValues, 'o' ForAnyValue
}

// comparisons of numbers and dates.
const (
	equal = iota
	less
	lessOrEqual
	greater
	greaterOrEqual
)

// operators has every operator without its qualifiers.
func operators() map[string]operator {
	out := map[string]operator{
		"StringEquals":              {family: "string"},
		"StringNotEquals":           {family: "string", negated: true},
		"StringEqualsIgnoreCase":    {family: "fold"},
		"StringNotEqualsIgnoreCase": {family: "fold", negated: true},
		"StringLike":                {family: "like"},
		"StringNotLike":             {family: "like", negated: true},
		"Bool":                      {family: "bool"},
		"BinaryEquals":              {family: "binary"},
		"IpAddress":                 {family: "ip"},
		"NotIpAddress":              {family: "ip", negated: true},
		"ArnEquals":                 {family: "arn"},
		"ArnLike":                   {family: "arn"},
		"ArnNotEquals":              {family: "arn", negated: true},
		"ArnNotLike":                {family: "arn", negated: true},
		"Null":                      {family: "null"},
	}
	for _, family := range []string{"Numeric", "Date"} {
		lower := strings.ToLower(family)
		out[family+"Equals"] = operator{family: lower, compare: equal}
		out[family+"NotEquals"] = operator{family: lower, compare: equal, negated: true}
		out[family+"LessThan"] = operator{family: lower, compare: less}
		out[family+"LessThanEquals"] = operator{family: lower, compare: lessOrEqual}
		out[family+"GreaterThan"] = operator{family: lower, compare: greater}
		out[family+"GreaterThanEquals"] = operator{family: lower, compare: greaterOrEqual}
	}
	return out
}

func parseOperator(name string) (operator, bool) {
	var each byte
	if rest, ok := strings.CutPrefix(name, "ForAllValues:"); ok {
		name, each = rest, 'a'
	} else if rest, ok := strings.CutPrefix(name, "ForAnyValue:"); ok {
		name, each = rest, 'o'
	}
	name, ifExists := strings.CutSuffix(name, "IfExists")
	op, ok := operators()[name]
	if op.family == "null" && (ifExists || each != 0) {
		return operator{}, false
	}
	op.ifExists, op.each = ifExists, each
	return op, ok
}

// condition is one key of one operator with its values. Which of the slices is filled depends on the
// operator's family.
type condition struct {
	operator
	key   string // in lower case
	spelt string

	patterns []*pattern // string, fold, like, and bool with variables
	arns     [][]*pattern
	wholes   []*pattern // of arns: values that are a variable or a wildcard as a whole
	numbers  []*big.Rat
	times    []time.Time
	bools    []bool
	blobs    [][]byte
	nets     []netip.Prefix
}

// add compiles one value.
func (c *condition) add(text string, variables bool) error {
	switch c.family {
	case "string", "fold", "like":
		if c.family == "fold" {
			text = strings.ToLower(text)
		}
		p, err := compilePattern(text, variables, c.family == "like", false)
		if err != nil {
			return err
		}
		c.patterns = append(c.patterns, p)
	case "arn":
		return c.addARN(text, variables)
	case "numeric":
		n, ok := number(text)
		if !ok {
			return fmt.Errorf("%q is not a number", clip(text))
		}
		c.numbers = append(c.numbers, n)
	case "date":
		t, ok := date(text)
		if !ok {
			return fmt.Errorf(
				"%q is not a date: expected ISO 8601, such as 2026-01-02T03:04:05Z, or seconds since 1970", clip(text))
		}
		c.times = append(c.times, t)
	case "bool", "null":
		if c.family == "bool" && variables && strings.Contains(text, "${") {
			p, err := compilePattern(text, true, false, false)
			c.patterns = append(c.patterns, p)
			return err
		}
		b, ok := boolean(text)
		if !ok {
			return fmt.Errorf("%q is neither true nor false", clip(text))
		}
		c.bools = append(c.bools, b)
	case "binary":
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return fmt.Errorf("%q is not valid base64", clip(text))
		}
		c.blobs = append(c.blobs, b)
	case "ip":
		n, ok := network(text)
		if !ok {
			return fmt.Errorf("%q is not an IP address or CIDR block", clip(text))
		}
		c.nets = append(c.nets, n)
	}
	return nil
}

// addARN compiles an ARN part by part, because each is compared by itself.
func (c *condition) addARN(text string, variables bool) error {
	parts := splitARN(text)
	if parts == nil {
		// "*" and a variable may stand for an ARN as a whole.
		p, err := compilePattern(text, variables, true, false)
		if err != nil {
			return err
		}
		if text != "*" && !p.hasVar {
			return fmt.Errorf("%q is not an ARN", clip(text))
		}
		c.wholes = append(c.wholes, p)
		return nil
	}
	var compiled []*pattern
	for _, part := range parts {
		p, err := compilePattern(part, variables, true, false)
		if err != nil {
			return err
		}
		compiled = append(compiled, p)
	}
	c.arns = append(c.arns, compiled)
	return nil
}

// splitARN cuts an ARN into its six parts, nil for what has fewer. The colons of a variable do not count.
func splitARN(text string) []string {
	var parts []string
	begin, depth := 0, 0
	for i := 0; i < len(text) && len(parts) < 5; i++ {
		switch {
		case strings.HasPrefix(text[i:], "${"):
			depth++
		case text[i] == '}' && depth > 0:
			depth--
		case text[i] == ':' && depth == 0:
			parts = append(parts, text[begin:i])
			begin = i + 1
		}
	}
	if len(parts) < 5 {
		return nil
	}
	return append(parts, text[begin:])
}

// holds says whether the request meets the condition, which is in a statement that denies or allows.
//
// A tag of the request or resource has many values when it is there several times, with keys that differ in case only. Any of
// them will do to deny, and all must to allow: else the one that is allowed would let in the others.
func (c *condition) holds(ctx Context, deny bool) bool {
	values, there := ctx.lookup(c.key)
	there = there && len(values) > 0
	if c.family == "null" {
		for _, absent := range c.bools {
			if absent != there {
				return true
			}
		}
		return false
	}
	if !there {
		// A negated comparison with nothing holds, as does one of all of no values.
		return c.ifExists || c.each == 'a' || c.negated && c.each == 0
	}
	all := testsEveryValue(c)
	if c.each == 0 && (strings.HasPrefix(c.key, "aws:requesttag/") || strings.Contains(c.key, ":resourcetag/")) {
		all = !deny
	}
	for _, value := range values {
		one := c.matches(value, ctx) != c.negated
		switch {
		case all:
			if !one {
				return false
			}
		case one: // any will do
			return true
		}
	}
	return all
}

// matches says whether a value of the request equals one of the condition's, without the negation.
func (c *condition) matches(value string, ctx Context) bool {
	switch c.family {
	case "string", "like", "fold":
		return c.matchesText(value, ctx)
	case "arn":
		return c.matchesARN(value, ctx)
	case "numeric":
		n, ok := number(value)
		return ok && anyOf(c.numbers, func(want *big.Rat) bool { return c.compared(n.Cmp(want)) })
	case "date":
		t, ok := date(value)
		return ok && anyOf(c.times, func(want time.Time) bool { return c.compared(t.Compare(want)) })
	case "bool":
		b, ok := boolean(value)
		return ok && (anyOf(c.bools, func(want bool) bool { return b == want }) || anyOf(c.patterns, func(p *pattern) bool {
			g, known := p.resolve(ctx, false)
			return known && lowered(g).match(strconv.FormatBool(b))
		}))
	case "binary":
		b, err := base64.StdEncoding.DecodeString(value)
		return err == nil && anyOf(c.blobs, func(want []byte) bool { return bytes.Equal(b, want) })
	case "ip":
		a, err := netip.ParseAddr(value)
		return err == nil && anyOf(c.nets, func(want netip.Prefix) bool { return want.Contains(a.Unmap()) })
	}
	return false
}

func anyOf[T any](list []T, is func(T) bool) bool {
	for _, one := range list {
		if is(one) {
			return true
		}
	}
	return false
}

func (c *condition) matchesText(value string, ctx Context) bool {
	if c.family == "fold" {
		value = strings.ToLower(value)
	}
	return anyOf(c.patterns, func(p *pattern) bool {
		g, ok := p.resolve(ctx, false)
		if ok && c.family == "fold" && p.hasVar {
			g = lowered(g)
		}
		return ok && g.match(value)
	})
}

// lowered is a glob in lower case, for the values of variables in it.
func lowered(g glob) glob {
	out := make(glob, len(g))
	for i, unit := range g {
		if unit >= 'A' && unit <= 'Z' {
			unit += 'a' - 'A'
		}
		out[i] = unit
	}
	return out
}

func (c *condition) matchesARN(value string, ctx Context) bool {
	parts := splitARN(value)
	if parts == nil {
		return false
	}
	resolved := func(p *pattern, text string) bool {
		g, ok := p.resolve(ctx, false)
		return ok && g.match(text)
	}
	return anyOf(c.arns, func(want []*pattern) bool {
		for i, part := range want {
			if !resolved(part, parts[i]) {
				return false
			}
		}
		return true
	}) || anyOf(c.wholes, func(p *pattern) bool { return resolved(p, value) })
}

func (c *condition) compared(order int) bool {
	switch c.compare {
	case less:
		return order < 0
	case lessOrEqual:
		return order <= 0
	case greater:
		return order > 0
	case greaterOrEqual:
		return order >= 0
	}
	return order == 0
}

// number reads a decimal number of bounded size.
func number(text string) (*big.Rat, bool) {
	if len(text) == 0 || len(text) > 64 || strings.Trim(text, "0123456789.+-") != "" {
		return nil, false
	}
	return new(big.Rat).SetString(text)
}

// date reads a W3C ISO 8601 date or seconds since 1970.
func date(text string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02", "2006-01", "2006"} {
		if layout == "2006" && len(text) != 4 {
			continue
		}
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(seconds, 0), err == nil
}

func boolean(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true":
		return true, true
	case "false":
		return false, true
	}
	return false, false
}

// network reads an address or a block.
func network(text string) (netip.Prefix, bool) {
	if addr, err := netip.ParseAddr(text); err == nil {
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()), addr.Zone() == ""
	}
	prefix, err := netip.ParsePrefix(text)
	return prefix.Masked(), err == nil
}
