package auditparams

import (
	"cmp"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

// spell gives a member its name in CloudTrail, which for most services is the model's with a lowercase first letter.
func (c *compiler) spell(member *layout, shape *models.Shape, name string, depth int) {
	ref := shape.Members[name]
	switch {
	case c.service == "s3":
		spellS3(member, name, ref, depth)
	case c.service != "ec2":
		member.name(lowerFirst(name))
	case ec2KeepsXML(c.operation):
		c.spellEC2XML(member, name, ref)
	default:
		c.spellEC2(member, shape, name, depth)
	}
}

// name makes the value a member of an object.
func (l *layout) name(name string) { l.before = `"` + name + `":` + l.before }

// wrap puts the value into an object of its own.
func (l *layout) wrap(name string) {
	l.name(name)
	l.before = "{" + l.before
	l.after += "}"
}

// spellS3 follows the request's XML and headers.
func spellS3(member *layout, name string, ref *models.Ref, depth int) {
	spelled := cmp.Or(ref.LocationName, name)
	if depth == 0 {
		special := map[string]string{"Bucket": "bucketName", "Key": "key", "Policy": "bucketPolicy"}
		spelled = cmp.Or(special[name], spelled)
		member.inline = name == "Policy"
	}
	if member.kind == kindList {
		member.repeated = true
		if item := ref.Shape.Member.LocationName; item != "" && !ref.Flattened && !ref.Shape.Flattened {
			member.wrap(item)
		}
	}
	member.name(spelled)
}

func lowerFirst(name string) string { return strings.ToLower(name[:1]) + name[1:] }
