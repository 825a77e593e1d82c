package core

import (
	"maps"
	"slices"
	"strconv"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const attributeKey = "ec2:Attribute"

// Attributes describes what a call modifies: ec2:Attribute has an attribute's name, and ec2:Attribute/NAME its new
// value. The methods ignore members that the request lacks.
type Attributes aws.Keys

// Modify adds the existing resource whose attributes the call modifies.
func (p *Planner) Modify(id *string) Attributes {
	return Attributes(p.Use(id))
}

// Name adds an attribute without a value. AWS has none for lists and structures.
func (a Attributes) Name(name string, given bool) {
	if given && !slices.Contains(a[attributeKey], name) {
		a[attributeKey] = append(a[attributeKey], name)
	}
}

// Text adds a string attribute.
func (a Attributes) Text(name string, value *string) {
	if value != nil {
		a.Name(name, true)
		a[attributeKey+"/"+name] = []string{*value}
	}
}

// Bool adds a boolean attribute.
func (a Attributes) Bool(name string, value *bool) {
	if value != nil {
		a.Text(name, new(strconv.FormatBool(*value)))
	}
}

// TextValue is Text for a wrapped value.
func (a Attributes) TextValue(name string, value *api.AttributeValue) {
	a.Text(name, resource.Value(value).Value)
}

// BoolValue is Bool for a wrapped value.
func (a Attributes) BoolValue(name string, value *api.AttributeBooleanValue) {
	a.Bool(name, resource.Value(value).Value)
}

// Int adds a numeric attribute.
func (a Attributes) Int(name string, value *int32) {
	if value != nil {
		a.Text(name, new(strconv.Itoa(int(*value))))
	}
}

// splitAttributes repeats a target for each attribute that the call modifies. ec2:Attribute has a single value, and
// the permission for one attribute must not cover another in the same request.
func (p *Planner) splitAttributes(index int) {
	target := p.Targets[index]
	names := target.Keys[attributeKey]
	if len(names) < 2 {
		return
	}
	for _, name := range names[1:] {
		keys := maps.Clone(target.Keys)
		p.selectAttribute(keys, name)
		p.On(target.ARN, keys)
	}
	p.selectAttribute(target.Keys, names[0])
}

// selectAttribute narrows a target's keys to one attribute. Where AWS takes one attribute a call, the values of the
// others are removed, or an Allow on one value would admit them all. Elsewhere, policies expect every value together.
func (p *Planner) selectAttribute(keys aws.Keys, name string) {
	switch p.operation {
	case api.OpModifyImageAttribute, api.OpModifyInstanceAttribute, api.OpModifyNetworkInterfaceAttribute,
		api.OpModifySubnetAttribute:
		for _, other := range keys[attributeKey] {
			if other != name {
				delete(keys, attributeKey+"/"+other)
			}
		}
	}
	keys[attributeKey] = []string{name}
}
