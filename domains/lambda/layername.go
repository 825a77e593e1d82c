package lambda

import (
	"context"
	"reflect"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// layerName identifies a layer, or with a number one of its versions.
type layerName struct {
	region, account, name string
	number                int64
}

func (n layerName) arn() string {
	arn := aws.ARN{Service: lambdaapi.SigningName, Region: n.region, Account: n.account, Resource: "layer:" + n.name}
	return arn.String()
}

func (n layerName) versionARN() string { return n.arn() + ":" + strconv.FormatInt(n.number, 10) }

func (n layerName) recordID() string { return partID(n.name, strconv.FormatInt(n.number, 10)) }

func (s *Service) layerName(l *layer) layerName {
	return layerName{region: s.host.Region, account: l.Account, name: l.Name, number: l.Number}
}

// parseLayerVersion accepts only the exact spelling of an ARN, because policies are evaluated on its text.
func parseLayerVersion(region, text string) (layerName, bool) {
	parts := strings.SplitN(text, ":", 9)
	if len(parts) != 8 || !aws.IsAccount(parts[4]) {
		return layerName{}, false
	}
	number, err := strconv.ParseInt(parts[7], 10, 64)
	name := layerName{region: region, account: parts[4], name: parts[6], number: number}
	return name, err == nil && name.versionARN() == text
}

// layerIn parses the members LayerName, which is a name or an ARN, and VersionNumber if the input has it.
func layerIn(call *aws.Call, in any) (layerName, error) {
	text := resource.Member(in, "LayerName")
	name := layerName{region: call.Region, account: call.Account, name: text}
	if field := reflect.ValueOf(in).Elem().FieldByName("VersionNumber"); field.IsValid() {
		name.number = resource.Value(field.Interface().(*int64))
	}
	if arn, err := aws.ParseARN(text); err == nil {
		name.account = arn.Account
		name.name = strings.TrimPrefix(arn.Resource, "layer:")
		if name.arn() != text {
			return name, noSuchResource()
		}
	}
	return name, nil
}

// ownLayerIn is layerIn for the operations that no layer's policy can allow another account.
func ownLayerIn(call *aws.Call, in any) (layerName, error) {
	name, err := layerIn(call, in)
	if err == nil && name.account != call.Account {
		err = invalid("The layer %s belongs to another account.", name.arn())
	}
	return name, err
}

func (s *Service) findLayer(ctx context.Context, name layerName) (*layer, error) {
	snap, err := s.read(ctx, name.account)
	if err != nil {
		return nil, err
	}
	if l := records.Find[layer](snap, name.recordID()); l != nil {
		return l, nil
	}
	return nil, noSuchResource()
}
