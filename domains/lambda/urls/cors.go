package urls

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// hasCORS reports whether the URL handles CORS instead of the function. Clients send empty settings to turn that off.
func (q *request) hasCORS() bool {
	return q.url != nil && q.url.CORS != nil && len(q.url.CORS.AllowOrigins) > 0
}

// applyCORS sets the response's CORS headers, and reports whether the request is a preflight. A request that the
// settings do not allow gets no such headers, which makes the browser refuse it.
func applyCORS(header http.Header, r *http.Request, cors *api.Cors) (preflight bool) {
	origin, method := r.Header.Get("Origin"), r.Header.Get("Access-Control-Request-Method")
	preflight = r.Method == http.MethodOptions && origin != "" && method != ""
	header.Set("Vary", "Origin")
	if origin == "" || !slices.ContainsFunc(cors.AllowOrigins, matchesOrigin(origin)) {
		return preflight
	}
	credentials := resource.Value(cors.AllowCredentials)
	if preflight {
		if !allowPreflight(header, r, cors) {
			return true
		}
	} else if len(cors.ExposeHeaders) > 0 {
		header.Set("Access-Control-Expose-Headers", strings.Join(cors.ExposeHeaders, ","))
	}
	if slices.Contains(cors.AllowOrigins, "*") && !credentials { // browsers ignore the wildcard with credentials
		origin = "*"
	}
	header.Set("Access-Control-Allow-Origin", origin)
	if credentials {
		header.Set("Access-Control-Allow-Credentials", "true")
	}
	return preflight
}

// matchesOrigin returns a test for an allowed origin, which may have one wildcard, as in "https://*".
func matchesOrigin(origin string) func(allowed string) bool {
	origin = strings.ToLower(origin)
	return func(allowed string) bool {
		prefix, suffix, wildcard := strings.Cut(strings.ToLower(allowed), "*")
		rest, hasPrefix := strings.CutPrefix(origin, prefix)
		return hasPrefix && (rest == "" && !wildcard || wildcard && strings.HasSuffix(rest, suffix))
	}
}

// allowPreflight sets the headers that only a preflight has, if its method and headers are allowed.
func allowPreflight(header http.Header, r *http.Request, cors *api.Cors) bool {
	method := r.Header.Get("Access-Control-Request-Method")
	requested := strings.Join(r.Header.Values("Access-Control-Request-Headers"), ",")
	if len(cors.AllowMethods) > 0 && !listed(cors.AllowMethods, method) {
		return false
	}
	for name := range strings.SplitSeq(requested, ",") {
		if name = strings.TrimSpace(name); name != "" && !listed(cors.AllowHeaders, name) {
			return false
		}
	}
	setList(header, "Access-Control-Allow-Methods", cors.AllowMethods, method)
	setList(header, "Access-Control-Allow-Headers", cors.AllowHeaders, requested)
	if age := resource.Value(cors.MaxAge); age > 0 {
		header.Set("Access-Control-Max-Age", strconv.Itoa(int(age)))
	}
	return true
}

func listed(allowed []string, name string) bool {
	return slices.ContainsFunc(allowed, func(entry string) bool {
		return entry == "*" || strings.EqualFold(entry, name)
	})
}

// setList replaces a wildcard by what was requested, because it covers neither credentials nor Authorization.
func setList(header http.Header, name string, allowed []string, requested string) {
	value := strings.Join(allowed, ",")
	if slices.Contains(allowed, "*") {
		value = requested
	}
	if value != "" {
		header.Set(name, value)
	}
}

// removeCORS removes a function's own CORS headers.
func removeCORS(header http.Header) {
	maps.DeleteFunc(header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Access-Control-") })
}
