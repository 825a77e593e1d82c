package tasks

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/forksafe"
	"github.com/mulgadc/spinifex/foundation/seal/tokenkey"
	"github.com/mulgadc/spinifex/foundation/seats"
)

const (
	endpointAddr = "169.254.170.2"
	// endpointConnections bounds what one task can take of the agent.
	endpointConnections = 64
	endpointTimeout     = 10 * time.Second

	refreshCredentials = 15 * time.Minute
	credentialTimeout  = 4 * time.Second
	// staleWait replaces credentialTimeout while there are older credentials. The SDKs give up after a second.
	staleWait = 500 * time.Millisecond
)

// serveMetadata serves metadata and credentials until ctx ends. Each task has a listener that only it can reach, except
// on the host's network, where the secret in the paths keeps others out.
func (s *supervisor) serveMetadata(ctx context.Context) (err error) {
	var listener net.Listener
	if s.spec.Network == machinesapi.NetworkHost {
		listener, err = forksafe.Bind(ctx, net.Listen, "tcp", cmp.Or(s.snapshot().Endpoint, "127.0.0.1:0"))
	} else if s.spec.Network != machinesapi.NetworkNone && s.network != nil {
		if s.link, err = s.network.Link(netip.MustParseAddr(endpointAddr)); err == nil {
			listener, err = s.link.Listen(80)
		}
	}
	if err != nil || listener == nil {
		return err
	}
	s.edit(func(p *progress) {
		p.Endpoint, p.Secret = strings.TrimSuffix(listener.Addr().String(), ":80"), cmp.Or(p.Secret, rand.Text())
	})
	routes := sync.OnceValue(s.routes) // most tasks never ask
	server := &http.Server{
		Handler:     http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { routes().ServeHTTP(w, r) }),
		ReadTimeout: endpointTimeout, WriteTimeout: endpointTimeout, MaxHeaderBytes: 8 << 10,
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	s.background.Go(func() { _ = server.Serve(seats.NewRoom(endpointConnections).Listener(listener)) })
	return nil
}

func (p *progress) credentialsPath() string { return "/v2/credentials/" + p.Secret }

func (p *progress) metadataPath(version, container int) string {
	return fmt.Sprintf("/v%d/%s-%d", version, p.Secret, container)
}

// environment has the variables that ECS sets in a container.
func (s *supervisor) environment(i int) []string {
	p, env := s.snapshot(), []string{"AWS_EXECUTION_ENV=AWS_ECS_" + cmp.Or(s.spec.LaunchType, "EC2")}
	if arn, err := aws.ParseARN(s.spec.ARN); err == nil {
		env = append(env, "AWS_REGION="+arn.Region, "AWS_DEFAULT_REGION="+arn.Region)
	}
	base := "http://" + p.Endpoint
	switch {
	case p.Endpoint == "":
		return env
	case s.spec.Role == "":
	case p.Endpoint == endpointAddr:
		env = append(env, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI="+p.credentialsPath())
	default:
		env = append(env, "AWS_CONTAINER_CREDENTIALS_FULL_URI="+base+p.credentialsPath())
	}
	return append(env, "ECS_CONTAINER_METADATA_URI="+base+p.metadataPath(3, i),
		"ECS_CONTAINER_METADATA_URI_V4="+base+p.metadataPath(4, i))
}

func (s *supervisor) routes() http.Handler {
	mux, p := http.NewServeMux(), s.snapshot()
	get := func(path string, answer func(context.Context) any) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			writeJSON(w, http.StatusOK, answer(r.Context()))
		})
	}
	for i := range s.spec.Containers {
		for _, path := range []string{p.metadataPath(3, i), p.metadataPath(4, i)} {
			get(path, func(context.Context) any { return s.containerMetadata(i) })
			get(path+"/stats", func(ctx context.Context) any { return s.currentStats(ctx)[i] })
			get(path+"/task", func(context.Context) any { return s.taskMetadata() })
			get(path+"/taskWithTags", s.taskWithTags)
			get(path+"/task/stats", s.taskStats)
		}
	}
	if s.spec.Role != "" {
		mux.Handle("GET "+p.credentialsPath(), &credentials{task: s.task})
	}
	return mux
}

func writeJSON(w http.ResponseWriter, status int, d any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(d) // the client has gone
}

// credentials serves those of a task's role, and goes on until they expire while the control plane is away.
type credentials struct {
	task *task

	mu      sync.Mutex
	current ec2api.Credentials
	// refresh is when current is due for renewal, and retry the earliest time for another request.
	refresh, retry time.Time
}

func (c *credentials) get(ctx context.Context) ec2api.Credentials {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.retry) || time.Now().Before(c.refresh) && !c.keyReplaced() {
		return c.current
	}
	timeout := credentialTimeout
	if time.Until(c.current.Expires) > refreshCredentials {
		timeout = staleWait
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout) // the client's retry finds the result
	defer cancel()
	fresh, err := c.task.driver.cloud.Credentials(ctx, c.task.Record.Account, c.task.name)
	c.retry = time.Now().Add(retryPause)
	c.refresh = c.retry
	if err != nil {
		c.task.log.Warn("cannot renew the credentials of a task", "error", err)
	} else if c.current = *fresh; time.Until(fresh.Expires) > refreshCredentials {
		c.refresh = time.Now().Add(refreshCredentials)
	}
	return c.current
}

// keyReplaced reports whether a rotation of the sealing key will revoke the current credentials, or has done so.
func (c *credentials) keyReplaced() bool {
	sealer, err := c.task.driver.cloud.Sealer()
	return err == nil && tokenkey.Replaced(sealer.State(), c.current.Token)
}

func (c *credentials) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	got, role := c.get(r.Context()), c.task.spec.Role
	if !time.Now().Before(got.Expires) {
		writeJSON(w, http.StatusServiceUnavailable, document{
			"code": "CredentialsUninitialized", "message": "ECS was unable to assume the role " + role,
		})
		return
	}
	writeJSON(w, http.StatusOK, document{
		"RoleArn": role, "AccessKeyId": got.AccessKeyID, "SecretAccessKey": got.Secret, "Token": got.Token,
		"Expiration": got.Expires.UTC().Format(time.RFC3339),
	})
}
