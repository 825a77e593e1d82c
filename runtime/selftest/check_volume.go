package selftest

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/runtime/operator"
)

// volume is a volume under test. Each check has its own device, because they share the node's instance.
type volume struct {
	device    string
	encrypted bool
	// storage is operator.LocalStorage or operator.ReplicatedStorage.
	storage string

	id       string
	instance *instance
}

func (s *session) checkLocalVolume(ctx context.Context, t *target) error {
	return s.checkVolume(ctx, t, volume{device: "sdf", storage: operator.LocalStorage})
}

// checkEncryptedVolume checks each kind of storage, because they are opened by different programs.
func (s *session) checkEncryptedVolume(ctx context.Context, t *target) error {
	if err := t.opensEncryptedVolumes(s.hasCeph); err != nil {
		return err
	}
	volumes := []volume{{device: "sdg", encrypted: true, storage: operator.LocalStorage}}
	if s.hasCeph {
		volumes = append(volumes, volume{device: "sdh", encrypted: true, storage: operator.ReplicatedStorage})
	}
	var checks errgroup.Group
	for _, v := range volumes {
		checks.Go(func() error { return s.checkVolume(ctx, t, v) })
	}
	return checks.Wait()
}

func (s *session) checkReplicatedVolume(ctx context.Context, t *target) error {
	if !s.hasCeph {
		return skip("Ceph is not enabled")
	}
	return s.checkVolume(ctx, t, volume{device: "sdi", storage: operator.ReplicatedStorage})
}

// checkVolume writes to a new volume, and reads the data in a second attachment, so that no guest's cache has it.
func (s *session) checkVolume(ctx context.Context, t *target, v volume) (err error) {
	if v.instance, err = s.instanceOn(ctx, t); err != nil {
		return err
	}
	var created struct {
		ID string `xml:"volumeId"`
	}
	in := params{"AvailabilityZone": v.instance.Zone, "Size": "1", "Encrypted": strconv.FormatBool(v.encrypted)}
	if err := s.api.query(ctx, "ec2", "CreateVolume", in, &created); err != nil {
		return err
	}
	v.id = created.ID
	if err := s.awaitVolume(ctx, v, "available"); err != nil {
		return err
	}
	if s.hasCeph && v.storage == operator.LocalStorage {
		if err := s.makeLocal(ctx, v); err != nil {
			return err
		}
	}
	pattern := rand.Text()
	for _, command := range []string{"write", "read"} {
		err := s.whileAttached(ctx, v, func() error { return s.inGuest(ctx, v.instance, command, v.device, pattern) })
		if err != nil {
			return err
		}
	}
	return s.awaitStorage(ctx, v)
}

// makeLocal moves a new volume out of the Ceph pool. Only a volume that has been used can move.
func (s *session) makeLocal(ctx context.Context, v volume) error {
	err := s.whileAttached(ctx, v, func() error {
		return retryUnavailable(ctx, func() error {
			_, err := operator.MoveVolumes(ctx, s.conn, operator.LocalStorage, []string{v.id})
			return err
		})
	})
	if err != nil {
		return err
	}
	return s.awaitStorage(ctx, v)
}

func (s *session) whileAttached(ctx context.Context, v volume, use func() error) error {
	in := params{"VolumeId": v.id, "InstanceId": v.instance.ID, "Device": "/dev/" + v.device}
	if err := s.api.query(ctx, "ec2", "AttachVolume", in, nil); err != nil {
		return err
	}
	if err := s.awaitVolume(ctx, v, "attached"); err != nil {
		return err
	}
	if err := use(); err != nil {
		return err
	}
	if err := s.api.query(ctx, "ec2", "DetachVolume", in, nil); err != nil {
		return err
	}
	return s.awaitVolume(ctx, v, "available")
}

// awaitVolume waits for a state of the volume or of its attachment.
func (s *session) awaitVolume(ctx context.Context, v volume, want string) error {
	return await(ctx, func() error {
		var out struct {
			State      string `xml:"volumeSet>item>status"`
			Attachment string `xml:"volumeSet>item>attachmentSet>item>status"`
		}
		if err := s.api.query(ctx, "ec2", "DescribeVolumes", params{"VolumeId.1": v.id}, &out); err != nil {
			return err
		}
		if out.State == want || out.Attachment == want {
			return nil
		}
		state := cmp.Or(out.Attachment, out.State)
		return pending("the volume is %s instead of %s%s", state, want, s.agentMessage(ctx, v.instance.ID))
	})
}

// awaitStorage waits until the volume is of the kind that the check is about, which EC2 does not show.
func (s *session) awaitStorage(ctx context.Context, v volume) error {
	return await(ctx, func() error {
		all, err := operator.ListVolumes(ctx, s.conn)
		if err != nil {
			return pendingError{err}
		}
		i := slices.IndexFunc(all, func(listed operator.Volume) bool { return listed.ID == v.id })
		switch {
		case i < 0:
			return fmt.Errorf("volume %s is not in spinifex volumes ls", v.id)
		case all[i].MovingTo != "":
			return pending("the volume is moving to %s storage %s", all[i].MovingTo, all[i].Problem)
		case all[i].Storage != v.storage || all[i].Encrypted != v.encrypted:
			return fmt.Errorf("the volume is of the wrong kind: %s, encrypted: %t", all[i].Storage, all[i].Encrypted)
		}
		return nil
	})
}
