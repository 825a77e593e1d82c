package awsingress

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// mostNamed is how many resources an event takes from an answer.
const mostNamed = 50

// named collects what an answer tells of resources. It goes by the names of members, as the API models have them: what ends
// in Arn is an ARN, what ends in Id may be the id of a resource, which the service's table knows (aws.Operation.ARN), and an
// AccessKeyId is a key, which has no ARN. Nothing else is looked at, so that no secret is taken.
type named struct {
	arnOf func(call *aws.Call, id string) string // nil for a service whose answers have ARNs
	found []string
}

// read takes what a value has. Ids in a structure with an OwnerId are of that account.
func (n *named) read(call *aws.Call, member string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			n.read(call, member, v.Elem())
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := 0; i < v.Len() && len(n.found) < mostNamed; i++ {
			n.read(call, member, v.Index(i))
		}
	case reflect.Struct:
		if owner := text(v.FieldByName("OwnerId")); aws.IsAccount(owner) && owner != call.Account {
			its := *call
			its.Account = owner
			call = &its
		}
		for i := range v.NumField() {
			if v.Field(i).IsZero() { // most are, and looking up a name is slow
				continue
			}
			if field := v.Type().Field(i); field.IsExported() {
				n.read(call, field.Name, v.Field(i))
			}
		}
	case reflect.String:
		n.take(n.resource(call, strings.ToLower(strings.TrimSuffix(member, "s")), v.String()))
	}
}

// resource is what a text in an answer names, "" for nothing.
func (n *named) resource(call *aws.Call, member, text string) string {
	switch {
	case strings.HasSuffix(member, "arn"):
		if _, err := aws.ParseARN(text); err == nil {
			return text
		}
	case member == "accesskeyid":
		return text
	case strings.HasSuffix(member, "id") && n.arnOf != nil:
		return n.arnOf(call, text)
	}
	return ""
}

func (n *named) take(resource string) {
	if resource != "" && len(n.found) < mostNamed && !slices.Contains(n.found, resource) {
		n.found = append(n.found, resource)
	}
}

// withMade adds what an answer names to the resources that a call is about. What the call stood for with a "*", because nobody
// knew its id yet, has one now.
func (x *exchange) withMade(about []string) []string {
	n := named{arnOf: x.op.ARN}
	n.read(x.call, "", reflect.ValueOf(x.out))
	out := slices.DeleteFunc(slices.Clone(about), func(arn string) bool {
		typ, open := strings.CutSuffix(arn, "*")
		return slices.Contains(n.found, arn) || open && slices.ContainsFunc(n.found, func(one string) bool { return strings.HasPrefix(one, typ) })
	})
	return append(out, n.found...)
}
