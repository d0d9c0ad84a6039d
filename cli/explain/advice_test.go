package explain_test

import (
	"errors"
	"regexp"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

// destructive matches the commands that delete, detach or reset something.
var destructive = regexp.MustCompile(`^[^#]* (delete|remove|taint|drain|reboot|--state) `)

func (cl *cluster) failList(resource string) {
	cl.kube.PrependReactor("list", resource, func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("the API server is busy")
	})
}

// requestOnSecondNode adds a waiting pod with a VolumeAttachment that fails.
func (cl *cluster) requestOnSecondNode(d *disk) {
	pod := d.pod.DeepCopy()
	pod.Name, pod.Spec.NodeName, pod.Status.Phase = "db-1", "worker-1", v1.PodPending
	cl.create(pod)
	a := d.attachment.DeepCopy()
	a.Name, a.CreationTimestamp, a.Spec.NodeName = "csi-2", metav1.Now(), "worker-1"
	a.Status = storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: "the volume is attached to another server"}}
	cl.create(a)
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
			w.add(d)
			w.cloud.DeleteServer(w.servers[0].ID)
			w.must(w.kube.CoreV1().Nodes().Delete(w.t.Context(), "worker-0", metav1.DeleteOptions{}))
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
