package explain_test

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/pkg/explain"
)

// destructive matches the commands that delete, detach or reset something.
var destructive = regexp.MustCompile(`^[^#]* (delete|remove|taint|drain|reboot|--state) `)

// holdVolume has the first node list the volume in its status, as Kubernetes does.
func (cl *cluster) holdVolume(d *disk) {
	name := v1.UniqueVolumeName("kubernetes.io/csi/cinder.csi.openstack.org^" + d.id)
	cl.changeNode(func(n *v1.Node) {
		n.Status.VolumesAttached, n.Status.VolumesInUse = []v1.AttachedVolume{{Name: name}}, []v1.UniqueVolumeName{name}
	})
}

// deleteServer deletes the first server, which has the volume. Its node has been unreachable for silence, unless that is 0.
func (cl *cluster) deleteServer(d *disk, silence time.Duration) {
	cl.add(d)
	cl.holdVolume(d)
	cl.cloud.DeleteServer(cl.servers[0].ID)
	if silence > 0 {
		cl.changeNode(func(n *v1.Node) {
			n.Status.Conditions[0] = v1.NodeCondition{Type: v1.NodeReady, Status: v1.ConditionUnknown, LastTransitionTime: metav1.NewTime(time.Now().Add(-silence))}
		})
	}
}

func (cl *cluster) deleteNode() {
	cl.must(cl.kube.CoreV1().Nodes().Delete(cl.t.Context(), "worker-0", metav1.DeleteOptions{}))
}

func (cl *cluster) failList(resource string) {
	cl.kube.PrependReactor("list", resource, func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("the API server is busy")
	})
}

// secondPod adds a pod that waits for the volume on the second node.
func (cl *cluster) secondPod(d *disk) {
	pod := d.pod.DeepCopy()
	pod.Name, pod.Spec.NodeName, pod.Status.Phase = "db-1", "worker-1", v1.PodPending
	cl.create(pod)
}

// requestOnSecondNode adds a waiting pod with a VolumeAttachment that fails.
func (cl *cluster) requestOnSecondNode(d *disk) {
	cl.secondPod(d)
	a := d.attachment.DeepCopy()
	a.Name, a.CreationTimestamp, a.Spec.NodeName = "csi-2", metav1.Now(), "worker-1"
	a.Status = storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: "the volume is attached to another server"}}
	cl.create(a)
}

// adviceCases are outages of a pod's volume, each with a part of its only cause and the destructive commands of its fix.
var adviceCases = map[string]struct {
	damage func(w *cluster, d *disk)
	cause  string
	want   []string
	// status is that of the volume after the openstack commands of the fix.
	status string
}{
	"server deleted, node still Ready":      {damage: func(w *cluster, d *disk) { w.deleteServer(d, 0) }, cause: "Underlay releases its volumes"},
	"server deleted, node just unreachable": {damage: func(w *cluster, d *disk) { w.deleteServer(d, 5*time.Second) }, cause: "Underlay releases its volumes"},
	"server deleted, Underlay does not act": {damage: func(w *cluster, d *disk) { w.deleteServer(d, time.Minute) }, cause: "has not released", want: []string{"kubectl taint nodes worker-0"}},
	"server deleted, node out of service": {cause: "has the out-of-service taint", damage: func(w *cluster, d *disk) {
		w.deleteServer(d, time.Minute)
		w.changeNode(func(n *v1.Node) {
			n.Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}}
		})
	}},
	"server deleted, replacement pod waits": {cause: "Underlay releases its volumes", damage: func(w *cluster, d *disk) {
		w.deleteServer(d, 0)
		w.secondPod(d)
	}},
	"server deleted, volumes released": {cause: "Underlay removes a node", want: []string{"kubectl delete node worker-0"}, damage: func(w *cluster, _ *disk) {
		w.cloud.DeleteServer(w.servers[0].ID)
	}},
	"server and Node deleted, pod remains": {cause: "node was removed", damage: func(w *cluster, d *disk) {
		w.deleteServer(d, 0)
		w.deleteNode()
	}},
	"server and Node deleted, pod replaced": {cause: "node was removed", want: []string{"kubectl delete volumeattachment csi-1"}, damage: func(w *cluster, d *disk) {
		d.pod.Spec.NodeName, d.pod.Status.Phase = "worker-1", v1.PodPending
		w.deleteServer(d, 0)
		w.deleteNode()
	}},
	"Node deleted, server still has the volume": {cause: "node was removed", damage: func(w *cluster, d *disk) {
		d.pod.Spec.NodeName, d.pod.Status.Phase = "worker-1", v1.PodPending
		w.add(d)
		w.deleteNode()
	}},
	"server rebuilt, node has a volume": {cause: "register again", want: []string{"kubectl drain"}, damage: func(w *cluster, d *disk) {
		w.add(d)
		w.holdVolume(d)
		w.changeNode(func(n *v1.Node) {
			n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///11111111-1111-4111-8111-111111111111", w.servers[0].ID
		})
	}},
	"detached manually, another pod is not scheduled": {cause: "detached manually", want: []string{"delete pod db-0"}, damage: func(w *cluster, d *disk) {
		d.attached = false
		w.add(d)
		pod := d.pod.DeepCopy()
		pod.Name, pod.Spec.NodeName, pod.Status.Phase = "db-1", "", v1.PodPending
		w.create(pod)
	}},
	"ReadOnlyMany on two nodes": {cause: "multiattach", damage: func(w *cluster, d *disk) {
		d.volume.Spec.AccessModes = []v1.PersistentVolumeAccessMode{v1.ReadOnlyMany}
		w.add(d)
		w.requestOnSecondNode(d)
	}},
	"Kubernetes has yet to detach it from another node": {cause: "Kubernetes detaches it", damage: func(w *cluster, d *disk) {
		w.requestOnSecondNode(d)
		d.pod = nil
		w.add(d)
	}},
	"another node has mounted it through a second PersistentVolume": {cause: "Kubernetes detaches it", damage: func(w *cluster, d *disk) {
		w.requestOnSecondNode(d)
		d.pod, d.attachment = nil, nil
		w.add(d)
		w.holdVolume(d)
	}},
	"a pod on another node has it without a VolumeAttachment": {cause: "Kubernetes detaches it", damage: func(w *cluster, d *disk) {
		d.attachment.Spec.NodeName, d.attachment.Status.Attached = "worker-1", false
		w.add(d)
	}},
	"attached manually to another node": {cause: "attached to another one", want: []string{"server remove volume"}, status: "available", damage: func(w *cluster, d *disk) {
		w.requestOnSecondNode(d)
		d.pod, d.attachment = nil, nil
		w.add(d)
	}},
	"attached to a deleted server": {cause: "Cinder still has its attachment", want: []string{"attachment delete"}, status: "available", damage: func(w *cluster, d *disk) {
		d.attached, d.attachment.Status.Attached = false, false
		d.waiting()
		w.add(d)
		old := w.cloud.Boot("old")
		w.cloud.AttachVolumeOutOfBand(old.ID, d.id)
		w.cloud.SetAttachmentOrphans(true)
		w.cloud.DeleteServer(old.ID)
	}},
	"failed resize under a running pod": {cause: "failed in Cinder", want: []string{"volume set --state"}, status: "in-use", damage: func(w *cluster, d *disk) {
		w.add(d)
		w.cloud.SetVolumeStatus(d.id, "error_extending")
	}},
}

// The fixes that status and explain print have no other destructive commands than these, which take no volume from a pod. The kubectl commands need real
// controllers: TestExplain_FixEndsOutage and TestRecovery_Deleted run them.
func TestAdvice_ForVolumeOutages(t *testing.T) {
	for name, tt := range adviceCases {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			d := w.disk()
			tt.damage(w, d)
			hadDisk := w.cloud.GuestHasDisk(w.servers[0].ID, d.id)
			overview, err := w.reader().Cluster(t.Context())
			w.must(err)
			findings := slices.DeleteFunc(overview.Findings, func(f explain.Finding) bool {
				return !slices.Contains([]string{"server", "attachment", "VolumeAttachment", "volume", "mount"}, f.Hop)
			})
			if len(findings) != 1 || !strings.Contains(findings[0].Cause, tt.cause) {
				t.Fatalf("got %+v, want only the cause %q", findings, tt.cause)
			}
			commands := slices.DeleteFunc(findings[0].Fix, func(line string) bool { return !destructive.MatchString(line) })
			if !slices.EqualFunc(commands, tt.want, strings.Contains) {
				t.Fatalf("got the commands %q, want %q", commands, tt.want)
			}
			for _, command := range commands {
				if strings.HasPrefix(command, "openstack ") {
					w.must(w.cloud.Run(t, command))
				}
			}
			if got := w.cloud.Volume(d.id).Status; tt.status != "" && got != tt.status {
				t.Errorf("the volume is %s, want %s", got, tt.status)
			}
			if hadDisk && d.pod != nil && !w.cloud.GuestHasDisk(w.servers[0].ID, d.id) {
				t.Error("the pod has lost its disk")
			}
		})
	}
}

// What cannot be read may be a pod that uses the volume, or a server that was deleted.
func TestAdvice_NothingDestructiveWithoutFacts(t *testing.T) {
	for name, damage := range map[string]func(w *cluster, d *disk){
		"pods, for a volume on another node": func(w *cluster, d *disk) {
			w.requestOnSecondNode(d)
			d.attachment = nil
			w.add(d)
			w.failList("pods")
		},
		"pods, for a removed node": func(w *cluster, d *disk) {
			w.deleteServer(d, 0)
			w.deleteNode()
			w.failList("pods")
		},
		"VolumeAttachments, for a volume on another node": func(w *cluster, d *disk) {
			d.pod.Spec.NodeName = "worker-1"
			w.add(d)
			w.failList("volumeattachments")
		},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			damage(w, w.disk())
			chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
			w.must(err)
			for _, hop := range chain.Hops {
				if slices.ContainsFunc(hop.Fix, destructive.MatchString) {
					t.Errorf("got %s", show(chain))
				}
			}
		})
	}
}
