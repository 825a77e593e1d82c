package lambda

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// downloadPath cannot be mistaken for a bucket, whose name has no underscore.
	downloadPath     = "/_lambda/code/"
	downloadContext  = "lambda download"
	downloadLifetime = 10 * time.Minute
)

// download is the sealed content of a link to a zip file.
type download struct {
	Account string    `json:"account"`
	Blob    string    `json:"blob"`
	Size    int64     `json:"size"`
	Expires time.Time `json:"expires"`
	// Owner has the code, and Account has requested the link. Earlier releases set no Owner.
	Owner string `json:"owner,omitzero"`
}

// downloadLink returns a link that works without credentials, or nil for a call from another service.
func (s *Service) downloadLink(call *aws.Call, owner string, code lambdaapi.Code) (*string, error) {
	if call.Endpoint == "" {
		return nil, nil
	}
	expires := time.Now().Add(downloadLifetime).UTC()
	link := download{Account: call.Account, Owner: owner, Blob: code.Blob, Size: code.Size, Expires: expires}
	text, err := json.Marshal(link)
	if err != nil {
		return nil, err
	}
	sealed, err := s.host.Sealer.Seal(text, downloadContext)
	if err != nil {
		return nil, err
	}
	// The token is in the query, because paths are logged.
	token := base64.RawURLEncoding.EncodeToString([]byte(sealed))
	return new(call.Endpoint + downloadPath + code.SHA256 + ".zip?token=" + token), nil
}

func (s *Service) openDownload(token string) (d download, ok bool) {
	sealed, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil {
		return d, false
	}
	text, err := s.host.Sealer.OpenToken(string(sealed), downloadContext)
	if err != nil || json.Unmarshal(text, &d) != nil {
		return d, false
	}
	return d, time.Now().Before(d.Expires)
}

func (s *Service) serveDownload(w http.ResponseWriter, r *http.Request, gate hosted.Gate) {
	gate.Name("DownloadCode")
	if r.Method != http.MethodGet {
		w.Header().Set("Allow", http.MethodGet)
		http.Error(w, "Only GET is allowed.", http.StatusMethodNotAllowed)
		return
	}
	d, ok := s.openDownload(r.URL.Query().Get("token"))
	if !ok {
		http.Error(w, "The link is invalid or has expired.", http.StatusForbidden)
		return
	}
	// The second hold replaces the first, so the transfer counts for the account that requested the link.
	for _, account := range []string{cmp.Or(d.Owner, d.Account), d.Account} {
		err := gate.Hold(account)
		if refusal, ok := errors.AsType[*aws.Error](err); ok && refusal.Status == http.StatusForbidden {
			http.Error(w, "The link's account is suspended or deleted.", http.StatusForbidden)
			return
		}
		if err != nil {
			http.Error(w, "The account has too many transfers.", http.StatusTooManyRequests)
			return
		}
	}
	body, err := s.host.Blobs.Get(r.Context(), d.Blob, 0, d.Size)
	if errors.Is(err, objectstore.ErrNotFound) {
		http.Error(w, "The code was deleted.", http.StatusNotFound)
		return
	}
	if err != nil {
		s.host.Log.Warn("cannot read function code", "blob", d.Blob, "error", err)
		http.Error(w, "The code is unavailable. Please try again shortly.", http.StatusServiceUnavailable)
		return
	}
	defer body.Close()
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Length", strconv.FormatInt(d.Size, 10))
	_, _ = io.Copy(w, body) // the client notices a short body
}
