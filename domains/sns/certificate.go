package sns

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// certificatePrefix starts the certificate's path, as in AWS. No bucket's name has capital letters.
	certificatePrefix  = "/SimpleNotificationService-"
	certificateTimeout = 5 * time.Second
)

// certificatePath depends on the certificate, because subscribers cache certificates by URL.
func certificatePath(certificate string) string {
	return certificatePrefix + resource.NameID(certificate) + ".pem"
}

// certificateCall fetches the signing certificate from a daemon. It is empty until a message has been signed.
func certificateCall() rpc.Method[rpc.None, string] {
	return rpc.Method[rpc.None, string]{
		Subject:  "spinifex.sns.certificate",
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.Empty{},
		Response: rpc.Envelope[string]{Field: "certificate"},
		Parallel: 4,
		Timeout:  certificateTimeout,
	}
}

func (s *Service) serveCertificate(ctx context.Context, _ string, _ rpc.None) (string, error) {
	stored, err := s.readSigningKey(ctx)
	if stored == nil {
		return "", err
	}
	return stored.Certificate, nil
}

// certificateMount serves the signing certificate to anyone.
func certificateMount(endpoint rpc.Endpoint) hosted.Mount {
	var cached atomic.Pointer[string]
	load := func(ctx context.Context) (string, error) {
		if certificate := cached.Load(); certificate != nil {
			return *certificate, nil
		}
		ctx, cancel := context.WithTimeout(ctx, certificateTimeout)
		defer cancel()
		certificate, err := certificateCall().Call(ctx, endpoint, rpc.None{})
		if certificate != "" {
			cached.Store(&certificate)
		}
		return certificate, err
	}
	serve := func(w http.ResponseWriter, r *http.Request, gate hosted.Gate) {
		gate.Name("GetSigningCertificate")
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "The certificate can only be read.", http.StatusMethodNotAllowed)
			return
		}
		certificate, err := load(r.Context())
		switch {
		case err != nil:
			http.Error(w, "The certificate is temporarily unavailable.", http.StatusServiceUnavailable)
		case certificate == "" || r.URL.Path != certificatePath(certificate):
			http.Error(w, "There is no such certificate.", http.StatusNotFound)
		default:
			w.Header().Set("Content-Type", "text/plain")
			_, _ = io.WriteString(w, certificate) // the client has left if this fails
		}
	}
	return hosted.Mount{Prefix: certificatePrefix, Service: signingName, Serve: serve}
}
