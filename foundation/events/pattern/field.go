package pattern

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// field is the list of alternatives that a pattern gives for one path.
type field struct {
	exact         map[scalar]bool
	tests         []func(scalar) bool
	acceptsAbsent bool
	usedBy        combinations

	// The rest is for limits.
	level        int
	alternatives int
	comparisons  int
	negations    int
	wildcards    []int // the number of stars in each wildcard expression
}

func (f *field) accepts(v scalar) bool {
	if f.exact[v] {
		return true
	}
	for _, test := range f.tests {
		if test(v) {
			return true
		}
	}
	return false
}

func compileField(alternatives []value) (*field, error) {
	if len(alternatives) == 0 {
		return nil, invalid("Empty arrays are not allowed")
	}
	f := &field{exact: map[scalar]bool{}, alternatives: len(alternatives)}
	for _, alternative := range alternatives {
		switch alternative.kind {
		case kindArray:
			return nil, invalid("Match value must be String, number, true, false, or null")
		case kindObject:
			if err := f.addExpression(alternative); err != nil {
				return nil, err
			}
		default:
			f.exact[alternative.scalar] = true
		}
	}
	return f, nil
}

// operand returns the only member of a match expression. Its key is the operator.
func operand(expression value, what string) (value, error) {
	switch len(expression.items) {
	case 0:
		return value{}, invalid("%s expression name not found", what)
	case 1:
		return expression.items[0], nil
	}
	return value{}, invalid("Only one key allowed in match expression")
}

func (f *field) addExpression(expression value) error {
	arg, err := operand(expression, "Match")
	if err != nil {
		return err
	}
	f.comparisons++
	var test func(scalar) bool
	switch arg.key {
	case "exists":
		if arg.kind != kindBool {
			return invalid("exists match pattern must be either true or false.")
		}
		if arg.text == "false" {
			f.acceptsAbsent = true
			return nil
		}
		test = func(scalar) bool { return true }
	case "exactly":
		if arg.kind != kindString {
			return invalid("exact match pattern must be a string")
		}
		f.exact[arg.scalar] = true
		return nil
	case "prefix", "suffix":
		if arg.kind == kindObject {
			test, err = compileFoldedAffix(arg)
		} else {
			test, err = f.compileString(arg.key, arg)
		}
	case "equals-ignore-case", "wildcard":
		test, err = f.compileString(arg.key, arg)
	case "numeric":
		test, err = compileNumeric(arg)
	case "cidr":
		test, err = compileCIDR(arg)
	case "anything-but":
		test, err = f.compileAnythingBut(arg)
	default:
		return invalid("Unrecognized match type %s", arg.key)
	}
	f.tests = append(f.tests, test)
	return err
}

func onStrings(test func(string) bool) func(scalar) bool {
	return func(v scalar) bool { return v.kind == kindString && test(v.text) }
}

func (f *field) compileString(operator string, arg value) (func(scalar) bool, error) {
	if arg.kind != kindString {
		return nil, invalid("%s match pattern must be a string", operator)
	}
	want := arg.text
	switch operator {
	case "prefix":
		return onStrings(func(s string) bool { return strings.HasPrefix(s, want) }), nil
	case "suffix":
		return onStrings(func(s string) bool { return strings.HasSuffix(s, want) }), nil
	case "equals-ignore-case":
		return onStrings(func(s string) bool { return strings.EqualFold(s, want) }), nil
	}
	w, err := parseWildcard(want)
	if err != nil {
		return nil, err
	}
	f.wildcards = append(f.wildcards, len(w)-1)
	return onStrings(w.matches), nil
}

// compileFoldedAffix compiles {"prefix": {"equals-ignore-case": ...}} and the same form of "suffix".
func compileFoldedAffix(affix value) (func(scalar) bool, error) {
	what, has := "Prefix", hasPrefixFold
	if affix.key == "suffix" {
		what, has = "Suffix", hasSuffixFold
	}
	arg, err := operand(affix, what)
	if err != nil {
		return nil, err
	}
	if arg.key != "equals-ignore-case" {
		return nil, invalid("Unsupported %s pattern: %s", affix.key, arg.key)
	}
	if arg.kind != kindString {
		return nil, invalid("equals-ignore-case match pattern must be a string")
	}
	want := arg.text
	return onStrings(func(s string) bool { return has(s, want) }), nil
}

func (f *field) compileAnythingBut(arg value) (func(scalar) bool, error) {
	f.negations++
	var excluded *field
	var err error
	switch arg.kind {
	case kindString, kindNumber:
		excluded, err = excludedValues([]value{arg})
	case kindArray:
		excluded, err = excludedValues(arg.items)
	case kindObject:
		excluded, err = f.excludedStrings(arg)
	default:
		err = invalid("Value of anything-but must be an array or single string/number value.")
	}
	if err != nil {
		return nil, err
	}
	return func(v scalar) bool { return !excluded.accepts(v) }, nil
}

func excludedValues(list []value) (*field, error) {
	for _, item := range list {
		if item.kind != kindString && item.kind != kindNumber {
			return nil, invalid("Inside anything but list, start|null|boolean is not supported.")
		}
		if item.kind != list[0].kind {
			return nil, invalid("Inside anything but list, either all values are number or string, " +
				"mixed type is not supported")
		}
	}
	return compileField(list)
}

// excludedStrings compiles the expression inside "anything-but", whose operand is a string or a list of strings.
func (f *field) excludedStrings(expression value) (*field, error) {
	arg, err := operand(expression, "Anything-But")
	if err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"prefix", "suffix", "equals-ignore-case", "wildcard"}, arg.key) {
		return nil, invalid("Unsupported anything-but pattern: %s", arg.key)
	}
	list := []value{arg}
	if arg.kind == kindArray {
		list = arg.items
	}
	if len(list) == 0 {
		return nil, invalid("Empty arrays are not allowed")
	}
	isAffix := arg.key == "prefix" || arg.key == "suffix"
	excluded := &field{}
	for _, item := range list {
		switch {
		case isAffix && item.kind != kindString:
			return nil, invalid("prefix/suffix match pattern must be a string")
		case isAffix && item.text == "":
			return nil, invalid("Null prefix/suffix not allowed")
		case arg.key == "equals-ignore-case" && item.kind != kindString:
			return nil, invalid("Inside anything-but/equals-ignore-case list, " +
				"number|start|null|boolean is not supported.")
		}
		test, err := f.compileString(arg.key, item)
		if err != nil {
			return nil, err
		}
		excluded.tests = append(excluded.tests, test)
	}
	f.comparisons += len(list) - 1
	return excluded, nil
}

// compileNumeric accepts one comparison, or a lower bound followed by an upper bound.
func compileNumeric(arg value) (func(scalar) bool, error) {
	if arg.kind != kindArray {
		return nil, invalid("Value of numeric must be an array.")
	}
	terms := arg.items
	if len(terms) == 0 || terms[0].kind != kindString {
		return nil, invalid("Invalid member in numeric match: it must start with an operator")
	}
	low, high, err := numericBounds(terms)
	if err != nil {
		return nil, err
	}
	if len(terms) > 2 {
		if !strings.HasPrefix(terms[0].text, ">") {
			return nil, invalid("Too many elements in numeric expression")
		}
		if terms[2].kind != kindString {
			return nil, invalid("Bad value in numeric range: the third element must be an operator")
		}
		if terms[2].text != "<" && terms[2].text != "<=" {
			return nil, invalid("Bad numeric range operator: %s", terms[2].text)
		}
		_, high, err = numericBounds(terms[2:])
		if err != nil {
			return nil, err
		}
		if len(terms) > 4 {
			return nil, invalid("Too many terms in numeric range expression")
		}
		if terms[1].number >= terms[3].number {
			return nil, invalid("Bottom must be less than top")
		}
	}
	return func(v scalar) bool { return v.kind == kindNumber && low <= v.number && v.number <= high }, nil
}

// numericBounds returns the closed interval for the operator and the number at the start of terms.
func numericBounds(terms []value) (low, high float64, err error) {
	operator := terms[0].text
	if !slices.Contains([]string{"=", "<", "<=", ">", ">="}, operator) {
		return 0, 0, invalid("Unrecognized numeric range operator: %s", operator)
	}
	if len(terms) < 2 || terms[1].kind != kindNumber || math.IsInf(terms[1].number, 0) {
		if operator == "=" {
			operator = "equals"
		}
		return 0, 0, invalid("Value of %s must be numeric", operator)
	}
	n := terms[1].number
	inf := math.Inf(1)
	switch operator {
	case "<":
		return -inf, math.Nextafter(n, -inf), nil
	case "<=":
		return -inf, n, nil
	case ">":
		return math.Nextafter(n, inf), inf, nil
	case ">=":
		return n, inf, nil
	}
	return n, n, nil
}

func compileCIDR(arg value) (func(scalar) bool, error) {
	if arg.kind != kindString {
		return nil, invalid("cidr match pattern must be a string")
	}
	if strings.Count(arg.text, "/") != 1 {
		return nil, invalid("Malformed CIDR, one '/' required")
	}
	host, mask, _ := strings.Cut(arg.text, "/")
	bits, err := strconv.Atoi(mask)
	if err != nil {
		return nil, invalid("Malformed CIDR, mask bits must be an integer")
	}
	if bits < 0 {
		return nil, invalid("Malformed CIDR, mask bits must not be negative")
	}
	address, err := netip.ParseAddr(host)
	if err != nil || address.Zone() != "" {
		return nil, invalid("Nonstandard IP address: %s", host)
	}
	network, err := address.Prefix(bits)
	if err != nil {
		return nil, invalid("Malformed CIDR, mask bits must be at most %d", address.BitLen())
	}
	const longestAddress = 45
	return onStrings(func(s string) bool {
		if len(s) > longestAddress {
			return false
		}
		candidate, err := netip.ParseAddr(s)
		return err == nil && network.Contains(candidate)
	}), nil
}
