package storage

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	// Provisioner is that of the storage classes that the controller serves.
	Provisioner = "ebs.csi.aws.com"
	// finalizer keeps a PersistentVolume until its volume is deleted.
	finalizer = "eks.amazonaws.com/volume"
	service   = "eks"
	gib       = 1 << 30
)

type amount struct{ Storage string }

func gibibytes(bytes int64) kube.Map { return kube.Map{"storage": fmt.Sprint(bytes/gib, "Gi")} }

type claim struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
		StorageClassName, VolumeName, VolumeMode string
		AccessModes                              []string
		Resources                                struct{ Requests amount }
		Selector, DataSourceRef                  *struct{}
	}
	Status struct {
		Capacity   amount
		Conditions kube.Conditions
	}
}

// waiting reports whether Kubernetes has asked the controller for a volume.
func (c claim) waiting() bool {
	return c.Spec.VolumeName == "" && !c.Deleting() && c.Annotations["volume.kubernetes.io/storage-provisioner"] == Provisioner
}

func (c claim) reference() kube.Reference {
	return kube.Reference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: c.Namespace, Name: c.Name, UID: c.UID}
}

type persistentVolume struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
		PersistentVolumeReclaimPolicy string
		ClaimRef                      kube.Reference
		Local                         struct{ Path string }
	}
	Status struct{ Phase string }
}

// volume returns the name that the path stands for, which may be anything.
func (p persistentVolume) volume() string {
	return strings.TrimSuffix(strings.TrimPrefix(p.Spec.Local.Path, worker.VolumesDir+"/"), "/"+worker.VolumeData)
}

func (p persistentVolume) unwanted() bool {
	return p.Spec.PersistentVolumeReclaimPolicy == "Delete" && p.Status.Phase == "Released"
}

type class struct {
	ReclaimPolicy string
	Parameters    map[string]string
	MountOptions  []string
}

type pod struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
		NodeName string
		Volumes  []struct {
			Name                  string
			PersistentVolumeClaim *struct{ ClaimName string }
			Ephemeral             *struct{}
		}
	}
}

// claims returns the keys of those that the pod mounts.
func (p pod) claims() (keys []string) {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			keys = append(keys, p.Namespace+"/"+v.PersistentVolumeClaim.ClaimName)
		} else if v.Ephemeral != nil {
			keys = append(keys, p.Key()+"-"+v.Name)
		}
	}
	return keys
}

func volumeName(cluster string, c claim) string {
	return fmt.Sprintf("%s-%s-%.10x", service, strings.ToLower(cluster), sha256.Sum256([]byte(c.UID)))
}

// ClusterOf returns the id of a volume's cluster in lower case, or "" if it is deleted or another service's.
func ClusterOf(v *machinesapi.Volume) string {
	if parts := strings.Split(v.Name, "-"); v.Service == service && len(parts) == 3 && !v.Deleted {
		return parts[1]
	}
	return ""
}

func newPersistentVolume(c claim, of class, v machinesapi.VolumeSpec) kube.Map {
	notFargate := kube.Map{"key": "eks.amazonaws.com/compute-type", "operator": "NotIn", "values": []string{"fargate"}}
	return kube.Map{
		"metadata": kube.Meta{
			Name: "pvc-" + c.UID, Finalizers: []string{finalizer},
			Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": Provisioner},
		},
		"spec": kube.Map{
			"capacity": gibibytes(v.Size), "accessModes": c.Spec.AccessModes, "claimRef": c.reference(),
			"storageClassName": c.Spec.StorageClassName, "persistentVolumeReclaimPolicy": of.ReclaimPolicy,
			"local": kube.Map{"path": path.Join(worker.VolumesDir, v.Name, worker.VolumeData)},
			"nodeAffinity": kube.Map{
				"required": kube.Map{"nodeSelectorTerms": []kube.Map{{"matchExpressions": []kube.Map{notFargate}}}},
			},
		},
	}
}
