package storecheck

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// StreamsWithDamagedRaftLogs returns the streams whose Raft logs the server cannot replay whole. After a crash it
// truncates a replicated stream to its last snapshot, so such a copy loses records although its own blocks are intact.
// The server must not be running.
func (s Store) StreamsWithDamagedRaftLogs() ([]string, error) {
	groups, err := s.RaftGroups()
	var damaged []string
	for _, group := range groups {
		labels := readConfig(filepath.Join(s.groupsDir(), group)).Metadata
		if labels["type"] == "stream" && !s.raftLogIntact(group) {
			damaged = append(damaged, labels["stream"])
		}
	}
	return damaged, err
}

func (s Store) raftLogIntact(group string) bool {
	dir := filepath.Join(s.groupsDir(), group, "msgs")
	indexes, err := blocksIn(dir)
	if err != nil {
		return false
	}
	for i, index := range indexes {
		data, err := os.ReadFile(filepath.Join(dir, strconv.Itoa(index)+".blk"))
		if err != nil {
			return false
		}
		b := parseBlock(group, index, data)
		// An entry is synced before it is applied, so an interrupted write at the end is no loss.
		lost := func(bad span) bool { return !bad.torn || i < len(indexes)-1 || bad.to < len(b.data) }
		if slices.ContainsFunc(b.bad, lost) {
			return false
		}
	}
	return true
}
