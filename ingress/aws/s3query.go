package awsingress

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/checksum"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

// standardHeaders are the headers without the prefix x-amz- that S3's operations read, except Content-Length, which
// belongs to the transport.
var standardHeaders = []string{
	"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Md5", "Content-Type",
	"Expires", "If-Match", "If-Modified-Since", "If-None-Match", "If-Unmodified-Since", "Range",
}

// notHoistedInV2 are parameters that mean something else in a URL with Signature Version 2: Expires ends the URL's
// validity, and the other two are unsigned copies of headers.
var notHoistedInV2 = []string{"Content-Md5", "Content-Type", "Expires"}

// restoreHoistedHeaders adds to h the headers that a presigner has moved into the query string of r.
func restoreHoistedHeaders(h http.Header, r *http.Request) {
	if r.URL.RawQuery == "" {
		return
	}
	query := r.URL.Query()
	hoisted := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		// The SDK for JavaScript presigns with the checksum of no body, whatever is going to be sent.
		if name == checksum.HeaderPrefix+"crc32" && query.Get(name) == "AAAAAA==" {
			continue
		}
		for _, value := range query[name] {
			hoisted.Add(name, value)
		}
	}
	if sigv4.PresignedV2(r) {
		for _, name := range notHoistedInV2 {
			delete(hoisted, name)
		}
	}
	for name, values := range hoisted {
		switch {
		case slices.Contains(standardHeaders, name):
			// The header may be unsigned, so the holder of the URL must not override the signed value with it.
			h[name] = values
		case strings.HasPrefix(name, "X-Amz-") && h[name] == nil:
			h[name] = values
		}
	}
}
