package sigv4

import (
	"context"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // Signature Version 2 is HMAC-SHA1
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// PresignedV2 reports whether a URL claims S3's Signature Version 2, with which boto3 and version 1 of the AWS CLI
// presign by default.
func PresignedV2(r *http.Request) bool {
	query := r.URL.Query()
	return query.Has("AWSAccessKeyId") && !query.Has("Action")
}

func (v *Verifier) verifyV2(ctx context.Context, r *http.Request, hostBucket string, s *Stream) error {
	query := r.URL.Query()
	expires, err := strconv.ParseInt(query.Get("Expires"), 10, 64)
	if err != nil || query.Get("Signature") == "" {
		return denied("AccessDenied",
			"Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters")
	}
	if now := v.opts.Now(); now.Unix() > expires {
		return expiredError(time.Unix(expires, 0), now, 0)
	}
	amz := map[string]string{}
	for _, from := range []map[string][]string{query, r.Header} {
		for name, values := range from {
			name, value := strings.ToLower(name), strings.Join(values, ",")
			if !strings.HasPrefix(name, "x-amz-") {
				continue
			}
			// Only one of two values would be signed, and a separator would make one parameter sign like two.
			if other, twice := amz[name]; twice && other != value ||
				strings.ContainsAny(name, ":\n") || strings.Contains(value, "\n") {
				return wrongSignature()
			}
			amz[name] = value
		}
	}
	lines := []string{r.Method, r.Header.Get("Content-Md5"), r.Header.Get("Content-Type"), query.Get("Expires")}
	for _, name := range slices.Sorted(maps.Keys(amz)) {
		lines = append(lines, name+":"+amz[name])
	}
	path := r.URL.EscapedPath()
	if hostBucket != "" {
		path = "/" + hostBucket + path
	}
	head := strings.Join(append(lines, path), "\n")
	tail, ok := subresourcesV2(query)
	if !ok {
		return wrongSignature()
	}
	texts := []string{head + tail}
	if strings.Count(path, "/") == 1 { // botocore signs a bucket's path with a slash that it does not send
		texts = append(texts, head+"/"+tail)
	}
	s.AuthType = "REST-QUERY-STRING"
	return v.compareV2(ctx, &signature{scope: Scope{AccessKeyID: query.Get("AWSAccessKeyId")},
		signature: query.Get("Signature"), token: amz["x-amz-security-token"]}, s, texts...)
}

// subresourcesV2 is the signed part of a query string. The specification lists what is signed, and predates many
// subresources; this lists what is not, so that no parameter can be added that selects another operation. ok is false
// where several parameters may have been folded into one, which signs alike because nothing is escaped.
func subresourcesV2(query url.Values) (text string, ok bool) {
	unsigned := []string{"AWSAccessKeyId", "Expires", "Signature", "content-type", "content-md5", "x-id", "prefix",
		"delimiter", "marker", "max-keys", "encoding-type", "list-type", "start-after", "continuation-token",
		"fetch-owner", "key-marker", "version-id-marker", "upload-id-marker", "max-uploads", "max-parts",
		"part-number-marker"}
	separator := "?"
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if slices.Contains(unsigned, name) || strings.HasPrefix(strings.ToLower(name), "x-amz-") {
			continue
		}
		for _, value := range query[name] {
			if strings.ContainsAny(name, "&=") || strings.Contains(value, "&versionId=") {
				return "", false
			}
			text += separator + name
			if separator = "&"; value != "" {
				text += "=" + value
			}
		}
	}
	return text, true
}

// compareV2 fills in who has signed one of the texts.
func (v *Verifier) compareV2(ctx context.Context, sig *signature, s *Stream, texts ...string) error {
	sig.scope.AccessKeyID, sig.scope.Service = clip(sig.scope.AccessKeyID), "s3"
	creds, err := v.credentials(ctx, sig)
	if err != nil {
		return err
	}
	for _, text := range texts {
		mac := hmac.New(sha1.New, []byte(creds.Secret))
		mac.Write([]byte(text))
		if hmac.Equal([]byte(sig.signature), base64.StdEncoding.AppendEncode(nil, mac.Sum(nil))) {
			s.Identity, s.Scope, s.Version = creds.Identity, sig.scope, "AWS"
			return nil
		}
	}
	return withElements(wrongSignature(), signatureElements(sig.scope.AccessKeyID, sig.signature, texts[0]))
}
