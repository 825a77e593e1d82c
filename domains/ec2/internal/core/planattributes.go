package core

import (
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
	p.Use(id)
	return Attributes(p.Keys)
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
