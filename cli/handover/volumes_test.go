package handover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/cli/handover"
	"underlay/internal/cloud"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// CheckPersistentVolume implements controller.PersistentVolumes.
func (c *cluster) CheckPersistentVolume(ctx context.Context, name string) error {
	_, err := c.kube.CoreV1().PersistentVolumes().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return cloud.ErrNotFound
	}
	return err
}

func (c *cluster) driver() *controller.Service {
	store := storage.New(c.client(c.cloud.Transport()).Session(), storage.Options{})
	driver, err := controller.New(map[string]controller.Cloud{"": store}, "", c.name, controller.LogOnly{}, controller.Options{PersistentVolumes: c})
	c.check(err)
	return driver
}

var xfs = &csi.VolumeCapability{
	AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: "xfs"}},
	AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER},
}

func claim(name, size string, mode v1.PersistentVolumeAccessMode) *v1.PersistentVolumeClaim {
	return &v1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: v1.PersistentVolumeClaimSpec{
		AccessModes: []v1.PersistentVolumeAccessMode{mode}, StorageClassName: new("fast"),
		Resources: v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse(size)}},
	}}
}

// provision makes a bound claim of 2 GiB as the sidecar does, and returns the ID of its volume.
func (c *cluster) provision(name string, capability *csi.VolumeCapability) string {
	pvc := claim(name, "1500Mi", v1.ReadWriteOncePod)
	pvc.Labels, pvc.Annotations = map[string]string{"app": "db"}, map[string]string{"meta.helm.sh/release-name": "db", "pv.kubernetes.io/bind-completed": "yes"}
	pvc.Spec.VolumeName, pvc.Status.Phase = "pvc-"+name+c.uid, v1.ClaimBound
	pvc = kubetest.Create(c.T, c.kube.CoreV1().PersistentVolumeClaims("shop"), pvc)
	created, err := c.driver().CreateVolume(c.Context(), &csi.CreateVolumeRequest{
		Name: pvc.Spec.VolumeName, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 << 30}, VolumeCapabilities: []*csi.VolumeCapability{capability},
		Parameters: map[string]string{"type": "ssd", "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": name},
	})
	c.check(err)
	kubetest.Create(c.T, c.kube.CoreV1().PersistentVolumes(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: pvc.Spec.VolumeName}, Spec: v1.PersistentVolumeSpec{
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: created.GetVolume().GetVolumeId(), FSType: "xfs"}},
		AccessModes:            pvc.Spec.AccessModes, StorageClassName: "fast", PersistentVolumeReclaimPolicy: v1.PersistentVolumeReclaimDelete, MountOptions: []string{"noatime"},
		ClaimRef: &v1.ObjectReference{Namespace: "shop", Name: name, UID: pvc.UID},
		NodeAffinity: &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{NodeSelectorTerms: []v1.NodeSelectorTerm{{
			MatchExpressions: []v1.NodeSelectorRequirement{{Key: block.TopologyZone, Operator: v1.NodeSelectorOpIn, Values: []string{"nova"}}},
		}}}},
	}})
	return created.GetVolume().GetVolumeId()
}

// bind binds each PersistentVolume to the claim for which it is reserved, as kube-controller-manager does.
func (c *cluster) bind() {
	volumes, err := c.kube.CoreV1().PersistentVolumes().List(c.Context(), metav1.ListOptions{})
	c.check(err)
	for _, pv := range volumes.Items {
		claims := c.kube.CoreV1().PersistentVolumeClaims(pv.Spec.ClaimRef.Namespace)
		pvc, err := claims.Get(c.Context(), pv.Spec.ClaimRef.Name, metav1.GetOptions{})
		if err == nil && pv.Spec.ClaimRef.UID == "" && (pvc.Spec.VolumeName == "" || pvc.Spec.VolumeName == pv.Name) {
			kubetest.Update(c.T, c.kube.CoreV1().PersistentVolumes(), pv.Name, func(pv *v1.PersistentVolume) { pv.Spec.ClaimRef.UID = pvc.UID })
			kubetest.Update(c.T, claims, pvc.Name, func(pvc *v1.PersistentVolumeClaim) { pvc.Spec.VolumeName, pvc.Status.Phase = pv.Name, v1.ClaimBound })
		}
	}
}

// withData runs a test with two clusters of one name, of which the old one has the claim data.
func withData(t *testing.T, test func(w *fixture, volume string)) {
	t.Helper()
	withClusters(t, "blue", func(w *fixture) {
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "ssd"})
		for _, class := range []*storagev1.StorageClass{
			{ObjectMeta: metav1.ObjectMeta{Name: "default", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}}, Provisioner: block.DriverName},
			{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, Provisioner: block.DriverName, Parameters: map[string]string{"type": "ssd"}, MountOptions: []string{"noatime"}},
			{ObjectMeta: metav1.ObjectMeta{Name: "a-local"}, Provisioner: "example.org/local"},
		} {
			kubetest.Create(w.T, w.next.kube.StorageV1().StorageClasses(), class)
		}
		ctx, cancel := context.WithCancel(w.Context())
		var binder sync.WaitGroup
		binder.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				w.next.bind()
			}
		})
		defer binder.Wait()
		defer cancel()
		test(w, w.old.provision("data", xfs))
	})
}

// claimed returns the PersistentVolume of a bound claim.
func (c *cluster) claimed(name string) (*v1.PersistentVolumeClaim, *v1.PersistentVolume) {
	c.Helper()
	pvc := kubetest.Get(c.T, c.kube.CoreV1().PersistentVolumeClaims("shop"), name)
	return pvc, kubetest.Get(c.T, c.kube.CoreV1().PersistentVolumes(), pvc.Spec.VolumeName)
}

// wantData checks that the new cluster has the claim data as the old one had it.
func (fx *fixture) wantData(volume string) {
	fx.Helper()
	pvc, pv := fx.next.claimed("data")
	spec := pv.Spec
	got := fmt.Sprint(pvc.Status.Phase, " ", spec.CSI.VolumeHandle, " ", spec.Capacity.Storage(), " ", spec.CSI.FSType, spec.AccessModes, spec.MountOptions,
		spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values, *pvc.Spec.StorageClassName, " ", spec.StorageClassName, " ", spec.PersistentVolumeReclaimPolicy)
	policy := "Retain" // unless the old cluster has told its own
	if _, old := fx.old.claimed("data"); old.Spec.ClaimRef.Namespace == "kube-system" {
		policy = "Delete"
	}
	if want := "Bound " + volume + " 2Gi xfs[ReadWriteOncePod] [noatime] [nova]fast fast " + policy; got != want || len(fx.cloud.Volumes()) == 0 {
		fx.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestVolume_FromALivingCluster(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		_, err := w.old.driver().CreateSnapshot(w.Context(), &csi.CreateSnapshotRequest{Name: "daily", SourceVolumeId: volume})
		w.check(err)
		w.move(command{from: w.old}, "create namespace shop", "1 snapshot")
		w.wantData(volume)
		pvc, _ := w.next.claimed("data")
		if diff := cmp.Diff(map[string]string{"meta.helm.sh/release-name": "db"}, pvc.Annotations); diff != "" || pvc.Labels["app"] != "db" || pvc.Spec.Resources.Requests.Storage().String() != "1500Mi" {
			w.Errorf("got the PVC %+v", pvc)
		}
		if _, pv := w.old.claimed("data"); pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimRetain || pv.Spec.ClaimRef.Namespace != "kube-system" {
			w.Errorf("the old PersistentVolume is %+v", pv.Spec)
		}
		w.refuse(command{from: w.old, to: w.newCluster("red")}, "has handed it over to cluster "+w.next.uid)
		w.refuse(command{from: w.next, to: w.old}, "#if-the-new-pvcs-already-have-volumes")
	})
}

func TestVolume_FromALostCluster(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		own := w.next.provision("own", xfs)
		w.move(from("blue"))
		if w.wantData(volume); w.cloud.Volume(own).Metadata[block.MetadataHandedOverTo] != "" {
			w.Error("the new cluster's own volume was moved")
		}
		// The old cluster returns, with its PersistentVolume as it was.
		attach := &csi.ControllerPublishVolumeRequest{VolumeId: volume, NodeId: w.old.servers[0].ID, VolumeCapability: xfs}
		if _, err := w.old.driver().ControllerPublishVolume(w.Context(), attach); err == nil {
			w.Error("the old cluster has attached the volume")
		}
		for i, c := range []*cluster{w.old, w.next} {
			_, err := c.driver().DeleteVolume(w.Context(), &csi.DeleteVolumeRequest{VolumeId: volume})
			if w.check(err); len(w.cloud.Volumes()) != 2-i {
				w.Errorf("got %d volumes after deletion %d", len(w.cloud.Volumes()), i)
			}
		}
	})
}

// The temporary volume of a backup has the metadata of the PVC's volume.
func TestVolume_DuringBackup(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		_, err := w.old.driver().CreateSnapshot(w.Context(), &csi.CreateSnapshotRequest{Name: "daily", SourceVolumeId: volume, Parameters: map[string]string{"type": "backup"}})
		w.check(err)
		w.move(from("blue"), "1 backup")
		w.wantData(volume)
		for _, v := range w.cloud.Volumes() {
			if v.ID != volume && v.Metadata[block.MetadataHandedOverTo] != "" {
				w.Errorf("volume %s was handed over", v.Name)
			}
		}
	})
}

func TestVolume_KilledAfterEachWrite(t *testing.T) {
	for _, lives := range []bool{true, false} {
		for writes, killed := 1, true; killed; writes++ {
			withData(t, func(w *fixture, volume string) {
				c := from("blue")
				if lives {
					c = command{from: w.old}
				}
				c.killAfter = writes
				if killed = w.run(c).err != nil; !killed && writes < 5 {
					w.Errorf("it made only %d writes", writes)
				}
				c.killAfter = 0
				w.move(c)
				w.wantData(volume)
			})
		}
	}
}

func TestVolume_OldClusterRestored(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		_, backup := w.old.claimed("data")
		w.move(command{from: w.old})
		kubetest.Update(w.T, w.old.kube.CoreV1().PersistentVolumes(), backup.Name, func(pv *v1.PersistentVolume) { pv.Annotations, pv.Spec = backup.Annotations, backup.Spec })
		w.cloud.AttachVolumeOutOfBand(w.next.servers[0].ID, volume)
		w.move(command{from: w.old}, "unbind the old PVC")
		if _, pv := w.old.claimed("data"); pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimRetain {
			w.Errorf("the old PersistentVolume is %+v", pv.Spec)
		}
	})
}

func TestVolume_OfTheInTreeDriver(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		_, old := w.old.claimed("data")
		kubetest.Recreate(w.T, w.old.kube.CoreV1().PersistentVolumes(), old.Name, func(pv *v1.PersistentVolume) {
			pv.Spec.CSI, pv.Spec.Cinder = nil, &v1.CinderPersistentVolumeSource{VolumeID: volume, FSType: "xfs"}
			pv.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions = []v1.NodeSelectorRequirement{
				{Key: v1.LabelFailureDomainBetaRegion, Operator: v1.NodeSelectorOpIn, Values: []string{"RegionOne"}},
				{Key: v1.LabelFailureDomainBetaZone, Operator: v1.NodeSelectorOpIn, Values: []string{"nova"}},
			}
		})
		w.move(command{from: w.old})
		w.wantData(volume)
		if _, pv := w.next.claimed("data"); strings.Contains(pv.Spec.NodeAffinity.String(), "failure-domain") {
			w.Errorf("no node has the labels of %s", pv.Spec.NodeAffinity)
		}
	})
}

func TestVolume_Notes(t *testing.T) {
	for want, prepare := range map[string]func(w *fixture, volume string) command{
		"no node of this cluster has the labels": func(w *fixture, _ string) command {
			_, old := w.old.claimed("data")
			kubetest.Recreate(w.T, w.old.kube.CoreV1().PersistentVolumes(), old.Name, func(pv *v1.PersistentVolume) {
				pv.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Key = "example.org/rack"
			})
			return command{from: w.old}
		},
		"may be that of another cluster": func(w *fixture, _ string) command {
			w.cloud.AttachVolumeOutOfBand(w.old.servers[0].ID, w.earlier("logs"))
			return from("blue")
		},
		"To move those of blue, add --from blue": func(w *fixture, _ string) command { return from(w.old.uid) },
		"has begun to move here. To finish that, add --from blue": func(w *fixture, _ string) command {
			w.run(command{from: w.old, killAfter: 2})
			return from(w.old.uid)
		},
	} {
		t.Run(want, func(t *testing.T) {
			withData(t, func(w *fixture, volume string) {
				c := prepare(w, volume)
				c.dry = true
				w.wantWords(w.run(c), want)
			})
		})
	}
}

// earlier adds a volume as an earlier driver makes it.
func (fx *fixture) earlier(claim string) string {
	return fx.cloud.AddVolume(simulator.VolumeSpec{Metadata: map[string]string{
		block.MetadataCluster: "blue", "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": claim,
	}})
}

func TestVolume_ModesWithoutTheOldCluster(t *testing.T) {
	withData(t, func(w *fixture, _ string) {
		w.old.provision("raw", &csi.VolumeCapability{AccessType: &csi.VolumeCapability_Block{Block: &csi.VolumeCapability_BlockVolume{}}, AccessMode: xfs.GetAccessMode()})
		w.earlier("unknown")
		w.earlier("pending")
		pending := claim("pending", "1Gi", v1.ReadOnlyMany)
		pending.Spec.VolumeMode = new(v1.PersistentVolumeBlock)
		kubetest.Create(w.T, w.next.kube.CoreV1().PersistentVolumeClaims("shop"), pending)
		w.move(from("blue"), "Cinder does not say", "revoke the old cluster's credentials")
		for name, want := range map[string]string{"raw": "Block [ReadWriteOncePod] fast", "unknown": "Filesystem [ReadWriteOnce] default", "pending": "Block [ReadOnlyMany] fast"} {
			_, pv := w.next.claimed(name)
			if got := fmt.Sprintf("%s%s %v %s", *pv.Spec.VolumeMode, pv.Spec.CSI.FSType, pv.Spec.AccessModes, pv.Spec.StorageClassName); got != want {
				w.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
	})
}

// otherClusterID is the ID of a cluster that is neither the old nor the new one.
const otherClusterID = "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"

func (fx *fixture) setMetadata(volume, key, value string) {
	store := storage.New(fx.client(fx.cloud.Transport()).Session(), storage.Options{})
	fx.check(store.SetMetadata(fx.Context(), volume, map[string]string{key: value}))
}

// beginDeletingClaim deletes a claim that a finalizer keeps.
func (c *cluster) beginDeletingClaim(name string) {
	kubetest.Update(c.T, c.kube.CoreV1().PersistentVolumeClaims("shop"), name, func(pvc *v1.PersistentVolumeClaim) {
		pvc.Finalizers = []string{"kubernetes.io/pvc-protection"}
	})
	c.dropClaim(name)
}

func TestVolume_Refusals(t *testing.T) {
	pending := func(size string, mode v1.PersistentVolumeAccessMode) func(*fixture, string, *command) {
		return func(w *fixture, _ string, _ *command) {
			kubetest.Create(w.T, w.next.kube.CoreV1().PersistentVolumeClaims("shop"), claim("data", size, mode))
		}
	}
	pendingWith := func(change func(*v1.PersistentVolumeClaim)) func(*fixture, string, *command) {
		return func(w *fixture, _ string, _ *command) {
			pvc := claim("data", "1Gi", v1.ReadWriteOncePod)
			change(pvc)
			kubetest.Create(w.T, w.next.kube.CoreV1().PersistentVolumeClaims("shop"), pvc)
		}
	}
	for want, prepare := range map[string]func(w *fixture, volume string, c *command){
		"still attached": func(w *fixture, volume string, _ *command) {
			w.cloud.AttachVolumeOutOfBand(w.old.servers[0].ID, volume)
		},
		"its status is error": func(w *fixture, volume string, _ *command) { w.cloud.SetVolumeStatus(volume, "error") },
		"no such volume":      func(w *fixture, volume string, _ *command) { w.cloud.RemoveVolume(volume) },
		"pod db-0": func(w *fixture, _ string, _ *command) {
			kubetest.Create(w.T, w.old.kube.CoreV1().Pods("shop"), &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}, Spec: v1.PodSpec{
				Volumes: []v1.Volume{{VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}},
			}})
		},
		"has 2 PersistentVolumes": func(w *fixture, _ string, _ *command) {
			_, pv := w.old.claimed("data")
			pv.Spec.ClaimRef = nil
			kubetest.Create(w.T, w.old.kube.CoreV1().PersistentVolumes(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "by-hand"}, Spec: pv.Spec})
		},
		"has PersistentVolume pvc-data":        func(w *fixture, _ string, _ *command) { w.next.provision("data", xfs) },
		"asks for 3Gi":                         pending("3Gi", v1.ReadWriteOncePod),
		"run: kubectl delete pvc -n shop data": pending("3Gi", v1.ReadWriteOncePod),
		"other access modes":                   pending("1Gi", v1.ReadOnlyMany),
		"Choose one with volume/ID":            func(w *fixture, _ string, c *command) { w.earlier("data"); *c = from("blue") },
		"name no PVC":                          func(w *fixture, _ string, c *command) { *c = w.only(command{}, "volume/"+w.earlier("")) },
		"already has PersistentVolume":         func(w *fixture, _ string, c *command) { *c = w.only(command{}, "volume/"+w.next.provision("own", xfs)) },
		"would delete the volume": func(w *fixture, volume string, c *command) {
			w.cloud.AttachVolumeOutOfBand(w.old.servers[0].ID, volume)
			w.earlier("logs")
			*c = w.only(from("blue"), "pvc/logs")
		},
		"is deleting it": func(w *fixture, _ string, _ *command) { w.old.beginDeletingClaim("data") },
		"the old cluster is deleting": func(w *fixture, _ string, _ *command) {
			_, pv := w.old.claimed("data")
			volumes := w.old.kube.CoreV1().PersistentVolumes()
			kubetest.Update(w.T, volumes, pv.Name, func(pv *v1.PersistentVolume) { pv.Finalizers = []string{"kubernetes.io/pv-protection"} })
			w.check(volumes.Delete(w.Context(), pv.Name, metav1.DeleteOptions{}))
		},
		"still deleting its PVC": func(w *fixture, volume string, c *command) {
			pending("1Gi", v1.ReadWriteOncePod)(w, volume, c)
			w.next.beginDeletingClaim("data")
		},
		"is getting a new volume": pendingWith(func(pvc *v1.PersistentVolumeClaim) {
			pvc.Annotations = map[string]string{"volume.kubernetes.io/storage-provisioner": block.DriverName}
		}),
		"has volumeMode Block": pendingWith(func(pvc *v1.PersistentVolumeClaim) { pvc.Spec.VolumeMode = new(v1.PersistentVolumeBlock) }),
		"pod cache-0": func(w *fixture, _ string, c *command) {
			w.old.provision("cache-0-scratch", xfs)
			kubetest.Create(w.T, w.old.kube.CoreV1().Pods("shop"), &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "cache-0"}, Spec: v1.PodSpec{
				Volumes: []v1.Volume{{Name: "scratch", VolumeSource: v1.VolumeSource{Ephemeral: &v1.EphemeralVolumeSource{}}}},
			}})
			*c = w.only(*c, "pvc/cache-0-scratch")
		},
		"read the old cluster": func(w *fixture, _ string, _ *command) {
			w.old.kube.PrependReactor("list", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewForbidden(v1.Resource("pods"), "", errors.New("no right"))
			})
		},
		"of the old cluster, or of another with its name, still exists": func(w *fixture, volume string, c *command) {
			w.cloud.AttachVolumeOutOfBand(w.old.servers[0].ID, volume)
			w.earlier("logs")
			*c = w.only(from("blue"), "pvc/logs")
			c.edit = func(s *handover.State) { s.Ports = nil }
		},
		"more than one cluster is named blue": func(w *fixture, _ string, c *command) {
			w.setMetadata(w.earlier("logs"), block.MetadataClusterID, otherClusterID)
			*c = from("blue", w.old.uid)
		},
		"is still attached to server": func(w *fixture, volume string, c *command) {
			c.between = func() { w.cloud.AttachVolumeOutOfBand(w.old.servers[0].ID, volume) }
		},
	} {
		t.Run(want, func(t *testing.T) {
			withData(t, func(w *fixture, volume string) {
				c := command{from: w.old}
				prepare(w, volume, &c)
				w.refuse(c, want)
			})
		})
	}
}

func TestVolume_NotSelected(t *testing.T) {
	for name, prepare := range map[string]func(w *fixture, c *command){
		"in another namespace": func(_ *fixture, c *command) { c.Namespace = "mail" },
		"released, and another PVC has the name": func(w *fixture, c *command) {
			w.old.retainAndRelease("data")
			kubetest.Create(w.T, w.old.kube.CoreV1().PersistentVolumeClaims("shop"), claim("data", "1Gi", v1.ReadWriteOnce))
			*c = w.only(*c, "pvc/data")
		},
		"with the old name and the new cluster's ID": func(w *fixture, c *command) {
			w.setMetadata(w.earlier("logs"), block.MetadataClusterID, w.next.uid)
			*c = w.only(from("blue"), "pvc/logs")
		},
		"with the name of a reachable cluster that does not use it": func(w *fixture, c *command) {
			w.earlier("logs")
			c.From = []string{"blue"}
			*c = w.only(*c, "pvc/logs")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withData(t, func(w *fixture, _ string) {
				c := command{from: w.old}
				prepare(w, &c)
				if o := w.run(c); o.err != nil || len(o.All) > 0 {
					w.Errorf("got %s, want no move", o)
				}
			})
		})
	}
}

func TestVolume_ChangedAfterThePlan(t *testing.T) {
	const changed, marked = "has changed since it was read", "mark the volume"
	giveAway := func(w *fixture, volume string) {
		w.setMetadata(volume, block.MetadataHandedOverTo, "pv-"+volume+"-other")
	}
	for name, tt := range map[string]struct {
		lost   bool
		after  string // the step that precedes the change
		change func(w *fixture, volume string)
		want   string
		writes int
	}{
		"another cluster takes it":              {lost: true, change: giveAway, want: changed},
		"another cluster takes it after a mark": {after: marked, change: giveAway, want: changed, writes: 2},
		"it is attached after the mark": {after: marked, want: "still attached", writes: 2, change: func(w *fixture, volume string) {
			w.cloud.AttachVolumeOutOfBand(w.old.servers[0].ID, volume)
		}},
		"another handover unbinds it": {want: changed, change: func(w *fixture, _ string) {
			w.run(command{from: w.old, to: w.newCluster("red"), killAfter: 1})
		}},
		"its PersistentVolume is released": {want: changed, change: func(w *fixture, _ string) { w.old.retainAndRelease("data") }},
		"its PersistentVolume is recreated": {want: changed, change: func(w *fixture, _ string) {
			_, pv := w.old.claimed("data")
			kubetest.Recreate(w.T, w.old.kube.CoreV1().PersistentVolumes(), pv.Name, func(pv *v1.PersistentVolume) { pv.UID = "another" })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withData(t, func(w *fixture, volume string) {
				c := command{from: w.old}
				if tt.lost {
					c = from("blue")
				}
				o := w.run(c.after(tt.after, func() { tt.change(w, volume) }))
				if w.wantWords(o, tt.want); o.writes != tt.writes {
					w.Errorf("got %d writes, want %d: %s", o.writes, tt.writes, o)
				}
			})
		})
	}
}

// The node plugin never formats a volume whose context has an origin.
func TestVolume_OriginPreventsFormatting(t *testing.T) {
	for name, tt := range map[string]struct {
		edit func(*block.Volume)
		want string
	}{
		"created empty":   {func(*block.Volume) {}, ""},
		"from a snapshot": {func(v *block.Volume) { v.SourceSnapshotID = "daily" }, block.OriginVolume},
		"encrypted":       {func(v *block.Volume) { v.Encrypted = true }, block.OriginVolume},
	} {
		t.Run(name, func(t *testing.T) {
			withData(t, func(w *fixture, _ string) {
				w.earlier("logs")
				c := w.only(from("blue"), "pvc/logs")
				c.edit = func(s *handover.State) {
					for _, v := range pointers(s.Volumes) {
						tt.edit(v)
					}
				}
				w.move(c)
				if _, pv := w.next.claimed("logs"); pv.Spec.CSI.VolumeAttributes[block.ContextOrigin] != tt.want {
					w.Errorf("got the context %v, want the origin %q", pv.Spec.CSI.VolumeAttributes, tt.want)
				}
			})
		})
	}
}

func TestVolume_MovesOnceDetachedFromStoppedServer(t *testing.T) {
	withData(t, func(w *fixture, volume string) {
		server, c := w.old.servers[0].ID, command{from: w.old}
		detach := "openstack server remove volume " + server + " " + volume
		w.cloud.AttachVolumeOutOfBand(server, volume)
		w.refuse(c, "still attached to server "+server, "#recover-from-a-lost-cluster")
		w.cloud.SetServerStatus(server, "SHUTOFF")
		w.check(w.cloud.Run(w, detach))
		time.Sleep(time.Minute)
		w.move(c)
		w.wantData(volume)
	})
}

func FuzzParseObject(f *testing.F) {
	for _, seed := range []string{"svc/web", "PVC/shop/data", "volume/0B6E8B0E-5F0A-4F0B-9F52-3F4A6F6F2F11", "web", "pvc/a/b/c", "service//"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, arg string) {
		o, err := handover.ParseObject(arg, "default")
		if err != nil {
			return
		}
		again, err := handover.ParseObject(o.String(), "other")
		if err != nil || again != o || !slices.Contains([]handover.Kind{handover.Service, handover.Claim, handover.Volume}, o.Kind) {
			t.Errorf("%q is %+v, and then %+v (%v)", arg, o, again, err)
		}
	})
}

// CheckVolumeHandle implements controller.PersistentVolumes.
func (c *cluster) CheckVolumeHandle(ctx context.Context, volumeID string) error {
	all, err := c.kube.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err == nil && !slices.ContainsFunc(all.Items, func(pv v1.PersistentVolume) bool { return pv.Spec.CSI != nil && pv.Spec.CSI.VolumeHandle == volumeID }) {
		return cloud.ErrNotFound
	}
	return err
}

func TestVolumes_WritesFollowTheirChecksPromptly(t *testing.T) {
	skip.Slow(t)
	withData(t, func(w *fixture, _ string) {
		for i := range 128 {
			w.old.provision(fmt.Sprint("logs-", i), xfs)
		}
		w.cloud.ResetCalls()
		w.move(command{from: w.old})
		last := map[string]time.Time{}
		for _, call := range w.cloud.Calls() {
			volume, writes := strings.CutSuffix(call.Path, "/metadata")
			if delay := call.At.Sub(last[volume]); writes && delay > 2*time.Second {
				w.Fatalf("a write came %s after its check", delay)
			}
			last[volume] = call.At
		}
	})
}
