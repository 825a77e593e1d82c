package awsingress

import (
	"context"
	"encoding/xml"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
)

// controlTags begins the paths of the only operations of S3 Control that are served.
const controlTags = "/v20180820/tags/arn:aws:s3:::"

// forControl says whether a request is for S3 Control, which signs as S3.
func (x *exchange) forControl() bool {
	return x.s3 != nil && x.r.Header.Get("X-Amz-Account-Id") != "" && strings.HasPrefix(x.r.URL.Path, "/v20180820/")
}

func (p *Pipeline) findControl(_ context.Context, x *exchange) error {
	op, ok := p.opts.S3.Control[x.r.Method]
	if !ok || !strings.HasPrefix(x.r.URL.Path, controlTags) {
		return &aws.Error{Code: "NotImplemented", Status: http.StatusNotImplemented,
			Message: "This cloud supports only the bucket tag operations of S3 Control."}
	}
	x.op, x.s3.plain, x.matched = &op, x.r, &wire.Request{Operation: &models.Operation{Name: op.Name}}
	return nil
}

func (p *Pipeline) decodeControl(_ context.Context, x *exchange) error {
	var document struct {
		Tags []api.Tag `xml:"Tags>Tag"`
	}
	switch x.r.Method {
	case http.MethodPost:
		err := xml.Unmarshal(x.body, &document)
		if err != nil || slices.ContainsFunc(document.Tags, func(t api.Tag) bool { return t.Key == nil || t.Value == nil }) {
			return aws.Errorf("MalformedXML", "The XML you provided must have Tags, each with a Key and a Value.")
		}
	case http.MethodDelete:
		for _, key := range x.r.URL.Query()["tagKeys"] {
			document.Tags = append(document.Tags, api.Tag{Key: &key, Value: new("")})
		}
	}
	x.in = &api.PutBucketTaggingRequest{
		Bucket: new(strings.TrimPrefix(x.r.URL.Path, controlTags)), Tagging: &api.Tagging{TagSet: document.Tags},
		ExpectedBucketOwner: new(x.r.Header.Get("X-Amz-Account-Id")),
	}
	return nil
}

func (p *Pipeline) encodeControl(_ context.Context, x *exchange) error {
	x.leave()
	out, ok := x.out.(*api.Tagging)
	if !ok {
		x.w.WriteHeader(http.StatusNoContent)
		return nil
	}
	x.w.Header().Set("Content-Type", "application/xml")
	x.cause = xml.NewEncoder(x.w).Encode(struct {
		XMLName xml.Name  `xml:"http://awss3control.amazonaws.com/doc/2018-08-20/ ListTagsForResourceResult"`
		Tags    []api.Tag `xml:"Tags>Tag"`
	}{Tags: out.TagSet})
	return nil
}
