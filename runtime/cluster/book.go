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

// ErrNameTaken is a node that wants the name of another machine.
var ErrNameTaken = errors.New("the node name is in use by another machine")

// errOtherName is a machine that is in the cluster already under another name.
var errOtherName = errors.New("this machine is already in the cluster as")

// errAddressTaken is a machine that gives another one's address as its own: that one would be asked in its place.
var errAddressTaken = errors.New("the address is in use by node")

// Book are the records of a cluster.
type Book struct {
	members *kvstore.Store[Member]
	// Use current and legacy through withPrivate, which picks the one that holds the records.
	current, legacy *privateRecords
	migrated        atomic.Bool
}

// NewBook creates a Book on the buckets that open returns. It does no I/O.
func NewBook(open func(bucket string) *kvstore.Bucket) *Book {
	return &Book{
		members: kvstore.NewStore[Member](open(messaging.NodesBucket), recordVersion),
		current: newPrivateRecords(open(Bucket)),
		legacy:  newPrivateRecords(open(LegacyBucket)),
	}
}

// secrets are what every node of the cluster has.
type secrets struct {
	CA []byte `json:"ca"` // the authority's certificate
	// CAKey is the authority's key, SealingKey the text of the file that seals the secrets in records.
	CAKey      []byte `json:"ca_key"`
	SealingKey []byte `json:"sealing_key"`
}

// wrappedSecrets is secrets.<node>: they are JSON, wrapped for the node.
type wrappedSecrets struct {
	Wrapped []byte `json:"wrapped"`
}

// revocation is revoked.<host>: certificates that the host got until then are refused.
type revocation struct {
	Host  string    `json:"host"`
	Until time.Time `json:"until"`
}

// clocksApart is how far the clock of the node that made a certificate may be ahead of that of one that revokes it. It
// is well below the time for which a new certificate is good before it was made.
const clocksApart = 10 * time.Minute

// Revoke has all nodes refuse the certificates that a node or another host has had so far, within a minute.
func (b *Book) Revoke(ctx context.Context, host string) error {
	until, err := b.issueTime(ctx, host) // not before one that was made since the last time
	if err != nil {
		return err
	}
	if now := time.Now().Add(clocksApart); until.Before(now) {
		until = now
	}
	err = b.withPrivate(ctx, func(private *privateRecords) error {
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

func (b *Book) revocations(ctx context.Context) (map[string]time.Time, error) {
	var before map[string]time.Time
	err := b.withPrivate(ctx, func(private *privateRecords) error {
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

// issueTime is the time of a new certificate: now, or after those that were revoked.
func (b *Book) issueTime(ctx context.Context, host string) (time.Time, error) {
	revoked, err := b.revocations(ctx)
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
func (b *Book) Members(ctx context.Context) ([]Member, error) {
	var members []Member
	for r, err := range b.members.List(ctx, "member.") {
		if err != nil {
			return nil, fmt.Errorf("cluster: list the members: %w", err)
		}
		members = append(members, *r.Value)
	}
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

// Member reads the record of a node.
func (b *Book) Member(ctx context.Context, name string) (Member, error) {
	m, _, err := b.members.Get(ctx, memberKey(name))
	if err != nil {
		return Member{}, fmt.Errorf("cluster: the member %s: %w", name, err)
	}
	return *m, nil
}

// place looks whether a machine may have the name that it wants, and returns the member that has it if that is another
// one, which gives way to a token made for that.
func (b *Book) place(ctx context.Context, m Member, t *tokenRecord) (old *Member, err error) {
	members, err := b.Members(ctx)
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
		_, err = checkHost(ctx, b.members.Bucket(), m.Name, m.NodeID)
	}
	return old, err
}

func nameTaken(by Member) error {
	return fmt.Errorf(
		"%w: %s is the node with id %s; to replace it, create a token with spinifex cluster token --replace %s",
		ErrNameTaken, by.Name, by.NodeID, by.Name)
}

// admit writes a node's record and names its server. A record that is there must be the same machine's.
func (b *Book) admit(ctx context.Context, m *Member) error {
	m.Server = newServer(m.Name)
	_, err := b.members.Create(ctx, memberKey(m.Name), m)
	if !errors.Is(err, kvstore.ErrConflict) {
		return err
	}
	_, _, err = b.members.Update(ctx, memberKey(m.Name), func(have *Member) error {
		if have.NodeID != m.NodeID {
			return nameTaken(*have)
		}
		m.Server = have.Server
		*have = *m
		return nil
	})
	return err
}

// DrainedPrefix begins the keys of the records of drained nodes, in messaging.NodesBucket.
const DrainedPrefix = "drained."

// DrainedKey is the key of a node's record while it is drained.
func DrainedKey(node string) string { return DrainedPrefix + kvstore.EscapeToken(node) }

// ObjectsPrefix begins the keys of the records that say where nodes serve their blobs, in messaging.NodesBucket.
const ObjectsPrefix = "objects."

// ObjectsKey is the key of that record of a node.
func ObjectsKey(node string) string { return ObjectsPrefix + kvstore.EscapeToken(node) }

// moved records where a member is reached now, and as what its server runs.
func (b *Book) moved(ctx context.Context, m Member) error {
	_, _, err := b.members.Update(ctx, memberKey(m.Name), func(have *Member) error {
		if !have.same(m) {
			return nameTaken(*have)
		}
		have.Route, have.Join, have.Server = m.Route, m.Join, m.Server
		return nil
	})
	return err
}

// Forget deletes all that is recorded of a node, so that another machine may join under its name, and revokes its
// certificate and the token with which it has joined. One that is not there is no error. Until all is done it is a member,
// so that what was interrupted is done again.
func (b *Book) Forget(ctx context.Context, node string) error {
	if err := b.Revoke(ctx, node); err != nil {
		return err
	}
	m, _, err := b.members.Get(ctx, memberKey(node))
	if err == nil {
		err = b.dropTokens(ctx, func(t *tokenRecord) bool { return t.UsedBy == m.NodeID })
	}
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
		return fmt.Errorf("cluster: forget %s: %w", node, err)
	}
	nodes := b.members.Bucket()
	if err := messaging.WithdrawKey(ctx, nodes, node); err != nil {
		return err
	}
	for _, key := range []string{DrainedKey(node), ObjectsKey(node)} {
		if err := nodes.Delete(ctx, key); err != nil {
			return fmt.Errorf("cluster: forget %s: %w", node, err)
		}
	}
	err = b.withPrivate(ctx, func(private *privateRecords) error {
		return private.wrapped.Delete(ctx, secretsKey(node))
	})
	if err != nil {
		return fmt.Errorf("cluster: delete the secrets of %s: %w", node, err)
	}
	if err := nodes.Delete(ctx, memberKey(node)); err != nil {
		return fmt.Errorf("cluster: forget %s: %w", node, err)
	}
	return nil
}

func (b *Book) wrap(ctx context.Context, m Member, s *secrets) ([]byte, error) {
	plain, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	wrapped, err := pki.Wrap(m.Unwrap, plain, secretsKey(m.Name))
	if err != nil {
		return nil, err
	}
	err = b.withPrivate(ctx, func(private *privateRecords) error {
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

func unwrap(dataDir, node string, wrapped []byte) (*secrets, error) {
	key, err := pki.LoadUnwrapper(pkiDir(dataDir))
	if err != nil {
		return nil, err
	}
	plain, err := key.Open(wrapped, secretsKey(node))
	if err != nil {
		return nil, err
	}
	var s secrets
	if err := json.Unmarshal(plain, &s); err != nil {
		return nil, fmt.Errorf("cluster: the secrets of %s are unreadable", node) // the cause tells of them
	}
	return &s, nil
}

// secrets reads and unwraps this node's copy.
func (b *Book) secrets(ctx context.Context, dataDir, node string) (*secrets, error) {
	var record *wrappedSecrets
	err := b.withPrivate(ctx, func(private *privateRecords) (err error) {
		record, _, err = private.wrapped.Get(ctx, secretsKey(node))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: the secrets of %s: %w", node, err)
	}
	return unwrap(dataDir, node, record.Wrapped)
}

// Renew renews the node's certificate when that is due, without the cluster: a node, or all of them, may have been off
// for longer than it is good.
func (s *State) Renew(dataDir string, now time.Time) error {
	id, err := pki.Load(pkiDir(dataDir))
	if err != nil || now.Before(id.Due()) {
		return err
	}
	return s.renewAlone(dataDir, now)
}

func (s *State) renewAlone(dataDir string, now time.Time) error {
	id, err := pki.Load(pkiDir(dataDir))
	if err != nil {
		return err
	}
	wrapped, err := privatefile.Read(wrappedPath(dataDir))
	if err != nil {
		return fmt.Errorf("cluster: renew the certificate, which expires %s: %w", id.Expires().Format(time.DateOnly),
			err)
	}
	mine, err := unwrap(dataDir, s.Node, wrapped)
	if err != nil {
		return err
	}
	return s.renew(id, mine, now)
}

// renew signs the node's certificate with the authority's key, which every node has.
func (s *State) renew(id *pki.Identity, mine *secrets, now time.Time) error {
	me, ok := s.Member(s.Node)
	if !ok {
		return errors.New("cluster: the node no longer knows its own address")
	}
	ca, err := pki.ParseCA(mine.CA, mine.CAKey)
	if err != nil {
		return err
	}
	return id.Renew(ca, nodeName(me), now)
}

// Check reads this node's copy of the secrets; an error says why it cannot be had.
func (b *Book) Check(ctx context.Context, dataDir, node string) error {
	_, err := b.secrets(ctx, dataDir, node)
	return err
}

// Certify writes a key and a certificate for a role of another host into a directory. dataDir and node are this
// node's, whose copy of the authority's key signs.
func (b *Book) Certify(ctx context.Context, dataDir, node string, name pki.Name, dir string) (*pki.Identity, error) {
	mine, err := b.secrets(ctx, dataDir, node)
	if err != nil {
		return nil, err
	}
	ca, err := pki.ParseCA(mine.CA, mine.CAKey)
	if err != nil {
		return nil, err
	}
	request, err := pki.Request(dir)
	if err != nil {
		return nil, err
	}
	at, err := b.issueTime(ctx, name.Node)
	if err != nil {
		return nil, err
	}
	certificate, err := ca.Sign(request, name, at)
	if err != nil {
		return nil, err
	}
	return pki.Save(dir, certificate, mine.CA)
}

// NodeOptions say who a node is.
type NodeOptions struct {
	Name, NodeID string
	DataDir      string
	// SealingKey is the path of the sealing key.
	SealingKey string
	// Host is the address under which other nodes reach this one; RoutePort and JoinPort are the ports there.
	Host, RoutePort, JoinPort string
}

func (o NodeOptions) member() (Member, error) {
	key, err := pki.LoadUnwrapper(pkiDir(o.DataDir))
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

// Init makes a cluster of the node whose records the book has, and returns a token for each node that has not joined.
//
// Until the cluster forms it may be called again, when it was interrupted or for another number or address: who has joined
// stays in, and tokens that nobody has used are good no more.
func Init(ctx context.Context, book *Book, opts NodeOptions, nodes int) ([]string, error) {
	state, err := ReadState(opts.DataDir)
	if err != nil {
		return nil, err
	}
	var s *secrets
	if state == nil {
		state = &State{Node: opts.Name, Stage: Alone, First: true}
		s, err = book.begin(ctx, state, opts.SealingKey)
	} else {
		s, err = book.secrets(ctx, opts.DataDir, state.Node)
	}
	if err != nil {
		return nil, err
	}
	me, err := opts.member()
	if err != nil {
		return nil, err
	}
	if err := book.enrol(ctx, opts.DataDir, &me, s); err != nil {
		return nil, err
	}
	if state.Members, err = book.Members(ctx); err != nil {
		return nil, err
	}
	if err := book.dropTokens(ctx, func(t *tokenRecord) bool { return t.UsedBy == "" }); err != nil {
		return nil, err
	}
	var tokens []string
	for range nodes - len(state.Members) {
		t, err := book.newToken(ctx, s, TokenLife, "")
		if err != nil {
			return nil, err
		}
		tokens = append(tokens, t)
	}
	// The last, so that a first init that was interrupted has made no cluster.
	state.Nodes = nodes
	return tokens, state.write(opts.DataDir)
}

// begin makes the secrets of a new cluster, in place of what an interrupted init has left.
func (b *Book) begin(ctx context.Context, state *State, sealingKey string) (*secrets, error) {
	for e, err := range b.members.Bucket().List(ctx, "member.") {
		if err == nil {
			err = b.members.Delete(ctx, e.Key)
		}
		if err != nil {
			return nil, fmt.Errorf("cluster: delete the members of an interrupted init: %w", err)
		}
	}
	err := b.withPrivate(ctx, func(private *privateRecords) error { return DeletePrivateRecords(ctx, private.bucket) })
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
	if _, err := seal.LoadOrCreate(sealingKey); err != nil {
		return nil, err
	}
	if s.SealingKey, err = privatefile.Read(sealingKey); err != nil {
		return nil, fmt.Errorf("cluster: the sealing key: %w", err)
	}
	return s, nil
}

// enrol makes the first node a member, with a certificate for where it is.
func (b *Book) enrol(ctx context.Context, dataDir string, me *Member, s *secrets) error {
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
	if err := b.admit(ctx, me); err != nil {
		return err
	}
	wrapped, err := b.wrap(ctx, *me, s)
	if err == nil {
		err = privatefile.Write(wrappedPath(dataDir), wrapped)
	}
	if err == nil {
		_, err = pki.Save(pkiDir(dataDir), certificate, s.CA)
	}
	return err
}

// Token makes a join token of the cluster that the node of a data directory is in. With a name the machine that joins
// takes the place of that node.
func (b *Book) Token(ctx context.Context, dataDir string, life time.Duration, replaces string) (string, error) {
	state, err := ReadState(dataDir)
	if err != nil {
		return "", err
	}
	if state == nil {
		return "", errors.New("cluster: this node is not in a cluster: see spinifex cluster init")
	}
	mine, err := b.secrets(ctx, dataDir, state.Node)
	if err != nil {
		return "", err
	}
	return b.newToken(ctx, mine, life, replaces)
}
