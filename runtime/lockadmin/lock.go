package lockadmin

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Lock is a key of the lock bucket, combined with the reports of its holder and its contenders.
type Lock struct {
	Key        string `json:"key"`
	Holder     string `json:"holder"`
	Generation uint64 `json:"generation"`
	// AgeMS is how long the holder has held the lock, or null if that is unknown. Once the record has been renewed,
	// only the holder knows.
	AgeMS *int64 `json:"age_ms"`
	// RenewedMS is the time since the record or its session was last written, by the local clock.
	RenewedMS int64 `json:"renewed_ms"`
	// TTLMS is 0 for a claim, which does not expire.
	TTLMS int64 `json:"ttl_ms"`
	// Answered is true if the holder confirmed that it holds this generation. Only then is ValidForMS meaningful.
	Answered   bool  `json:"answered"`
	ValidForMS int64 `json:"valid_for_ms"`
	// Contenders are the other candidates for the lock.
	Contenders []string `json:"contenders,omitempty"`
	// Reason is set in a record that is being transferred or was broken.
	Reason string `json:"reason,omitempty"`
	// Undecodable is true if the value is not a lock record. Holder is then empty.
	Undecodable bool `json:"undecodable,omitempty"`
}

// lockRecord has the fields of a stored lock that are shown to operators.
type lockRecord struct {
	Holder     string `json:"holder"`
	Generation uint64 `json:"generation"`
	TTLMillis  int64  `json:"ttl_ms"`
	Reason     string `json:"reason"`
	// Session is the key of the record that a group renews for all its members.
	Session string `json:"session"`
}

func decodeLockRecord(value []byte) (lockRecord, bool) {
	var record lockRecord
	err := json.Unmarshal(value, &record)
	return record, err == nil && record.Holder != ""
}

// LockHolder returns the holder that a stored lock names, or "" if the value is not a lock record.
func LockHolder(value []byte) string {
	record, _ := decodeLockRecord(value)
	return record.Holder
}

// newLock combines a stored record with the reports of the processes.
func newLock(entry kvstore.Entry, processes []ProcessLocks, now time.Time) Lock {
	lock := Lock{Key: entry.Key, Generation: entry.Rev, RenewedMS: max(0, now.Sub(entry.Created).Milliseconds())}
	if record, ok := decodeLockRecord(entry.Value); ok {
		lock.Holder = record.Holder
		lock.TTLMS = record.TTLMillis
		lock.Reason = record.Reason
		if record.Generation != 0 { // it is 0 in the acquiring write, which cannot know its own revision
			lock.Generation = record.Generation
		}
		if lock.Generation == entry.Rev { // not renewed since the acquisition
			lock.AgeMS = new(lock.RenewedMS)
		}
	} else {
		lock.Undecodable = true
	}
	for _, p := range processes {
		for _, lease := range p.Locks {
			if lease.Key != lock.Key {
				continue
			}
			if candidate := p.HolderOf(lease); candidate != lock.Holder {
				lock.Contenders = append(lock.Contenders, candidate)
			} else if lease.Held && lease.Generation == lock.Generation {
				lock.Answered = true
				lock.ValidForMS = lease.ValidForMS
				lock.AgeMS = new(lease.HeldForMS)
			}
		}
	}
	slices.Sort(lock.Contenders)
	return lock
}

// confirmSessions marks the session of each confirmed member of a group as confirmed, because a member is valid
// exactly as long as its session. sessions has the session's key for each member's key.
func confirmSessions(locks []Lock, sessions map[string]string) {
	validFor := map[string]int64{}
	for _, lock := range locks {
		if session := sessions[lock.Key]; session != "" && lock.Answered {
			validFor[session] = lock.ValidForMS
		}
	}
	for i, lock := range locks {
		if ms, confirmed := validFor[lock.Key]; confirmed {
			locks[i].Answered = true
			locks[i].ValidForMS = ms
		}
	}
}

// applyRenewals gives each lock that has a session the time of that session's last renewal.
func applyRenewals(locks []Lock, sessions map[string]string) {
	renewed := map[string]int64{}
	for _, lock := range locks {
		if lock.Reason == "" { // the mark on an expired session is no renewal
			renewed[lock.Key] = lock.RenewedMS
		}
	}
	for i, lock := range locks {
		if ms, found := renewed[sessions[lock.Key]]; found {
			locks[i].RenewedMS = min(ms, lock.RenewedMS)
		}
	}
}

// isSharedSession reports whether a key only renews a daemon's leases. Operators see those leases instead.
func isSharedSession(key string) bool { return strings.HasPrefix(key, kvsync.SessionPrefix) }

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
