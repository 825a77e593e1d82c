package storage

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
)

const runningPods = "spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed"

// Volumes is the part of machinesapi.Storage that is needed here.
type Volumes interface {
	EnsureVolumes(ctx context.Context, specs ...machinesapi.VolumeSpec) error
	DeleteVolume(ctx context.Context, name string) error
	Disks(ctx context.Context) (machinesapi.Disks, error)
}

// ErrQuota means that the account has no room for more volumes.
var ErrQuota = errors.New("quota exceeded")

var errLost = errors.New("the volume cannot be attached: " + machinesapi.LostFault + "; delete the claim")

// Usage counts a cluster's volumes against the quota of its account.
type Usage interface {
	// Record sets the size of all volumes that exist, whatever the quota says.
	Record(ctx context.Context, gib int64) error
	// Reserve adds to that size before a volume is created or grown, or returns ErrQuota.
	Reserve(ctx context.Context, gib int64) error
}

// Controller serves one cluster. Only one may run for it.
type Controller struct {
	// Cluster is an id of up to 32 letters and digits.
	Account, Cluster string
	Client           *kube.Client
	Volumes          Volumes
	Usage            Usage
	// Attach gives the nodes what decide returns. decide gets an entry for every node that can take volumes.
	Attach func(ctx context.Context, decide func(now Mounts) Mounts) error
	// Measure returns the bytes of a volume's file system as its node sees them, or 0 if no node has mounted it.
	Measure func(ctx context.Context, volume string) (int64, error)
	// NewKey returns the key for a new volume, which is zero if it is not to be encrypted. A refusal is ErrKey.
	NewKey func(ctx context.Context, volume string, wanted Encryption) (machinesapi.VolumeKey, error)
	Log    *slog.Logger
}

// Run provisions, attaches, grows and deletes volumes until ctx ends.
func (c Controller) Run(ctx context.Context) error {
	claims := kube.NewMirror[claim](c.Client, kube.Path("v1", "", "persistentvolumeclaims"))
	persistent := kube.NewMirror[persistentVolume](c.Client, persistentPath())
	pods := kube.NewMirror[pod](c.Client, kube.Query(kube.Path("v1", "", "pods"), "fieldSelector", runningPods))
	wake, woken := reconciler.NewWake()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return claims.Run(ctx, wake) })
	group.Go(func() error { return persistent.Run(ctx, wake) })
	group.Go(func() error { return pods.Run(ctx, wake) })
	pass := func(ctx context.Context) (result reconciler.Result, _ error) {
		allClaims, err1 := claims.All()
		allPersistent, err2 := persistent.All()
		allPods, err3 := pods.All()
		if err := errors.Join(err1, err2, err3); errors.Is(err, kube.ErrTooLarge) {
			return result, err
		} else if err != nil { // the cluster's health tells of that, and the mirrors wake the loop
			return result, nil
		}
		if slices.ContainsFunc(allClaims, claim.resizing) {
			result.Revisit = resizePoll
		}
		return result, c.pass(ctx, view{claims: allClaims, pods: allPods, persistent: byName(allPersistent)})
	}
	group.Go(func() error {
		return reconciler.New(reconciler.Options{
			Name: "eks.storage", Log: c.Log, Wake: woken, Debounce: 100 * time.Millisecond, Resync: time.Minute,
		}, pass).Run(ctx)
	})
	return group.Wait()
}

func persistentPath(name ...string) string { return kube.Path("v1", "", "persistentvolumes", name...) }

func (c Controller) pass(ctx context.Context, v view) (err error) {
	disks, err := c.Volumes.Disks(ctx)
	if err != nil {
		return err
	}
	v.sizes = sizesIn(disks, c.Cluster)
	v.keys = map[string]machinesapi.VolumeKey{}
	v.lost = map[string]bool{}
	for name := range v.sizes {
		v.keys[name] = disks.Volumes[name].Key
		v.lost[name] = disks.Volumes[name].Lost
	}
	for _, p := range v.persistent {
		err = errors.Join(err, c.reclaim(ctx, v, p))
	}
	var total int64
	for _, size := range v.sizes {
		total += size
	}
	err = errors.Join(err, c.Usage.Record(ctx, total/gib))
	for _, one := range v.claims {
		if _, made := v.persistent["pvc-"+one.UID]; one.waiting() && !made {
			err = errors.Join(err, c.provision(ctx, v, one))
		} else if v.lost[v.bound(one)] {
			err = errors.Join(err, c.warn(ctx, one, "VolumeLost", errLost))
		} else if v.bound(one) != "" {
			err = errors.Join(err, c.grow(ctx, v, one))
		}
	}
	return errors.Join(err, c.Attach(ctx, v.mounts))
}

func sizes(ctx context.Context, volumes Volumes, cluster string) (map[string]int64, error) {
	disks, err := volumes.Disks(ctx)
	return sizesIn(disks, cluster), err
}

func sizesIn(disks machinesapi.Disks, cluster string) map[string]int64 {
	own := map[string]int64{}
	for name, v := range disks.Volumes {
		if of := ClusterOf(v); of != "" && strings.EqualFold(of, cluster) {
			own[name] = v.Size
		}
	}
	return own
}

// Disposable returns the volumes that may be deleted with their cluster. It does not ask a cluster that has none.
func Disposable(ctx context.Context, client *kube.Client, volumes Volumes, cluster string) ([]string, error) {
	own, err := sizes(ctx, volumes, cluster)
	if err != nil || len(own) == 0 {
		return nil, err
	}
	all, err := kube.List[persistentVolume](ctx, client, persistentPath())
	return view{persistent: byName(all), sizes: own}.disposable(), err
}

func byName(all []persistentVolume) map[string]persistentVolume {
	named := map[string]persistentVolume{}
	for _, p := range all {
		named[p.Name] = p
	}
	return named
}

// Teardown deletes those of the named volumes that are the cluster's.
func Teardown(ctx context.Context, volumes Volumes, cluster string, disposable []string) error {
	own, err := sizes(ctx, volumes, cluster)
	for name := range own {
		if slices.Contains(disposable, name) {
			err = errors.Join(err, volumes.DeleteVolume(ctx, name))
		}
	}
	return err
}

// ensure creates or grows a volume. Only a new one is encrypted as wanted says.
func (c Controller) ensure(ctx context.Context, v view, name string, size int64,
	wanted Encryption) (machinesapi.VolumeSpec, error) {
	spec := machinesapi.VolumeSpec{Name: name, Account: c.Account, Service: service, Size: size}
	if more := (size - v.sizes[name]) / gib; more > 0 {
		if err := c.Usage.Reserve(ctx, more); err != nil {
			return spec, err
		}
	}
	if v.sizes[name] == 0 {
		key, err := c.NewKey(ctx, name, wanted)
		if err != nil { // the next pass corrects the reservation
			return spec, err
		}
		v.keys[name] = key
	}
	spec.Key = v.keys[name]
	if err := c.Volumes.EnsureVolumes(ctx, spec); err != nil {
		return spec, fmt.Errorf("volume %s: %w", name, err)
	}
	v.sizes[name] = size
	return spec, nil
}

func (c Controller) provision(ctx context.Context, v view, one claim) error {
	var of class
	if one.Spec.StorageClassName == "" {
		return c.warn(ctx, one, "ProvisioningFailed", errors.New("the claim has no storageClassName"))
	}
	if err := c.Client.Get(ctx, kube.Path("storage.k8s.io/v1", "", "storageclasses", one.Spec.StorageClassName), &of); err != nil {
		return kube.IgnoreNotFound(err) // Kubernetes reports a missing class
	}
	name := volumeName(c.Cluster, one)
	size, err := v.size(one, name)
	if err = cmp.Or(checkClaim(one, of), err); err != nil {
		return c.warn(ctx, one, "ProvisioningFailed", err)
	}
	spec, err := c.ensure(ctx, v, name, size, of.encryption())
	if errors.Is(err, ErrQuota) || errors.Is(err, ErrKey) {
		return c.warn(ctx, one, "ProvisioningFailed", err)
	} else if err != nil {
		return err
	}
	return ignoreStale(c.Client.Create(ctx, persistentPath(), newPersistentVolume(one, of, spec), nil))
}

// reclaim deletes a PersistentVolume that no claim has any more, as its policy says, and then its volume.
func (c Controller) reclaim(ctx context.Context, v view, p persistentVolume) error {
	unwanted := p.unwanted()
	switch {
	case !slices.Contains(p.Finalizers, finalizer), p.Status.Phase == "Bound", !p.Deleting() && !unwanted:
		return nil
	case !p.Deleting():
		unchanged := kube.Map{"preconditions": kube.Map{"resourceVersion": p.ResourceVersion}}
		return ignoreStale(c.Client.Do(ctx, http.MethodDelete, persistentPath(p.Name), "application/json", unchanged, nil))
	case unwanted && v.sizes[p.volume()] > 0 && !v.keptByAnother(p):
		if err := c.Volumes.DeleteVolume(ctx, p.volume()); err != nil {
			return fmt.Errorf("delete volume %s: %w", p.volume(), err)
		}
		delete(v.sizes, p.volume())
	}
	rest := slices.DeleteFunc(slices.Clone(p.Finalizers), func(f string) bool { return f == finalizer })
	patch := kube.Map{"metadata": kube.Map{"resourceVersion": p.ResourceVersion, "finalizers": rest}}
	return ignoreStale(c.Client.Patch(ctx, persistentPath(p.Name), patch, nil))
}

// warn tells a claim's owner, once for each text.
func (c Controller) warn(ctx context.Context, one claim, reason string, why error) error {
	now := time.Now().UTC().Format(time.RFC3339)
	return ignoreStale(c.Client.Create(ctx, kube.Path("v1", one.Namespace, "events"), kube.Map{
		"metadata":       kube.Meta{Name: fmt.Sprintf("%s.%.4x", one.UID, sha256.Sum256([]byte(why.Error())))},
		"involvedObject": one.reference(), "type": "Warning", "reason": reason, "message": why.Error(),
		"source": kube.Map{"component": Provisioner}, "firstTimestamp": now, "lastTimestamp": now, "count": 1,
	}, nil))
}

// ignoreStale drops the errors of a write that a change has overtaken; that change brings another pass.
func ignoreStale(err error) error {
	if kube.Code(err) == http.StatusConflict {
		return nil
	}
	return kube.IgnoreNotFound(err)
}
