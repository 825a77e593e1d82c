package rds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	tokenService = "rds-db"
	// maxTokenLife is in seconds.
	maxTokenLife = 900
)

func (d *database) sealContext() string { return Bucket + " " + d.Account + " " + d.ID }

func (s *Service) setPassword(d *database, password string) (err error) {
	d.Password, err = s.Sealer.Seal([]byte(password), d.sealContext())
	d.Passwords++
	return err
}

func (s *Service) password(d *database) (string, error) {
	if d.Password == "" {
		return "", nil
	}
	plain, err := s.Sealer.Open(d.Password, d.sealContext())
	return string(plain), err
}

// publishPassword keeps the managed secret. A changed password appears there once the engine takes it.
func (w *worker) publishPassword(ctx context.Context, _ *records.Snapshot, d *database) (err error) {
	arn := ""
	switch {
	case d.Managed && d.Published != d.Passwords && (d.SecretARN == "" || w.sightings()[d.Primary].Applied == d.Serial):
		arn, err = w.putSecret(ctx, d)
	case !d.Managed && d.SecretARN != "":
		err = w.deleteSecret(ctx, d)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	return w.edit(ctx, func(tx *records.Tx, current *database) error {
		current.SecretARN, current.Published = arn, d.Passwords
		current.save(tx)
		return nil
	})
}

func (s *Service) putSecret(ctx context.Context, d *database) (string, error) {
	password, err := s.password(d)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(map[string]string{"username": d.MasterUser, "password": password})
	if err != nil {
		return "", err
	}
	return s.storeSecret(ctx, d, string(text))
}

// doorman is the loop that has the IAM logins of each server answered.
type doorman struct {
	*worker
	attended sync.Map // the names of the servers
}

func (m *doorman) attend(ctx context.Context, _ *records.Snapshot, d *database) error {
	for _, s := range d.live() {
		if !d.IAM || !m.sightings()[s.Name].Serving {
			continue
		}
		if _, already := m.attended.LoadOrStore(s.Name, true); !already {
			m.term.Go(ctx, func(ctx context.Context) {
				defer m.attended.Delete(s.Name)
				allow := func(l supervisor.Login) bool { return m.allow(ctx, s.Name, l) }
				for err := error(nil); err == nil; { // until the server is out of reach; attend then starts anew
					err = m.client.AnswerLogin(ctx, s.Name, allow)
				}
			})
		}
	}
	return nil
}

func (m *doorman) allow(ctx context.Context, server string, login supervisor.Login) bool {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	d := records.Find[database](m.records.Snapshot(m.account), m.id)
	if d == nil || !d.IAM || d.server(server) == nil {
		return false
	}
	err := m.checkToken(ctx, d, d.instanceOf(d.server(server)), login)
	if err != nil {
		m.term.Log.Debug("database login rejected", "account", m.account, "database", d.name(), "error", err)
	}
	return err == nil
}

// checkToken verifies the presigned URL that generate-db-auth-token makes, and its signer's right to rds-db:connect.
func (s *Service) checkToken(ctx context.Context, d *database, i *instance, login supervisor.Login) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+login.Token, nil)
	if err != nil {
		return errors.New("the token is not a URL") // the parser's error would repeat it
	}
	query := r.URL.Query()
	life, err := strconv.Atoi(query.Get("X-Amz-Expires"))
	if err != nil || life > maxTokenLife || query.Get("Action") != "connect" || query.Get("DBUser") != login.User ||
		r.URL.Port() != fmt.Sprint(d.Port) || !slices.Contains(s.hostsOf(d, i), strings.ToLower(r.URL.Hostname())) {
		return errors.New("the token is not for this endpoint and user, or is valid for over 15 minutes")
	}
	verifier, err := sigv4.New(sigv4.Options{Lookup: s.Identities.SigningKey, Region: s.Region, Keys: 1})
	if err != nil {
		return err
	}
	signed, err := verifier.Verify(ctx, r, nil)
	if err != nil {
		return err
	}
	who := signed.Identity
	if signed.Scope.Service != tokenService || who.Account != d.Account {
		return errors.New("the token is for another service or account")
	}
	user := aws.ARN{Service: tokenService, Region: s.Region, Account: d.Account,
		Resource: "dbuser:" + d.origin().resourceID() + "/" + login.User}
	return s.Identities.Authorize(ctx, &aws.Authorization{
		Call: &aws.Call{Account: who.Account, Principal: who.Principal, UserID: who.UserID, Region: s.Region,
			Session: who.SessionKind, SourceIdentity: who.SourceIdentity, SessionTags: who.SessionTags},
		Operation: aws.Operation{Service: tokenService, Name: "connect"}, Resources: []string{user.String()},
		AccessKeyID: signed.Scope.AccessKeyID, Session: who.Session,
		Conditions: map[string][]string{
			"aws:CurrentTime": {time.Now().UTC().Format(time.RFC3339)}, "aws:EpochTime": {fmt.Sprint(time.Now().Unix())},
			"aws:RequestedRegion": {s.Region}, "aws:SecureTransport": {"true"},
		},
	})
}
