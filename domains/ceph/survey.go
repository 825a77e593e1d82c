package ceph

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

// software is what a daemon finds on its node.
type software struct {
	// KeyType and Release, the major version, are 0 without Ceph's packages.
	KeyType keyType `json:"key_type,omitzero"`
	Release int     `json:"release,omitzero"`
	// ClientChecked is set if the daemon has the privileges to find ClientFault: why volumes cannot be attached.
	ClientChecked bool   `json:"client_checked,omitzero"`
	ClientFault   string `json:"client_fault,omitzero"`
	// External is set if the node's settings name an existing cluster.
	External bool `json:"external,omitzero"`
}

// surveyedNode is what is known of a node's software.
type surveyedNode struct {
	software
	// responded is false if the node's daemon is down or outdated, or if it has none.
	responded bool
	// outdated is set for a daemon of a release that can neither rotate keys nor disable Ceph.
	outdated     bool
	runsMachines bool
}

// survey has all nodes by name, including hosts that run only an agent.
type survey map[string]surveyedNode

func softwareCall() rpc.Method[rpc.None, software] { return newCall[rpc.None, software]("software") }

func (s *Service) serveSoftware(ctx context.Context, _ string, _ rpc.None) (software, error) {
	found := software{ClientChecked: os.Geteuid() == 0, External: len(s.host.Config.Ceph.Monitors) > 0}
	if err := rbd.Check(ctx); err != nil {
		found.ClientFault = err.Error()
	}
	// A node with neither disks nor machines needs no Ceph, and the checks of the others report missing packages.
	found.KeyType, _ = installedKeyType(ctx)
	version, _ := authtool(ctx, "--version")
	found.Release, _ = parseRelease(version)
	return found, nil
}

func (s *Service) surveyNodes(ctx context.Context) (survey, error) {
	nodes, err := s.deps.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	results := make([]surveyedNode, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() { results[i] = s.surveyNode(ctx, node.Name) })
	}
	calls.Wait()
	all := survey{}
	for i, node := range nodes {
		all[node.Name] = results[i]
	}
	agents, err := s.deps.Machines.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, agent := range agents {
		node := all[agent.Name]
		node.runsMachines = len(agent.Drivers) > 0
		if !node.ClientChecked { // the agent's report can be older than the installation of the packages
			node.ClientFault = agent.RBDFault
		}
		all[agent.Name] = node
	}
	return all, nil
}

func (s *Service) surveyNode(ctx context.Context, name string) surveyedNode {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	found, err := softwareCall().CallNode(ctx, s.host.RPC, name, rpc.None{})
	if errors.Is(err, messaging.ErrNoResponders) {
		_, err := StatusCall().CallNode(ctx, s.host.RPC, name, rpc.None{})
		return surveyedNode{outdated: err == nil}
	}
	return surveyedNode{software: found, responded: err == nil}
}

// check returns the objections to all nodes, each with the node's name.
func (s survey) check(object func(name string, node surveyedNode) error) error {
	var failures error
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if err := object(name, s[name]); err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
		}
	}
	return failures
}

var errOutdated = errors.New("it runs an older release of Spinifex: upgrade it")

// checkEnable returns why a new cluster with disks on the storage nodes could not form, or not serve all machines.
func (s survey) checkEnable(storage []string) error {
	var newest software
	for _, name := range storage {
		newest.Release = max(newest.Release, s[name].Release)
		newest.KeyType = max(newest.KeyType, s[name].KeyType)
	}
	return s.check(func(name string, node surveyedNode) error {
		switch {
		case node.runsMachines && node.ClientFault != "":
			return fmt.Errorf("it cannot attach replicated volumes: %s", node.ClientFault)
		case !slices.Contains(storage, name):
		case node.outdated && newest.KeyType > keyAES:
			return errOutdated
		case node.Release != 0 && node.Release < newest.Release:
			// The first monitor map of the newer Ceph would shut its monitor out.
			return fmt.Errorf(
				"it has Ceph %d, and another node has %d: install the same release on all nodes with disks",
				node.Release, newest.Release)
		}
		return nil
	})
}

// commonKeyType returns the best type that all nodes with Ceph's packages or with machines support, and a warning if
// some of them rule out a better one. A node that did not respond supports only keyAES, unless assumeUpgraded is set.
func (s survey) commonKeyType(record *cluster, assumeUpgraded bool) (kind keyType, warning string) {
	byType := map[keyType][]string{}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		node := s[name]
		mayLead := node.KeyType != 0 // any daemon can get the lease, and then connects to Ceph
		if mayLead || record.runsOn(name) || node.runsMachines && (node.responded || !assumeUpgraded) {
			supported := max(node.KeyType, keyAES)
			byType[supported] = append(byType[supported], name)
		}
	}
	types := slices.Sorted(maps.Keys(byType))
	if len(types) == 0 {
		return keyAES, ""
	}
	if len(types) > 1 {
		warning = fmt.Sprintf("the new keys are of type %s, because the Ceph on %s is not known to support %s",
			types[0], strings.Join(byType[types[0]], ", "), types[1])
	}
	return types[0], warning
}

// KeyWarningCall returns which nodes keep a new cluster from having a better type of keys, or "".
func KeyWarningCall() rpc.Method[rpc.None, string] { return newCall[rpc.None, string]("keywarning") }

func (s *Service) serveKeyWarning(ctx context.Context, _ string, _ rpc.None) (string, error) {
	record, err := s.readCluster(ctx)
	if !record.managed() {
		return "", err
	}
	current, err := s.keyTypeOf(record)
	if err != nil || current >= keyAES256K {
		return "", err
	}
	nodes, err := s.surveyNodes(ctx)
	if err != nil {
		return "", err
	}
	_, warning := nodes.commonKeyType(record, false)
	return warning, nil
}
