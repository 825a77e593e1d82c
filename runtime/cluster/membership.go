package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const recordVersion = 1

// ErrNameTaken means that another machine already has the node's name.
var ErrNameTaken = errors.New("the node name is in use by another machine")

// errOtherName means that the machine is already in the cluster under another name.
var errOtherName = errors.New("this machine is already in the cluster as")

// errAddressTaken means that the machine advertises another member's address, so its requests would go to that member.
var errAddressTaken = errors.New("the address is in use by node")

// Membership holds the records of a cluster: its members, join tokens, secrets and revocations.
type Membership struct {
	members *kvstore.Store[Member]
	// Use current and legacy through withPrivate, which picks the one that holds the records.
	current, legacy *privateRecords
	migrated        atomic.Bool
}

// NewMembership creates a Membership on the buckets that open returns. It does no I/O.
func NewMembership(open func(bucket string) *kvstore.Bucket) *Membership {
	return &Membership{
		members: kvstore.NewStore[Member](open(messaging.NodesBucket), recordVersion),
		current: newPrivateRecords(open(Bucket)),
		legacy:  newPrivateRecords(open(LegacyBucket)),
	}
}

// secrets are what every node of the cluster has. The stored fields never change, so that a copy of a node's unwrapping
// key opens nothing that a rotation has added.
type secrets struct {
	// CA and CAKey are the certificate and key of the cluster's first CA.
	CA    []byte `json:"ca"`
	CAKey []byte `json:"ca_key"`
	// SealingKey is the text of the key file when the cluster was created.
	SealingKey []byte `json:"sealing_key"`

	// authorities are the current CAs.
	authorities *Authorities
}

// wrappedSecrets is secrets.<node>: they are JSON, wrapped for the node.
type wrappedSecrets struct {
	Wrapped []byte `json:"wrapped"`
}

// revocation is the record revoked.<host>. Certificates issued to the host up to its time are rejected.
type revocation struct {
	Host  string    `json:"host"`
	Until time.Time `json:"until"`
}

// clocksApart is how far the clock of a certificate's issuer may be ahead of the clock of the node that revokes it. It
// is well below the time by which new certificates are backdated.
const clocksApart = 10 * time.Minute

// Revoke makes all nodes reject, within a minute, the certificates issued so far to a node or another host.
func (ms *Membership) Revoke(ctx context.Context, host string) error {
	until, err := ms.issueTime(ctx, host) // also covers one issued since the last revocation
	if err != nil {
		return err
	}
	if now := time.Now().Add(clocksApart); until.Before(now) {
		until = now
	}
	err = ms.withPrivate(ctx, func(private *privateRecords) error {
		value, err := private.revoked.Encode(&revocation{Host: host, Until: until.UTC()})
		if err == nil {
			_, err = private.bucket.Put(ctx, "revoked."+kvstore.EscapeToken(host), value)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cluster: revoke the certificates of %s: %w", host, err)
	}
	return nil
}

func (ms *Membership) revocations(ctx context.Context) (map[string]time.Time, error) {
	var before map[string]time.Time
	err := ms.withPrivate(ctx, func(private *privateRecords) error {
		before = nil
		for r, err := range private.revoked.List(ctx, "revoked.") {
			if err != nil {
				return err
			}
			if before == nil {
				before = map[string]time.Time{}
			}
			before[r.Value.Host] = r.Value.Until
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: list the revoked certificates: %w", err)
	}
	return before, nil
}

// issueTime returns the issue time for a new certificate: now, or just after the last revocation.
func (ms *Membership) issueTime(ctx context.Context, host string) (time.Time, error) {
	revoked, err := ms.revocations(ctx)
	if err != nil {
		return time.Time{}, err
	}
	now := time.Now()
	if after := revoked[host].Add(time.Second); now.Before(after) {
		return after, nil
	}
	return now, nil
}

func memberKey(node string) string  { return "member." + kvstore.EscapeToken(node) }
func secretsKey(node string) string { return "secrets." + kvstore.EscapeToken(node) }

// Members lists the nodes in the order of their names.
func (ms *Membership) Members(ctx context.Context) ([]Member, error) {
	var members []Member
	for r, err := range ms.members.List(ctx, "member.") {
		if err != nil {
			return nil, fmt.Errorf("cluster: list the members: %w", err)
		}
		members = append(members, *r.Value)
	}
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

// Member reads the record of a node.
func (ms *Membership) Member(ctx context.Context, name string) (Member, error) {
	m, _, err := ms.members.Get(ctx, memberKey(name))
	if err != nil {
		return Member{}, fmt.Errorf("cluster: the member %s: %w", name, err)
	}
	return *m, nil
}

// place checks whether a machine may use the name that it asks for. If the token lets it replace another member with
// that name, place returns that member.
func (ms *Membership) place(ctx context.Context, m Member, t *tokenRecord) (old *Member, err error) {
	members, err := ms.Members(ctx)
	for _, have := range members {
		switch {
		case have.NodeID == m.NodeID && have.Name != m.Name:
			return nil,
				fmt.Errorf("%w %s: remove that node with spinifex cluster leave %s, or give a copy of its disk its "+
					"own data directory", errOtherName, have.Name, have.Name)
		case have.Name == m.Name && have.NodeID != m.NodeID && t.Replaces != m.Name:
			return nil, nameTaken(have)
		case have.Name == m.Name && have.NodeID != m.NodeID:
			old = &have
		case have.Name != m.Name && have.meets(m):
			return nil,
				fmt.Errorf("%w %s: join again with --advertise and this machine's own address, or remove that node "+
					"with spinifex cluster leave %s if it is gone", errAddressTaken, have.Name, have.Name)
		}
	}
	if err == nil && old == nil {
		_, err = checkHost(ctx, ms.members.Bucket(), m.Name, m.NodeID)
	}
	return old, err
}

func nameTaken(by Member) error {
	return fmt.Errorf(
		"%w: %s is the node with id %s; to replace it, create a token with spinifex cluster token --replace %s",
		ErrNameTaken, by.Name, by.NodeID, by.Name)
}

// admit writes a node's record and names its server. Unless replace is set, an existing record must belong to the same
// machine.
func (ms *Membership) admit(ctx context.Context, m *Member, replace bool) error {
	server := newServer(m.Name)
	m.Server = server
	_, err := ms.members.Create(ctx, memberKey(m.Name), m)
	if !errors.Is(err, kvstore.ErrConflict) {
		return err
	}
	_, _, err = ms.members.Update(ctx, memberKey(m.Name), func(have *Member) error {
		switch {
		case have.NodeID == m.NodeID:
			m.Server = have.Server
		case replace:
			m.Server = server
		default:
			return nameTaken(*have)
		}
		*have = *m
		return nil
	})
	return err
}

// DrainedPrefix is the key prefix of the records of drained nodes, in messaging.NodesBucket.
const DrainedPrefix = "drained."

// DrainedKey is the key of a node's record while it is drained.
func DrainedKey(node string) string { return DrainedPrefix + kvstore.EscapeToken(node) }

// ObjectsPrefix is the key prefix of the records that say where nodes serve their blobs, in messaging.NodesBucket.
const ObjectsPrefix = "objects."

// ObjectsKey returns the key of the record that says where a node serves its blobs.
func ObjectsKey(node string) string { return ObjectsPrefix + kvstore.EscapeToken(node) }

// moved records a member's new address and server name.
func (ms *Membership) moved(ctx context.Context, m Member) error {
	_, _, err := ms.members.Update(ctx, memberKey(m.Name), func(have *Member) error {
		if !have.same(m) {
			return nameTaken(*have)
		}
		have.Route, have.Join, have.Server = m.Route, m.Join, m.Server
		return nil
	})
	return err
}

// Forget deletes all records of a node, so that another machine can join under its name, and revokes its certificate
// and its join token. An unknown node is not an error. The member record goes last, so an interrupted call can be
// repeated.
func (ms *Membership) Forget(ctx context.Context, node string) error {
	if err := ms.forgetMachine(ctx, node); err != nil {
		return err
	}
	if err := ms.members.Bucket().Delete(ctx, memberKey(node)); err != nil {
		return fmt.Errorf("cluster: forget %s: %w", node, err)
	}
	return nil
}

// forgetMachine revokes a node's certificate and join token, and deletes all its records except the member record.
func (ms *Membership) forgetMachine(ctx context.Context, node string) error {
	if err := ms.Revoke(ctx, node); err != nil {
		return err
	}
	m, _, err := ms.members.Get(ctx, memberKey(node))
	if err == nil {
		err = ms.dropTokens(ctx, func(t *tokenRecord) bool { return t.UsedBy == m.NodeID })
	}
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
		return fmt.Errorf("cluster: forget %s: %w", node, err)
	}
	nodes := ms.members.Bucket()
	if err := messaging.WithdrawKey(ctx, nodes, node); err != nil {
		return err
	}
	for _, key := range []string{DrainedKey(node), ObjectsKey(node)} {
		if err := nodes.Delete(ctx, key); err != nil {
			return fmt.Errorf("cluster: forget %s: %w", node, err)
		}
	}
	err = ms.withPrivate(ctx, func(private *privateRecords) error {
		return private.wrapped.Delete(ctx, secretsKey(node))
	})
	if err != nil {
		return fmt.Errorf("cluster: delete the secrets of %s: %w", node, err)
	}
	return nil
}

func (ms *Membership) wrap(ctx context.Context, m Member, s *secrets) ([]byte, error) {
	plain, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	wrapped, err := pki.Wrap(m.Unwrap, plain, secretsKey(m.Name))
	if err != nil {
		return nil, err
	}
	err = ms.withPrivate(ctx, func(private *privateRecords) error {
		value, err := private.wrapped.Encode(&wrappedSecrets{Wrapped: wrapped})
		if err == nil {
			_, err = private.bucket.Put(ctx, secretsKey(m.Name), value)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: store the secrets of %s: %w", m.Name, err)
	}
	return wrapped, nil
}

// wrappedPath is where a node keeps its copy of the wrapped secrets, to renew its certificate before it can read records.
func wrappedPath(dataDir string) string { return filepath.Join(dataDir, "cluster", "secrets.wrapped") }

func unwrap(local Local, node string, wrapped []byte) (*secrets, error) {
	key, err := local.unwrapper()
	if err != nil {
		return nil, err
	}
	plain, err := key.Open(wrapped, secretsKey(node))
	if err != nil {
		return nil, err
	}
	var s secrets
	if err := json.Unmarshal(plain, &s); err != nil {
		return nil, fmt.Errorf("cluster: the secrets of %s are unreadable", node) // the cause could reveal them
	}
	return &s, nil
}

// secrets reads and unwraps this node's copy.
func (ms *Membership) secrets(ctx context.Context, local Local, node string) (*secrets, error) {
	var record *wrappedSecrets
	err := ms.withPrivate(ctx, func(private *privateRecords) (err error) {
		record, _, err = private.wrapped.Get(ctx, secretsKey(node))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: the secrets of %s: %w", node, err)
	}
	mine, err := unwrap(local, node, record.Wrapped)
	if err != nil {
		return nil, err
	}
	saved, err := local.savedAuthorities(mine)
	if err != nil {
		return nil, err
	}
	mine.authorities, err = ms.publishedAuthorities(ctx, local, saved)
	return mine, err
}

// Renew renews the node's certificate if it is due. It does not need the cluster, because some or all nodes may have
// been off for longer than the certificate is valid.
func (s *State) Renew(local Local, now time.Time) error {
	id, err := pki.Load(pkiDir(local.DataDir))
	if err != nil || now.Before(id.Due()) {
		return err
	}
	return s.renewAlone(local, now)
}

func (s *State) renewAlone(local Local, now time.Time) error {
	id, err := pki.Load(pkiDir(local.DataDir))
	if err != nil {
		return err
	}
	authorities, err := s.localAuthorities(local)
	if err != nil {
		return fmt.Errorf("cluster: renew the certificate, which expires %s: %w", id.Expires().Format(time.DateOnly),
			err)
	}
	return s.renew(id, authorities, now)
}

// renew signs the node's certificate with the authority's key, which every node has. Under a new CA the node
// also gets a new key.
func (s *State) renew(id *pki.Identity, authorities *Authorities, now time.Time) error {
	me, ok := s.Member(s.Node)
	if !ok {
		return errors.New("cluster: the node no longer knows its own address")
	}
	ca, err := authorities.issuer().parse()
	if err != nil {
		return err
	}
	if !ca.Issued(id.Leaf()) {
		return id.Reissue(ca, nodeName(me), now)
	}
	return id.Renew(ca, nodeName(me), now)
}

// Check returns an error if this node's copy of the secrets cannot be read.
func (ms *Membership) Check(ctx context.Context, local Local, node string) error {
	_, err := ms.secrets(ctx, local, node)
	return err
}

// Certify writes a key and a certificate for a role of another host into a directory. local and node are this
// node's. The newest CA signs, so that a host needs only one new certificate during a rotation.
func (ms *Membership) Certify(
	ctx context.Context, local Local, node string, name pki.Name, dir string,
) (*pki.Identity, error) {
	mine, err := ms.secrets(ctx, local, node)
	if err != nil {
		return nil, err
	}
	ca, err := mine.authorities.newest().parse()
	if err != nil {
		return nil, err
	}
	request, err := pki.Request(dir)
	if err != nil {
		return nil, err
	}
	at, err := ms.issueTime(ctx, name.Node)
	if err != nil {
		return nil, err
	}
	certificate, err := ca.Sign(request, name, at)
	if err != nil {
		return nil, err
	}
	return pki.Save(dir, certificate, mine.authorities.bundle())
}

// NodeOptions identify a node.
type NodeOptions struct {
	Name, NodeID string
	Local
	// Host is the address at which other nodes reach this one, on RoutePort and JoinPort.
	Host, RoutePort, JoinPort string
}

func (o NodeOptions) member() (Member, error) {
	key, err := o.unwrapper()
	if err != nil {
		return Member{}, err
	}
	return Member{
		Name: o.Name, NodeID: o.NodeID, Unwrap: key.Public(),
		Route: joinHostPort(o.Host, o.RoutePort), Join: joinHostPort(o.Host, o.JoinPort),
	}, nil
}

func nodeName(m Member) pki.Name {
	return pki.Name{Node: m.Name, Use: pki.UseNode, Hosts: []string{hostOf(m.Route), m.Name}}
}

// Init creates a cluster with this node as its first, and returns a token for each node that has not joined. Until the
// cluster forms, it can be called again after an interruption or with another size or address: nodes that have joined
// remain members, and unused tokens become invalid.
func Init(ctx context.Context, membership *Membership, opts NodeOptions, nodes int) ([]string, error) {
	state, err := ReadState(opts.DataDir)
	if err != nil {
		return nil, err
	}
	var s *secrets
	if state == nil {
		state = &State{Node: opts.Name, Stage: Alone, First: true}
		s, err = membership.begin(ctx, state, opts.Keys)
	} else {
		s, err = membership.secrets(ctx, opts.Local, state.Node)
	}
	if err != nil {
		return nil, err
	}
	me, err := opts.member()
	if err != nil {
		return nil, err
	}
	if err := opts.MatchProtection(); err != nil {
		return nil, err
	}
	if err := membership.enrol(ctx, opts.DataDir, &me, s); err != nil {
		return nil, err
	}
	if state.Members, err = membership.Members(ctx); err != nil {
		return nil, err
	}
	if err := membership.dropTokens(ctx, func(t *tokenRecord) bool { return t.UsedBy == "" }); err != nil {
		return nil, err
	}
	var tokens []string
	for range nodes - len(state.Members) {
		t, err := membership.newToken(ctx, s, TokenLife, "")
		if err != nil {
			return nil, err
		}
		tokens = append(tokens, t)
	}
	// This comes last, so that an interrupted first init leaves no cluster behind.
	state.Nodes = nodes
	return tokens, state.write(opts.DataDir)
}

// begin creates the secrets of a new cluster, replacing any that an interrupted init has left.
func (ms *Membership) begin(ctx context.Context, state *State, keys *seal.File) (*secrets, error) {
	for e, err := range ms.members.Bucket().List(ctx, "member.") {
		if err == nil {
			err = ms.members.Delete(ctx, e.Key)
		}
		if err != nil {
			return nil, fmt.Errorf("cluster: delete the members of an interrupted init: %w", err)
		}
	}
	err := ms.withPrivate(ctx, func(private *privateRecords) error { return DeletePrivateRecords(ctx, private.bucket) })
	if err != nil {
		return nil, fmt.Errorf("cluster: delete the keys of an interrupted init: %w", err)
	}
	if state.ID, err = randomID(); err != nil {
		return nil, err
	}
	ca, err := pki.NewCA("spinifex cluster "+state.ID, time.Now())
	if err != nil {
		return nil, err
	}
	s := &secrets{CA: ca.Certificate()}
	if s.CAKey, err = ca.Key(); err != nil {
		return nil, err
	}
	s.authorities = &Authorities{Trusted: []Authority{{Certificate: s.CA, Key: s.CAKey}}}
	sealer, err := keys.LoadOrCreate()
	if err != nil {
		return nil, err
	}
	if s.SealingKey, err = sealer.Export(); err != nil {
		return nil, fmt.Errorf("cluster: the sealing key: %w", err)
	}
	return s, nil
}

// enrol makes the first node a member, with a certificate for its address.
func (ms *Membership) enrol(ctx context.Context, dataDir string, me *Member, s *secrets) error {
	ca, err := pki.ParseCA(s.CA, s.CAKey)
	if err != nil {
		return err
	}
	request, err := pki.Request(pkiDir(dataDir))
	if err != nil {
		return err
	}
	certificate, err := ca.Sign(request, nodeName(*me), time.Now())
	if err != nil {
		return err
	}
	if err := ms.admit(ctx, me, false); err != nil {
		return err
	}
	wrapped, err := ms.wrap(ctx, *me, s)
	if err == nil {
		err = privatefile.Write(wrappedPath(dataDir), wrapped)
	}
	if err == nil {
		_, err = pki.Save(pkiDir(dataDir), certificate, s.CA)
	}
	return err
}

// Token creates a join token for the cluster of the local node. If replaces is set, the machine that joins takes
// the place of that node.
func (ms *Membership) Token(ctx context.Context, local Local, life time.Duration, replaces string) (string, error) {
	state, err := ReadState(local.DataDir)
	if err != nil {
		return "", err
	}
	if state == nil {
		return "", errors.New("cluster: this node is not in a cluster: see spinifex cluster init")
	}
	mine, err := ms.secrets(ctx, local, state.Node)
	if err != nil {
		return "", err
	}
	return ms.newToken(ctx, mine, life, replaces)
}
