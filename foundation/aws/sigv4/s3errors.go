package sigv4

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// withElements adds the elements that S3 writes beside the code and message of an error.
func withElements(e *aws.Error, elements map[string]string) *aws.Error {
	e.Detail = &aws.S3Detail{Elements: elements}
	return e
}

func unsignedHeadersError(names []string) error {
	return withElements(denied("AccessDenied", "There were headers present in the request which were not signed"),
		map[string]string{"HeadersNotSigned": strings.Join(names, ", ")})
}

// expiredError reports an expired URL. lifetime is its X-Amz-Expires, 0 for Signature Version 2.
func expiredError(expires, now time.Time, lifetime time.Duration) error {
	elements := map[string]string{
		"Expires": expires.UTC().Format(time.RFC3339), "ServerTime": now.UTC().Format(time.RFC3339),
	}
	if lifetime > 0 {
		elements["X-Amz-Expires"] = strconv.Itoa(int(lifetime / time.Second))
	}
	return withElements(denied("AccessDenied", "Request has expired"), elements)
}

func skewError(signed, now time.Time) error {
	e := denied("RequestTimeTooSkewed", "The difference between the request time and the current time is too large.")
	return withElements(e, map[string]string{
		"RequestTime":                signed.Format(timeFormat),
		"ServerTime":                 now.UTC().Format(time.RFC3339),
		"MaxAllowedSkewMilliseconds": strconv.FormatInt(s3Skew.Milliseconds(), 10),
	})
}

// signatureElements tell a client which text it should have signed.
func signatureElements(accessKeyID, provided, text string) map[string]string {
	return map[string]string{
		"AWSAccessKeyId": accessKeyID, "SignatureProvided": provided,
		"StringToSign": text, "StringToSignBytes": fmt.Sprintf("% x", text),
	}
}

// explainMismatch adds the canonical request and the string to sign to an error of compare.
func explainMismatch(err error) error {
	e, isAWS := errors.AsType[*aws.Error](err)
	m, isMismatch := errors.AsType[*Mismatch](err)
	if !isAWS || !isMismatch {
		return err
	}
	shown := m.want
	// Scripts on the gateway's origin must not get to read the console's HttpOnly cookie.
	shown.headers = slices.DeleteFunc(slices.Clone(shown.headers), func(h pair) bool { return h.key == "cookie" })
	request := shown.String()
	elements := signatureElements(m.sig.scope.AccessKeyID, m.sig.signature, stringToSign(m.sig, request))
	elements["CanonicalRequest"] = request
	elements["CanonicalRequestBytes"] = fmt.Sprintf("% x", request)
	return withElements(e, elements)
}
