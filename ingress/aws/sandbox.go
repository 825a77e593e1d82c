package awsingress

import (
	"net/http"
	"strings"
)

const sandboxPolicy = "sandbox allow-downloads allow-forms allow-modals allow-popups allow-scripts"

// sandbox gives what a browser loads from the gateway's own host an origin of its own. Otherwise a page that somebody
// has stored in a bucket would share the console's, and could act as whoever is signed in. A bucket's host needs none.
func (p *Pipeline) sandbox(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Sec-Fetch-Mode") == "" && !strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return
	}
	if _, s3 := p.s3Host(r.Host); !s3 {
		w.Header().Set("Content-Security-Policy", sandboxPolicy)
	}
}
