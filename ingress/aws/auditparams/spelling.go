package auditparams

import (
	"cmp"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

// spell gives a member its name in CloudTrail, which for most services is the model's with a lowercase first letter.
func (c *compiler) spell(member *layout, name string, ref *models.Ref, depth int) {
	spelled := lowerFirst(name)
	wrapper := ""
	switch c.service {
	case "s3":
		spelled = cmp.Or(ref.LocationName, name)
		if depth == 0 {
			special := map[string]string{"Bucket": "bucketName", "Key": "key", "Policy": "bucketPolicy"}
			spelled = cmp.Or(special[name], spelled)
		}
	case "ec2":
		if ref.LocationName != "" && ref.LocationName == lowerFirst(ref.LocationName) {
			spelled = ref.LocationName
		}
		if member.kind != kindList {
			break
		}
		if name == "Tags" && depth > 0 && c.part != Response { // of a tag specification
			spelled = "tags"
			break
		}
		wrapper = `{"items":`
		member.after = "}"
		set, item := ec2Set(name)
		spelled = cmp.Or(set, spelled)
		if item != "" && member.element.kind == kindText {
			member.element.before = `{"` + item + `":`
			member.element.after = "}"
		}
	}
	member.before = `"` + spelled + `":` + wrapper
}

// ec2Set returns the names of a list and of its items, where CloudTrail's differ from the model's.
func ec2Set(member string) (set, item string) {
	switch member {
	case "InstanceIds":
		return "instancesSet", "instanceId"
	case "Resources":
		return "resourcesSet", "resourceId"
	case "SecurityGroupIds":
		return "groupSet", "groupId"
	case "Tags":
		return "tagSet", ""
	case "TagSpecifications":
		return "tagSpecificationSet", ""
	}
	return "", ""
}

func lowerFirst(name string) string { return strings.ToLower(name[:1]) + name[1:] }
