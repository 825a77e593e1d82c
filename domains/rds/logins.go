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
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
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

// publishPassword is the job that maintains the managed secret. A changed password appears there once the engine
// accepts it.
func (w *worker) publishPassword(ctx context.Context, _ *records.Snapshot, d *database) (time.Duration, error) {
	inEffect := d.SecretARN == "" || w.observations()[d.Primary].Applied == d.Serial
	var arn string
	var err error
	switch {
	case d.Managed && d.Published != d.Passwords && inEffect:
		arn, err = w.putSecret(ctx, d)
	case !d.Managed && d.hasSecret():
		err = errors.Join(w.deleteSecret(ctx, d), w.retireSecretKey(ctx, d.Account, d.SecretKey))
	default:
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return 0, w.edit(ctx, func(tx *records.Tx, current *database) error {
		current.SecretARN = arn
		current.Published = d.Passwords
		if !d.Managed && current.SecretKey == d.SecretKey {
			current.SecretKey = kmsapi.Grant{}
		}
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

// setLogins starts or stops answering a server's IAM logins. ctx is the worker's.
func (w *worker) setLogins(ctx context.Context, l *link, server string, wanted bool) {
	switch {
	case wanted && l.stopLogins == nil:
		ctx, l.stopLogins = context.WithCancel(ctx)
		client := w.client(server)
		w.loops.Go(ctx, func(ctx context.Context) { w.answerLogins(ctx, client, server) })
	case !wanted && l.stopLogins != nil:
		l.stopLogins()
		l.stopLogins = nil
	}
}

func (w *worker) answerLogins(ctx context.Context, client *supervisor.Client, server string) {
	allow := func(login supervisor.Login) bool { return w.allowLogin(ctx, server, login) }
	for ctx.Err() == nil {
		if err := client.AnswerLogin(ctx, allow); err != nil {
			pause(ctx, retryInterval, nil) // the server's link reports an outage
		}
	}
}

func (w *worker) allowLogin(ctx context.Context, server string, login supervisor.Login) bool {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	d := records.Find[database](w.records.Snapshot(w.account), w.id)
	if d == nil || !d.IAM || d.server(server) == nil {
		return false
	}
	err := w.checkToken(ctx, d, d.instanceOf(d.server(server)), login)
	if err != nil {
		w.loops.Log.Debug("database login rejected", "account", w.account, "database", d.name(), "error", err)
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
			"aws:RequestedRegion": {s.Region}, "aws:SecureTransport": {"true"}, "aws:ViaAWSService": {"false"},
		},
	})
}
