package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// JoinPort is where a node lets others join unless another port is given.
const JoinPort = "6223"

// formPoll is how often a node asks whether the cluster forms.
const formPoll = 300 * time.Millisecond

// Join makes the node one of the cluster that a token is for. addr is any of its nodes, host or host:port. admitted is called
// once the node is let in, before it is one of the cluster for itself; until then nothing has changed but that it has keys.
// What was interrupted, also after that, goes on with the same token.
func Join(ctx context.Context, addr, text string, opts NodeOptions, admitted func() error) (*State, error) {
	t, err := parseToken(text)
	if err != nil {
		return nil, err
	}
	if _, _, err := net.SplitHostPort(addr); err != nil {
		addr = net.JoinHostPort(addr, JoinPort)
	}
	me, err := opts.member()
	if err != nil {
		return nil, err
	}
	request, err := pki.Request(pkiDir(opts.DataDir))
	if err != nil {
		return nil, err
	}
	var answer joinAnswer
	join := &joinRequest{TokenID: t.id, Secret: t.secret, Member: me, Request: request, Formats: formats.Supported()}
	if err := call(ctx, addr, pki.Pinned(t.ca), pathJoin, join, &answer); err != nil {
		return nil, fmt.Errorf("join the cluster at %w", err)
	}
	keys, err := opts.receivedKeys(opts.Name, &answer)
	if err != nil {
		return nil, err
	}
	if err := opts.keepSealingKeys(keys); err != nil {
		return nil, err
	}
	before, err := ReadState(opts.DataDir)
	if err == nil && before != nil {
		err = before.Leave(opts.DataDir) // a start between now and the end says what to do
	}
	if err == nil {
		err = admitted()
	}
	if err != nil {
		return nil, err
	}
	if err := opts.keepAuthorities(keys); err != nil {
		return nil, err
	}
	if _, err := pki.Save(pkiDir(opts.DataDir), answer.Certificate, answer.CA); err != nil {
		return nil, err
	}
	if err := privatefile.Write(wrappedPath(opts.DataDir), answer.Secrets); err != nil {
		return nil, fmt.Errorf("cluster: save the secrets: %w", err)
	}
	state := &answer.Cluster
	state.Node, state.Stage, state.First, state.Via = opts.Name, Joined, false, addr
	return state, state.write(opts.DataDir)
}

// memberTime bounds the question whether a node is still a member.
const memberTime = time.Second

// CheckMember asks the other nodes whether this one is still a member, and is ErrLeft when one that has read the records
// says no. Where nobody can tell it is nil: the cluster may be starting from cold.
func CheckMember(ctx context.Context, dataDir string, state *State) error {
	id, err := pki.Load(pkiDir(dataDir))
	if err != nil {
		return err
	}
	me, _ := state.Member(state.Node)
	ctx, cancel := context.WithTimeout(ctx, memberTime)
	defer cancel()
	answers := make(chan bool, len(state.Members)+1) // whether it is one, or the node cannot tell
	go func() { answers <- !state.IsDissolved(ctx, dataDir) }()
	for _, m := range state.Members {
		go func() {
			var answer formAnswer
			err := errors.New("itself")
			if m.Name != state.Node {
				err = call(ctx, m.Join, id.Client(), pathForm, struct{}{}, &answer)
			}
			answers <- err != nil || !answer.Recorded || answer.has(me)
		}()
	}
	for range cap(answers) {
		if !<-answers {
			return ErrLeft
		}
	}
	return nil
}

// AwaitForming returns once the servers of the cluster shall run, with what the node is to remember. It asks every
// other member in turn, until ctx ends. It is ErrLeft when the node was taken out since it has joined.
func AwaitForming(ctx context.Context, dataDir string, state *State, log *slog.Logger) (*State, error) {
	id, err := pki.Load(pkiDir(dataDir))
	if err != nil {
		return nil, err
	}
	me, _ := state.Member(state.Node)
	var asked []string
	if state.Via != "" { // an earlier release did not remember it
		asked = append(asked, state.Via)
	}
	for _, m := range state.Members {
		if m.Name != state.Node && m.Join != state.Via {
			asked = append(asked, m.Join)
		}
	}
	said := ""
	for {
		for _, addr := range asked {
			var answer formAnswer
			err := call(ctx, addr, id.Client(), pathForm, struct{}{}, &answer)
			switch {
			case err == nil && answer.Form && answer.has(me):
				next := state.clone()
				next.Stage, next.Nodes, next.Members, next.Late, next.Via = Forming, answer.Nodes, answer.Members, answer.Formed, ""
				return next, next.write(dataDir)
			case err == nil && answer.Recorded && !answer.has(me): // one that has not read the records may not have heard of this node
				return nil, ErrLeft
			}
			say := fmt.Sprintf("%d of %d nodes running", answer.Up, answer.Nodes)
			if err != nil {
				say = err.Error()
			}
			if say != said && ctx.Err() == nil {
				log.Info("waiting for the cluster to form", "asked", addr, "answer", say)
				said = say
			}
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(formPoll):
		}
	}
}
