package template

import "strings"

// MaxBytes is AWS's limit on the size of a template, before and after its transforms.
const MaxBytes = 1 << 20

// AWS's other limits.
const (
	maxResources        = 500
	maxParameters       = 200
	maxOutputs          = 200
	maxMappings         = 200
	maxNameLength       = 255
	maxDescriptionBytes = 1024
	maxParameterBytes   = 4096
	maxOperands         = 10
	maxCIDRs            = 256
	maxLoopDepth        = 5
)

// These limits bound the time and memory that a small template can demand.
const (
	maxDepth    = 128
	maxIncludes = 500
	// valueCost is the number of bytes charged for each value, in addition to its text.
	valueCost = 16
	// objectCost is charged in addition for copying an object. The smallest map takes over 300 bytes.
	objectCost = 128
	// entryBudget covers decoding a document, or evaluating one resource or one other section.
	entryBudget = 8 << 20
	// templateBudget covers all resources together.
	templateBudget = 32 << 20
)

// budget is the number of bytes that may still be produced.
type budget int

// spend charges for a value before it is built.
func (b *budget) spend(size int) error {
	*b -= budget(size + valueCost)
	if *b < 0 {
		return evalError("the template expands to too much data. Use fewer nested aliases, loops or substitutions")
	}
	return nil
}

// clone returns a deep copy.
func (b *budget) clone(value any) (any, error) {
	if is[map[string]any](value) {
		*b -= objectCost
	}
	if err := b.spend(textSize(value)); err != nil {
		return nil, err
	}
	if list, ok := value.([]string); ok {
		value = toList(list)
	}
	return mapChildren(value, b.clone, b)
}

// minJSONSize returns a lower bound on the size of a value as JSON, in which a control character can take six bytes.
func minJSONSize(value any) int {
	text, _ := Text(value)
	size := len(text)
	for _, r := range text {
		if r < ' ' && !strings.ContainsRune("\b\f\n\r\t", r) {
			size += 5
		}
	}
	switch value := value.(type) {
	case map[string]any:
		for key, member := range value {
			size += minJSONSize(key) + minJSONSize(member)
		}
	case []any:
		for _, item := range value {
			size += minJSONSize(item)
		}
	}
	return size
}
