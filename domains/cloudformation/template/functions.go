package template

import (
	"encoding/base64"
	"math/big"
	"net/netip"
	"strconv"
	"strings"
)

// apply calls a function whose arguments are evaluated and known.
func (e *evaluator) apply(function string, args []any) (any, error) {
	switch function {
	case "Fn::Join":
		return e.join(args)
	case "Fn::Equals":
		return equal(args[0], args[1]), nil
	case "Fn::ToJsonString":
		return e.toJSON(args[0])
	case "Fn::Contains", "Fn::EachMemberEquals", "Fn::EachMemberIn":
		return membership(function, args)
	case "Fn::GetAZs":
		return e.zones(args[0])
	}
	words, ok := texts(args)
	if !ok {
		return nil, usageError(function)
	}
	switch function {
	case "Ref":
		return e.ref(words[0])
	case "Fn::GetAtt":
		return e.getAtt(words[0], strings.Join(words[1:], "."))
	case "Fn::Base64":
		return e.budget.clone(base64.StdEncoding.EncodeToString([]byte(words[0])))
	case "Fn::Split":
		return e.split(words[0], words[1])
	case "Fn::Cidr":
		return e.external(subnets(words))
	case "Fn::ImportValue":
		if e.env.Import == nil {
			return Unknown{}, nil
		}
		return e.external(e.env.Import(words[0]))
	case "Fn::RefAll":
		return e.lookup(words[0], "", "")
	case "Fn::ValueOfAll":
		return e.lookup(words[0], "", words[1])
	case "Fn::ValueOf":
		return e.valueOf(words[0], words[1])
	}
	return nil, usageError(function)
}

func (e *evaluator) join(args []any) (any, error) {
	delimiter, isText := Text(args[0])
	items, isList := texts(args[1])
	if !isText || !isList {
		return nil, usageError("Fn::Join")
	}
	for _, item := range items {
		if err := e.budget.spend(len(item) + len(delimiter)); err != nil {
			return nil, err
		}
	}
	return strings.Join(items, delimiter), nil
}

func (e *evaluator) split(delimiter, text string) (any, error) {
	if delimiter == "" {
		return nil, usageError("Fn::Split")
	}
	if err := e.budget.spend(len(text) + valueCost*strings.Count(text, delimiter)); err != nil {
		return nil, err
	}
	return toList(strings.Split(text, delimiter)), nil
}

func (e *evaluator) toJSON(value any) (any, error) {
	if !is[map[string]any](value) && !is[[]any](value) {
		return nil, usageError("Fn::ToJsonString")
	}
	if size := minJSONSize(value); size > int(e.budget) {
		return nil, e.budget.spend(size)
	}
	encoded, err := compactJSON(value)
	return e.external(string(encoded), err)
}

func (e *evaluator) zones(argument any) (any, error) {
	region, ok := Text(argument)
	switch {
	case !ok && argument != nil:
		return nil, usageError("Fn::GetAZs")
	case e.env.Zones == nil:
		return Unknown{}, nil
	case region != "" && region != e.env.Region:
		return nil, usageError("Fn::GetAZs")
	}
	return e.budget.clone(e.env.Zones)
}

// shown returns text for a message, or a mask if a secret was read since the count was secretsBefore.
func (e *evaluator) shown(text string, secretsBefore int) string {
	if e.secrets > secretsBefore {
		return "****"
	}
	return text
}

func (e *evaluator) selectItem(args []any) (any, error) {
	secrets := e.secrets
	value, err := e.eval(args[0])
	if err != nil || is[Unknown](value) {
		return value, under(err, "0")
	}
	text, _ := Text(value)
	index, err := strconv.Atoi(text)
	if err != nil {
		return nil, usageError("Fn::Select")
	}
	text = e.shown(text, secrets)
	// The items of a literal list keep their positions, even if some are AWS::NoValue.
	list, literal := args[1].([]any)
	if !literal {
		value, err := e.eval(args[1])
		if err != nil || is[Unknown](value) {
			return value, under(err, "1")
		}
		var ok bool
		if list, ok = value.([]any); !ok {
			return nil, usageError("Fn::Select")
		}
		if e.mayShrink(args[1], list) {
			return Unknown{}, nil
		}
	}
	if index < 0 || index >= len(list) {
		return nil, evalError("Fn::Select cannot select nonexistent value at index %s of a list of %d", text, len(list))
	}
	if !literal {
		return list[index], nil
	}
	value, err = e.eval(list[index])
	return value, under(err, "1", strconv.Itoa(index))
}

func (e *evaluator) findInMap(args []any) (any, error) {
	options, _ := args[len(args)-1].(map[string]any)
	fallback, hasFallback := options["DefaultValue"]
	if hasFallback != (len(args) == 4) {
		return nil, usageError("Fn::FindInMap")
	}
	secrets := e.secrets
	values, err := e.eval(args[:3])
	if err != nil || !IsKnown(values) {
		return Unknown{}, err
	}
	keys, _ := texts(values)
	if len(keys) != 3 {
		return nil, usageError("Fn::FindInMap")
	}
	found := e.template.Document["Mappings"]
	for _, key := range keys {
		object, _ := found.(map[string]any)
		found = mappingEntry(object, key)
	}
	if found != nil {
		return e.budget.clone(found)
	}
	if !hasFallback {
		return nil, evalError("Unable to get mapping for %s", e.shown(strings.Join(keys, "::"), secrets))
	}
	value, err := e.eval(fallback)
	return value, under(err, "3", "DefaultValue")
}

// mappingEntry also finds the key Yes for "true": YAML reads Yes as a boolean in a value, but keys keep their text.
func mappingEntry(object map[string]any, key string) any {
	for _, spelling := range yamlBooleans[key] {
		if entry := object[spelling]; entry != nil {
			return entry
		}
	}
	return object[key]
}

// subnets implements Fn::Cidr.
func subnets(args []string) (any, error) {
	block, err := netip.ParsePrefix(args[0])
	if err != nil {
		return nil, usageError("Fn::Cidr")
	}
	count, err := strconv.Atoi(args[1])
	if err != nil || count < 1 || count > maxCIDRs {
		return nil, usageError("Fn::Cidr")
	}
	width := block.Addr().BitLen()
	hostBits := 8
	if block.Addr().Is6() {
		hostBits = 64
	}
	if len(args) == 3 {
		if hostBits, err = strconv.Atoi(args[2]); err != nil || hostBits < 0 {
			return nil, usageError("Fn::Cidr")
		}
	}
	if spare := width - block.Bits() - hostBits; spare < 0 || count > 1<<min(spare, 8) {
		return nil, evalError("the block of Fn::Cidr is too small for that many subnets of that size")
	}
	next := new(big.Int).SetBytes(block.Masked().Addr().AsSlice())
	step := new(big.Int).Lsh(big.NewInt(1), uint(hostBits))
	blocks := make([]any, count)
	for i := range blocks {
		address, _ := netip.AddrFromSlice(next.FillBytes(make([]byte, width/8)))
		blocks[i] = netip.PrefixFrom(address, width-hostBits).String()
		next.Add(next, step)
	}
	return blocks, nil
}
