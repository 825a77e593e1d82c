package keyadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// CAStep is one of the three steps of a CA's rotation. Each can be repeated.
type CAStep string

const (
	// CAAdd creates a second CA, which is trusted but does not issue yet.
	CAAdd CAStep = "add"
	// CASwitch makes the new CA issue, and reissues the certificates.
	CASwitch CAStep = "switch"
	// CARetire stops trusting the old CA.
	CARetire CAStep = "retire"
)

// CAStatus names the trusted CAs of one kind, oldest first, and the one that issues.
type CAStatus struct {
	Trusted []string `json:"trusted"`
	Issuer  string   `json:"issuer"`
}

// NextStep returns the step that continues an unfinished rotation, or "" if there is none.
func (s CAStatus) NextStep() CAStep {
	switch {
	case len(s.Trusted) < 2:
		return ""
	case s.Issuer == s.Trusted[0]:
		return CASwitch
	}
	return CARetire
}

// needs reports whether a step has anything to change. It returns an error if the step is out of order.
func (s CAStatus) needs(step CAStep, kind string) (bool, error) {
	next := s.NextStep()
	switch {
	case step == next, step == CAAdd && next == "":
		return true, nil
	case step == CASwitch && next == "":
		return false, fmt.Errorf("there is no new CA to switch to: run spinifex keys ca add %s first", kind)
	case step == CAAdd && next == CARetire, step == CARetire && next == CASwitch:
		return false, fmt.Errorf("a rotation of this CA is in progress: run spinifex keys ca %s %s first", next, kind)
	}
	return false, nil // the step is being repeated
}

func apiCAStatus(state seal.State) CAStatus {
	return CAStatus{Trusted: state.Authorities, Issuer: state.Issuer}
}

// RotateAPICA performs one step of rotating the CA that certifies gateways and databases.
func (a *KeyAdmin) RotateAPICA(ctx context.Context, step CAStep) (CAStatus, error) {
	state := a.sealer.State()
	needed, err := apiCAStatus(state).needs(step, "api")
	if err != nil {
		return CAStatus{}, err
	}
	if needed {
		if state, err = a.changeAPICA(ctx, state, step); err != nil {
			return CAStatus{}, err
		}
	}
	return apiCAStatus(state), a.awaitAPICA(ctx, state)
}

// awaitAPICA waits until the gateways and the databases use the CAs of a state.
func (a *KeyAdmin) awaitAPICA(ctx context.Context, state seal.State) error {
	if _, err := a.awaitState(ctx, state); err != nil {
		return err
	}
	_, err := a.await(ctx, func(p survey.ProcessInfo) bool { return p.Keys.OutdatedCertificates == 0 })
	if lag, late := errors.AsType[*lagError](err); late {
		return fmt.Errorf("database servers have not applied the last change of the CA (%d); "+
			"see spinifex doctor, then run the command again", lag.process.Keys.OutdatedCertificates)
	}
	return err
}

func (a *KeyAdmin) changeAPICA(ctx context.Context, state seal.State, step CAStep) (seal.State, error) {
	if step == CAAdd {
		id, err := a.member.File.Generate()
		if err != nil {
			return state, err
		}
		return a.publish(ctx, state, func(s *seal.State) { s.Authorities = append(s.Authorities, id) })
	}
	if err := a.awaitAPICA(ctx, state); err != nil { // the previous step may have been interrupted
		return state, err
	}
	if step == CASwitch { // a sandbox from before the new CA was added would reject its certificates
		if err := a.awaitSandboxes(ctx, sandboxReplacement); err != nil {
			return state, err
		}
	}
	return a.publish(ctx, state, func(s *seal.State) {
		s.Issuer = s.Authorities[len(s.Authorities)-1]
		if step == CARetire {
			s.Authorities = []string{s.Issuer}
		}
	})
}

// RotateClusterCA performs one step of rotating the CA that certifies the nodes.
func (a *KeyAdmin) RotateClusterCA(ctx context.Context, step CAStep) (CAStatus, error) {
	state, err := cluster.ReadState(a.cfg.Node.DataDir)
	if err != nil {
		return CAStatus{}, err
	}
	if !state.Clustered() {
		return CAStatus{}, errors.New("this node is not in a cluster, so there is no cluster CA to rotate")
	}
	membership, err := cluster.OpenMembership(a.cfg, a.conn)
	if err != nil {
		return CAStatus{}, err
	}
	authorities, err := membership.Authorities(ctx, cluster.LocalOf(a.cfg), state.Node)
	if err != nil {
		return CAStatus{}, err
	}
	status, err := authorities.Status()
	if err != nil {
		return CAStatus{}, err
	}
	needed, err := clusterCAStatus(status).needs(step, "cluster")
	if err != nil {
		return CAStatus{}, err
	}
	if needed {
		if authorities, err = a.changeClusterCA(ctx, membership, state, authorities, step); err != nil {
			return CAStatus{}, err
		}
	}
	if _, err := a.awaitClusterCA(ctx, authorities); err != nil {
		return CAStatus{}, err
	}
	status, err = authorities.Status()
	return clusterCAStatus(status), err
}

func clusterCAStatus(status cluster.AuthoritiesStatus) CAStatus {
	return CAStatus{Trusted: status.Trusted, Issuer: status.Issuer}
}

func (a *KeyAdmin) changeClusterCA(
	ctx context.Context, membership *cluster.Membership, state *cluster.State, before *cluster.Authorities, step CAStep,
) (*cluster.Authorities, error) {
	// A node that misses two steps could no longer connect, and so could never catch up.
	down, err := a.awaitClusterCA(ctx, before)
	if err != nil {
		return nil, err
	}
	if len(down) > 0 {
		return nil, fmt.Errorf("every node must be running for this step, and these do not respond: %s; "+
			"start them, or remove them with spinifex cluster leave", strings.Join(down, ", "))
	}
	next := before.Next()
	switch step {
	case CAAdd:
		authority, err := cluster.NewAuthority(state.ID, next.Serial)
		if err != nil {
			return nil, err
		}
		next.Trusted = append(next.Trusted, authority)
	case CASwitch:
		next.Issuer = len(next.Trusted) - 1
	case CARetire:
		next.Trusted = next.Trusted[next.Issuer:]
		next.Issuer = 0
	}
	return next, membership.PublishAuthorities(ctx, cluster.LocalOf(a.cfg), next)
}

// awaitClusterCA waits until the running members use the CAs, and returns the members that do not respond.
func (a *KeyAdmin) awaitClusterCA(ctx context.Context, authorities *cluster.Authorities) (down []string, err error) {
	silent, err := a.await(ctx, func(p survey.ProcessInfo) bool { return usesClusterCA(p, authorities.Serial) })
	return a.membersAmong(silent), err
}

// usesClusterCA reports whether a process has applied a state of the cluster's CAs, or has no node certificate.
func usesClusterCA(process survey.ProcessInfo, serial uint64) bool {
	return process.CertificateExpires.IsZero() || process.Keys.ClusterCASerial >= serial
}
