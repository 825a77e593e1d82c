package keyadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/keyring"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// The states of a sealing key.
const (
	KeyDistributing = "distributing"
	KeyResealing    = "re-encrypting"
	KeyCurrent      = "current"
	KeyReplaced     = "replaced"
	KeyRetired      = "retired"
)

// KeyStatus describes the keys of a cloud.
type KeyStatus struct {
	// Keys are the sealing keys, oldest first.
	Keys      []SealingKeyStatus `json:"keys"`
	APICA     CAStatus           `json:"api_ca"`
	ClusterCA *CAStatus          `json:"cluster_ca,omitempty"`
	// Protected is true if this host's key file has a passphrase.
	Protected bool `json:"protected"`
	// Behind describes each running process that has not applied the last change.
	Behind []string `json:"behind,omitempty"`
}

// SealingKeyStatus describes one sealing key.
type SealingKeyStatus struct {
	seal.KeyState
	State string `json:"state"`
}

// readKeyRecord returns the published state of the keys, or nil. It creates nothing.
func readKeyRecord(ctx context.Context, conn *messaging.Conn) (*keyring.Record, error) {
	exists, err := kvstore.Exists(ctx, conn.JetStream(), messaging.NodesBucket)
	if err != nil || !exists {
		return nil, err
	}
	return keyring.Read(ctx, kvstore.Open(conn.JetStream(), messaging.NodesBucket))
}

// ReadState returns the state of the cloud's keys. It needs the key file only if they were never rotated.
func ReadState(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (seal.State, error) {
	record, err := readKeyRecord(ctx, conn)
	if err != nil {
		return seal.State{}, err
	}
	if record != nil {
		return record.State, nil
	}
	sealer, err := cfg.KeyFile().Load()
	if err != nil {
		return seal.State{}, fmt.Errorf("node.sealing_key = %q: %w", cfg.Node.SealingKey, err)
	}
	return sealer.State(), nil
}

// CurrentKeyID returns the id of the key that seals, which a backup needs.
func CurrentKeyID(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (string, error) {
	state, err := ReadState(ctx, cfg, conn)
	return state.Current, err
}

// InspectKeys returns the status of a cloud's keys.
func InspectKeys(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*KeyStatus, error) {
	state, err := ReadState(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	status := &KeyStatus{Keys: sealingKeyStatuses(state, time.Now()), APICA: apiCAStatus(state)}
	status.Protected, _ = cfg.KeyFile().Protected() // a host without the file can still inspect the cloud
	authorities, err := readClusterCA(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	if authorities.Issuer != "" {
		status.ClusterCA = new(clusterCAStatus(authorities))
	}
	status.Behind, err = laggingProcesses(ctx, conn, state.Serial, authorities.Serial)
	return status, err
}

func sealingKeyStatuses(state seal.State, now time.Time) []SealingKeyStatus {
	var statuses []SealingKeyStatus
	for _, key := range state.Keys {
		status := SealingKeyStatus{KeyState: key}
		switch {
		case key.ID == state.Current && key.ID == state.Resealed:
			status.State = KeyCurrent
		case key.ID == state.Current:
			status.State = KeyResealing
		case key.ID == state.Newest():
			status.State = KeyDistributing
		case key.AcceptedUntil.IsZero() || now.Before(key.AcceptedUntil):
			status.State = KeyReplaced
		default:
			status.State = KeyRetired
		}
		statuses = append(statuses, status)
	}
	return statuses
}

// readClusterCA returns the status of the cluster's CAs, which is zero on a host that is not a member.
func readClusterCA(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (cluster.AuthoritiesStatus, error) {
	state, err := cluster.ReadState(cfg.Node.DataDir)
	if err != nil || !state.Clustered() {
		return cluster.AuthoritiesStatus{}, err
	}
	membership, err := cluster.OpenMembership(cfg, conn)
	if err != nil {
		return cluster.AuthoritiesStatus{}, err
	}
	return membership.AuthoritiesStatus(ctx, cfg.Node.DataDir)
}

func laggingProcesses(ctx context.Context, conn *messaging.Conn, serial, clusterCASerial uint64) ([]string, error) {
	if serial == 0 && clusterCASerial == 0 {
		return nil, nil
	}
	reports, err := survey.Processes(ctx, conn, nil)
	var behind []string
	for _, report := range reports {
		process := report.Info
		if process.Keys != nil && (process.Keys.Serial < serial || !usesClusterCA(process, clusterCASerial)) {
			behind = append(behind, describeLag(process))
		}
	}
	slices.Sort(behind)
	return behind, err
}

// Findings reports unfinished rotations. It never needs a passphrase.
func Findings(ctx context.Context, cfg *config.Config, conn *messaging.Conn) []finding.Finding {
	var found []finding.Finding
	if protected, err := cfg.KeyFile().Protected(); err == nil && !protected && cfg.Node.PassphraseFile != "" {
		found = append(found, finding.Warningf("spinifex keys protect",
			"node.passphrase_file is set, but the sealing key %s is not encrypted", cfg.Node.SealingKey))
	}
	rotations, err := rotationFindings(ctx, cfg, conn)
	if err != nil {
		return append(found, finding.Faultf(finding.RemedyAudit, "cannot check the keys: %v", err))
	}
	return append(found, rotations...)
}

func rotationFindings(ctx context.Context, cfg *config.Config, conn *messaging.Conn) ([]finding.Finding, error) {
	record, err := readKeyRecord(ctx, conn)
	if err != nil {
		return nil, err
	}
	authorities, err := readClusterCA(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	var found []finding.Finding
	var serial uint64
	if record != nil {
		serial = record.State.Serial
		if !rotationFinished(record.State) {
			found = append(found, finding.Warningf("spinifex keys rotate",
				"the rotation to sealing key %s is not finished, so the previous key still opens secrets and "+
					"issues tokens", record.State.Newest()))
		}
		found = append(found, caFindings("api", apiCAStatus(record.State))...)
	}
	found = append(found, caFindings("cluster", clusterCAStatus(authorities))...)
	behind, err := laggingProcesses(ctx, conn, serial, authorities.Serial)
	for _, lag := range behind {
		found = append(found, finding.Faultf("spinifex keys status", "%s", lag))
	}
	return found, err
}

func caFindings(kind string, status CAStatus) []finding.Finding {
	step := status.NextStep()
	if step == "" {
		return nil
	}
	remedy := fmt.Sprintf("spinifex keys ca %s %s", step, kind)
	return []finding.Finding{finding.Warningf(remedy,
		"the rotation of the %s CA is not finished, so the old CA %s is still trusted", kind, status.Trusted[0])}
}
