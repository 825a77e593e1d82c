package status

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

// IsUp reports whether a node has responded.
func (s *ClusterStatus) IsUp(name string) bool {
	return slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return n.Node == name && n.Up })
}

// CheckCanLeave returns an error if the remaining nodes would lack a quorum or some of the node's data.
func (s *ClusterStatus) CheckCanLeave(name string) error {
	switch {
	case s.Cluster == "":
		return errors.New("this node is not in a cluster")
	case s.Fault != "":
		return fmt.Errorf("cannot inspect the streams: %s; run spinifex doctor for details", s.Fault)
	case s.Stage != string(cluster.Formed) && s.Stage != string(cluster.Alone):
		return errors.New("the cluster is still forming: try again when it has formed")
	}
	var members, down []string
	for _, n := range s.Nodes {
		if n.Address == "" {
			continue // a host without a NATS server
		}
		members = append(members, n.Node)
		if n.Node != name && !n.Up {
			down = append(down, n.Node)
		}
	}
	if !slices.Contains(members, name) {
		return fmt.Errorf("the cluster has no node %q; its nodes are: %s", name, strings.Join(members, ", "))
	}
	if s.Stage == string(cluster.Alone) {
		return nil // the node has no data until the cluster forms
	}
	remaining := len(members) - 1
	if remaining < 2 {
		return errors.New("a cluster needs at least two nodes: " +
			"to continue with one, create a backup and restore it on a new node")
	}
	if running := remaining - len(down); running < majority(remaining) {
		return fmt.Errorf("without %s only %d of %d nodes would be running, and writes would stop: start %s first",
			name, running, remaining, strings.Join(down, ", "))
	}
	for _, bucket := range s.Buckets {
		if err := checkBucketSurvives(bucket, name); err != nil {
			return err
		}
	}
	return nil
}

// checkBucketSurvives returns an error unless a majority of the bucket's copies on other nodes is complete.
func checkBucketSurvives(bucket kvstore.BucketReport, leaving string) error {
	var remaining, complete int
	var offline []string
	for _, replica := range bucket.Copies {
		if replica.Server == leaving {
			continue
		}
		remaining++
		switch replica.State {
		case kvstore.Whole:
			complete++
		case kvstore.Offline:
			offline = append(offline, replica.Server)
		}
	}
	if complete >= majority(remaining) {
		return nil
	}
	remedy := "wait until spinifex bucket audit passes"
	if len(offline) > 0 {
		remedy = "start " + strings.Join(offline, ", ") + " first"
	}
	return fmt.Errorf("without %s only %d of %d copies of %s would be complete: %s",
		leaving, complete, remaining, bucket.Bucket, remedy)
}
