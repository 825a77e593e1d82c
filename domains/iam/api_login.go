package iam

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
)

// passwordRounds is how often PBKDF2 hashes a password.
const passwordRounds = 210_000

// hashPassword makes the stored form of a password.
func hashPassword(text string, rounds int) (password, error) {
	salt := make([]byte, 16)
	if _, err := rand.Read(salt); err != nil {
		return password{}, fmt.Errorf("generate salt: %w", err)
	}
	hash, err := pbkdf2.Key(sha256.New, text, salt, rounds, 32)
	return password{Salt: salt, Hash: hash, Iterations: rounds}, err
}

// is says whether a text is the password.
func (p password) is(text string) bool {
	hash, err := pbkdf2.Key(sha256.New, text, p.Salt, p.Iterations, 32)
	return err == nil && subtle.ConstantTimeCompare(hash, p.Hash) == 1
}

func (l *loginProfile) current() password { return password{l.Salt, l.Hash, l.Iterations} }

// set replaces the password and keeps as many former ones as must not be used again.
func (l *loginProfile) set(p password, reuse int) {
	if l.Hash != nil {
		l.Former = append([]password{l.current()}, l.Former...)
	}
	l.Former = l.Former[:min(len(l.Former), max(reuse-1, 0))]
	l.Salt, l.Hash, l.Iterations, l.Changed = p.Salt, p.Hash, p.Iterations, now()
}

// checkPassword holds a new password against the account's policy.
func (s *Service) checkPassword(ctx context.Context, account, text string, has *loginProfile) (passwordPolicy, error) {
	rules, _, err := s.passwordRules(ctx, account)
	if err != nil {
		return rules, err
	}
	var missing []string
	want := func(must bool, characters, what string) {
		if must && !strings.ContainsAny(text, characters) {
			missing = append(missing, "at least one "+what)
		}
	}
	want(rules.Upper, "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "uppercase letter")
	want(rules.Lower, "abcdefghijklmnopqrstuvwxyz", "lowercase letter")
	want(rules.Numbers, "0123456789", "number")
	want(rules.Symbols, "!@#$%^&*()_+-=[]{}|'", "of the characters ! @ # $ % ^ & * ( ) _ + - = [ ] { } | '")
	if n := int(rules.MinLength); utf8.RuneCountInString(text) < n {
		missing = append(missing, fmt.Sprintf("%d or more characters", n))
	}
	if len(missing) > 0 {
		return rules, aws.Errorf(api.CodePasswordPolicyViolationException, "Password should have %s", strings.Join(missing, " and "))
	}
	if has == nil || rules.Reuse == 0 {
		return rules, nil
	}
	for _, former := range append([]password{has.current()}, has.Former[:min(len(has.Former), int(rules.Reuse)-1)]...) {
		if former.is(text) {
			return rules, aws.Errorf(api.CodePasswordPolicyViolationException, "Password was used before; the account's policy remembers %d.", rules.Reuse)
		}
	}
	return rules, nil
}

func apiLogin(u *userRecord) *api.LoginProfile {
	return &api.LoginProfile{UserName: new(u.Name), CreateDate: new(u.Login.Created), PasswordResetRequired: new(u.Login.Reset)}
}

func noLogin(name string) *aws.Error {
	return aws.Errorf(api.CodeNoSuchEntityException, "Login Profile for User %s cannot be found.", name)
}

// CreateLoginProfile gives a user a password.
func (s *Service) CreateLoginProfile(ctx context.Context, call *aws.Call, in *api.CreateLoginProfileRequest) (*api.CreateLoginProfileResponse, error) {
	name, err := orCaller(call, in.UserName)
	if err != nil {
		return nil, err
	}
	if in.Password == nil {
		return nil, invalid("Password is required.")
	}
	if _, err := s.checkPassword(ctx, call.Account, *in.Password, nil); err != nil {
		return nil, err
	}
	hashed, err := hashPassword(*in.Password, s.rounds)
	if err != nil {
		return nil, err
	}
	u, err := s.users.change(ctx, call.Account, name, func(u *userRecord) error {
		if u.Login != nil {
			return aws.Errorf(api.CodeEntityAlreadyExistsException, "Login Profile for user %s already exists.", u.Name)
		}
		u.Login = &loginProfile{Created: now(), Reset: value(in.PasswordResetRequired)}
		u.Login.set(hashed, 0)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &api.CreateLoginProfileResponse{LoginProfile: apiLogin(u)}, nil
}

// GetLoginProfile answers whether a user has a password.
func (s *Service) GetLoginProfile(ctx context.Context, call *aws.Call, in *api.GetLoginProfileRequest) (*api.GetLoginProfileResponse, error) {
	name, err := orCaller(call, in.UserName)
	if err != nil {
		return nil, err
	}
	r, err := s.users.get(ctx, call.Account, name)
	if err != nil {
		return nil, err
	}
	if r.value.Login == nil {
		return nil, noLogin(name)
	}
	return &api.GetLoginProfileResponse{LoginProfile: apiLogin(r.value)}, nil
}

// UpdateLoginProfile changes the password of a user.
func (s *Service) UpdateLoginProfile(ctx context.Context, call *aws.Call, in *api.UpdateLoginProfileRequest) (*none, error) {
	name := value(in.UserName)
	return &none{}, s.setPassword(ctx, call.Account, name, in.Password, func(l *loginProfile) error {
		if in.PasswordResetRequired != nil {
			l.Reset = *in.PasswordResetRequired
		}
		return nil
	})
}

// setPassword changes a login profile: its password, if there is a new one, and whatever else.
func (s *Service) setPassword(ctx context.Context, account, name string, text *string, more func(*loginProfile) error) error {
	r, err := s.users.get(ctx, account, name)
	if err != nil {
		return err
	}
	if r.value.Login == nil {
		return noLogin(name)
	}
	var hashed password
	var rules passwordPolicy
	if text != nil {
		if rules, err = s.checkPassword(ctx, account, *text, r.value.Login); err != nil {
			return err
		}
		if hashed, err = hashPassword(*text, s.rounds); err != nil {
			return err
		}
	}
	_, err = s.users.change(ctx, account, name, func(u *userRecord) error {
		if u.Login == nil {
			return noLogin(name)
		}
		if err := more(u.Login); err != nil {
			return err
		}
		if text != nil {
			u.Login.set(hashed, int(rules.Reuse))
		}
		return nil
	})
	return err
}

// DeleteLoginProfile takes the password from a user.
func (s *Service) DeleteLoginProfile(ctx context.Context, call *aws.Call, in *api.DeleteLoginProfileRequest) (*none, error) {
	name, err := orCaller(call, in.UserName)
	if err != nil {
		return nil, err
	}
	_, err = s.users.change(ctx, call.Account, name, func(u *userRecord) error {
		if u.Login == nil {
			return noLogin(name)
		}
		u.Login = nil
		return nil
	})
	return &none{}, err
}

// ChangePassword changes the caller's own password.
func (s *Service) ChangePassword(ctx context.Context, call *aws.Call, in *api.ChangePasswordRequest) (*none, error) {
	name := callerUser(call)
	if name == "" {
		return nil, aws.Errorf(api.CodeInvalidUserTypeException, "Only IAM users have a password to change.")
	}
	wrong := &aws.Error{Code: "AccessDenied", Status: 403, Message: "The old password was incorrect."}
	return &none{}, s.setPassword(ctx, call.Account, name, in.NewPassword, func(l *loginProfile) error {
		if !l.current().is(value(in.OldPassword)) {
			return wrong
		}
		l.Reset = false
		return nil
	})
}
