package proxy

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" &&
		r.Header.Get("Access-Control-Request-Method") != ""
}

// applyCORS replaces the integration's CORS headers with the API's. A request that is not allowed gets none.
func applyCORS(c *api.Cors, r *http.Request, header http.Header) {
	for name := range header {
		if strings.HasPrefix(name, "Access-Control-") {
			delete(header, name)
		}
	}
	origin := r.Header.Get("Origin")
	scheme, _, _ := strings.Cut(origin, "://")
	if slices.Contains(c.AllowOrigins, "*") {
		origin = "*"
	} else {
		header.Add("Vary", "Origin")
	}
	allowed := listed(c.AllowOrigins, origin) || listed(c.AllowOrigins, scheme+"://*")
	if r.Header.Get("Origin") == "" || !allowed || isPreflight(r) && !allowsPreflight(c, r) {
		return
	}
	setList := func(name string, values []string) {
		if len(values) > 0 {
			header.Set(name, strings.Join(values, ","))
		}
	}
	header.Set("Access-Control-Allow-Origin", origin)
	setList("Access-Control-Expose-Headers", c.ExposeHeaders)
	if resource.Value(c.AllowCredentials) {
		header.Set("Access-Control-Allow-Credentials", "true")
	}
	if !isPreflight(r) {
		return
	}
	setList("Access-Control-Allow-Methods", c.AllowMethods)
	setList("Access-Control-Allow-Headers", c.AllowHeaders)
	if slices.Contains(c.AllowHeaders, "*") { // browsers do not let * stand for Authorization
		setList("Access-Control-Allow-Headers", r.Header.Values("Access-Control-Request-Headers"))
	}
	if c.MaxAge != nil {
		header.Set("Access-Control-Max-Age", strconv.Itoa(int(*c.MaxAge)))
	}
}

func allowsPreflight(c *api.Cors, r *http.Request) bool {
	if !listed(c.AllowMethods, r.Header.Get("Access-Control-Request-Method")) {
		return false
	}
	for name := range strings.SplitSeq(strings.Join(r.Header.Values("Access-Control-Request-Headers"), ","), ",") {
		if name = strings.TrimSpace(name); name != "" && !listed(c.AllowHeaders, name) {
			return false
		}
	}
	return true
}

func listed(list []string, value string) bool {
	return slices.ContainsFunc(list, func(entry string) bool { return entry == "*" || strings.EqualFold(entry, value) })
}
