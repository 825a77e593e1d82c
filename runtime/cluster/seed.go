package cluster

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/node"
)

// Seed moves the first node's standalone store into a cluster that is forming.
type Seed struct {
	// Node, Data and Keys identify the local node.
	Node string
	Data *node.DataDir
	Keys *seal.File
	// Conn and Admin are connected to the cluster. Admin may also create and delete streams.
	Conn  *messaging.Conn
	Admin *messaging.Conn
	Size  clustersize.Size
	// Open must return a new handle each time: the first node replaces a stream if it has to start over.
	Open func(bucket string) *kvstore.Bucket
	Log  *slog.Logger
}

// Copy copies every stream of the standalone store to the cluster, through a connection named connName. The nodes'
// secrets go last, because nodes of 0.3 start serving once they see them. From then on Copy does nothing, so that
// it cannot overwrite what they have written.
func (s *Seed) Copy(ctx context.Context, connName string) error {
	standalone, err := node.OpenAlone(ctx, s.Data, s.Log)
	if err != nil {
		return err
	}
	defer standalone.Stop()
	client := standalone.Client(node.RoleOperator)
	conn, err := messaging.Connect(ctx, messaging.Options{
		Name:      connName,
		InProcess: standalone,
		User:      client.User,
		Password:  client.Password,
		Log:       s.Log,
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	source := conn.JetStream()

	// Finish an interrupted migration, so that the nodes' keys are in one bucket only.
	membership := NewMembership(func(bucket string) *kvstore.Bucket { return kvstore.Open(source, bucket) })
	if err := membership.Migrate(ctx); err != nil {
		return err
	}
	streams, err := kvstore.StreamNames(ctx, source)
	if err != nil {
		return err
	}
	if done, err := s.copied(ctx); err != nil || done {
		return err
	}
	streams, err = secretsLast(streams)
	if err != nil {
		return err
	}
	if err := node.CheckRoomToForm(s.Data); err != nil {
		return err
	}
	for _, stream := range streams {
		fault.Point(ctx, "cluster.bring")
		err := kvstore.CopyStream(ctx, source, s.Admin.JetStream(), stream, s.Size.Replicas(), s.Data.Path())
		if err != nil {
			return err
		}
	}
	return nil
}

// secretsLast moves the stream that holds the nodes' secrets to the end.
func secretsLast(streams []string) ([]string, error) {
	for _, bucket := range []string{Bucket, LegacyBucket} {
		secrets := kvstore.BucketStream(bucket)
		if i := slices.Index(streams, secrets); i >= 0 {
			return append(slices.Delete(streams, i, i+1), secrets), nil
		}
	}
	return nil, errors.New("the standalone store does not contain the cluster's secrets")
}

// Check returns an error until the first node has copied the state.
func (s *Seed) Check(ctx context.Context) error {
	done, err := s.copied(ctx)
	if err == nil && !done {
		return errors.New("the first node has not copied the state yet")
	}
	return err
}

// copied reports whether the cluster has this node's secrets, and therefore all of the state.
func (s *Seed) copied(ctx context.Context) (bool, error) {
	for _, bucket := range []string{Bucket, LegacyBucket} {
		exists, err := kvstore.Exists(ctx, s.Conn.JetStream(), bucket) // opening the bucket would create it
		if err != nil {
			return false, err
		}
		if !exists {
			continue
		}
		found, err := HasNodeSecrets(ctx, s.Open(bucket), Local{DataDir: s.Data.Path(), Keys: s.Keys}, s.Node)
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}
