package sigv4

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// SignS3 signs an outgoing S3 request, with all its headers and its body. It rewrites the path and the query in their
// canonical spelling, so that every server computes the same signature.
func SignS3(r *http.Request, body []byte, region string, now time.Time, keys Credentials) {
	Sign(r, body, "s3", region, now, keys)
}

// Sign is SignS3 for any service. For the others, which escape a path twice, the path must need no escaping.
func Sign(r *http.Request, body []byte, service, region string, now time.Time, keys Credentials) {
	stamp, payload := now.UTC().Format("20060102T150405Z"), hexSum(body)
	r.URL.RawPath = escape(r.URL.Path, true)
	r.URL.RawQuery = strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")
	r.Header.Set("X-Amz-Date", stamp)
	r.Header.Set("X-Amz-Content-Sha256", payload)
	if keys.SessionToken != "" {
		r.Header.Set("X-Amz-Security-Token", keys.SessionToken)
	}
	headers := map[string]string{"host": r.Host}
	for name := range r.Header {
		headers[strings.ToLower(name)] = r.Header.Get(name)
	}
	names := slices.Sorted(maps.Keys(headers))
	lines := []string{r.Method, r.URL.RawPath, r.URL.RawQuery}
	for _, name := range names {
		lines = append(lines, name+":"+headers[name])
	}
	signed, scope := strings.Join(names, ";"), stamp[:8]+"/"+region+"/"+service+"/aws4_request"
	request := strings.Join(append(lines, "", signed, payload), "\n")
	key := []byte("AWS4" + keys.Secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = hmacSHA256(key, part)
	}
	sum := hmacSHA256(key, "AWS4-HMAC-SHA256\n"+stamp+"\n"+scope+"\n"+hexSum([]byte(request)))
	r.Header.Set("Authorization",
		fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", keys.AccessKeyID, scope, signed, sum))
}
