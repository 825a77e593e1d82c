package tasks

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonvalue"
	"github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	modelFields = "ModelId Body Input Output Accept ContentType GuardrailIdentifier GuardrailVersion Trace " +
		"PerformanceConfigLatency ServiceTier"
	// maxModelInput limits a request that is read from S3.
	maxModelInput = 4 << 20
)

// invokeModel runs a model. Input and Output may name objects that hold the bodies.
func (a *attempt) invokeModel(ctx context.Context) (none jsonvalue.Value, err error) {
	body, err := a.modelInput(ctx)
	if err != nil {
		return none, err
	}
	var upload *s3.PutObjectRequest
	if !a.params.At("Output").IsNull() {
		upload = &s3.PutObjectRequest{}
		if upload.Bucket, upload.Key, err = a.objectOf("Output"); err != nil {
			return none, err
		}
	}
	params := a.params.Without("Input").Without("Output").With("Body", body)
	params = params.With("ContentType", jsonvalue.String(cmp.Or(text(params.At("ContentType")), "application/json")))
	out, err := a.send(ctx, a.as, a.target.op, params)
	if err != nil {
		return none, err
	}
	response := out.(*bedrockruntime.InvokeModelResponse)
	contentType := textField("ContentType", resource.Value(response.ContentType))
	if upload == nil {
		return jsonvalue.Object(jsonvalue.Field("Body", jsonOrText(string(response.Body))), contentType), nil
	}
	upload.Body = io.NopCloser(bytes.NewReader(response.Body))
	upload.ContentLength = new(int64(len(response.Body)))
	upload.ContentType = response.ContentType
	_, err = a.invoke(ctx, a.as, s3.Service, s3.OpPutObject, upload)
	return jsonvalue.Object(jsonvalue.Field("Body", a.params.At("Output", "S3Uri")), contentType), err
}

func (a *attempt) modelInput(ctx context.Context) (jsonvalue.Value, error) {
	body := a.params.At("Body")
	if body.IsNull() == a.params.At("Input").IsNull() {
		return body, invalidParameters("Exactly one of the fields 'Body' and 'Input' is required")
	}
	if !body.IsNull() {
		return body, nil
	}
	bucket, key, err := a.objectOf("Input")
	if err != nil {
		return body, err
	}
	out, err := a.invokeReadOnly(ctx, a.as, s3.Service, s3.OpGetObject, &s3.GetObjectRequest{Bucket: bucket, Key: key})
	if err != nil {
		return body, err
	}
	object := out.(*s3.GetObjectOutput).Body
	defer object.Close()
	data, err := readAtMost(object, maxModelInput)
	if errors.Is(err, errTooLarge) {
		return body, failf(errDataLimit, "The object of Input.S3Uri is larger than %d bytes.", maxModelInput)
	}
	return jsonvalue.String(string(data)), err
}

func (a *attempt) objectOf(field string) (bucket, key *string, err error) {
	path, isS3 := strings.CutPrefix(text(a.params.At(field, "S3Uri")), "s3://")
	first, rest, _ := strings.Cut(path, "/")
	if !isS3 || first == "" || rest == "" {
		return nil, nil, invalidField(field + ".S3Uri")
	}
	return &first, &rest, nil
}
