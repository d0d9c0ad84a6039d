package handover_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func databasePod(claims ...string) v1.PodTemplateSpec {
	pod := v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", Labels: map[string]string{"app": "db"}}}
	for _, name := range claims {
		source := v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: name}}
		pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{Name: name, VolumeSource: source})
	}
	return pod
}

func (c *cluster) runDatabase(claims ...string) {
	pod := databasePod(claims...)
	kubetest.Create(c.T, c.kube.CoreV1().Pods("shop"), &v1.Pod{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec})
}

// declareDatabase creates a Deployment without pods that uses the claim data.
func (c *cluster) declareDatabase() {
	pod := databasePod("data")
	kubetest.Create(c.T, c.kube.AppsV1().Deployments("shop"), &appsv1.Deployment{ObjectMeta: pod.ObjectMeta, Spec: appsv1.DeploymentSpec{Template: pod}})
}

// withDatabase is withData where both clusters have the Service web, which selects databasePod.
func withDatabase(t *testing.T, test func(w *fixture, volume, address string)) {
	t.Helper()
	withData(t, func(w *fixture, volume string) {
		for _, c := range []*cluster{w.old, w.next} {
			c.start()
			c.serve("web", 80)
			c.edit("web", func(s *v1.Service) { s.Spec.Selector = databasePod().Labels })
		}
		test(w, volume, w.old.address("web"))
	})
}

func TestService_StaysWithItsVolumes(t *testing.T) {
	skip.Slow(t)
	faster := func(w *fixture) {
		w.next.provision("data", xfs)
		w.next.runDatabase("data")
	}
	for name, prepare := range map[string]func(*fixture, *command){
		"an old pod runs":   func(w *fixture, _ *command) { w.old.runDatabase("data") },
		"GitOps was faster": func(w *fixture, _ *command) { faster(w) },
		"a released volume": func(w *fixture, _ *command) { w.old.retainAndRelease("data"); w.old.declareDatabase() },
		"a lost cluster":    func(w *fixture, c *command) { faster(w); w.old.lose(); *c = from(w.old.uid, "blue") },
		"only its ID":       func(w *fixture, c *command) { faster(w); w.old.lose(); *c = from(w.old.uid) },
		"its PVC was deleted after the move": func(w *fixture, c *command) {
			w.move(w.only(*c, "pvc/data"))
			w.next.retainAndRelease("data")
			w.next.declareDatabase()
		},
		"an idle address": func(w *fixture, _ *command) {
			faster(w)
			w.old.stop()
			w.cloud.DeleteLoadBalancer(w.old.balancerID("web"))
		},
		"a stopped StatefulSet": func(w *fixture, _ *command) {
			w.old.retainAndRelease("data")
			w.old.provision("data-db-0", xfs)
			w.next.provision("data-db-0", xfs)
			pod, claims := databasePod(), []v1.PersistentVolumeClaim{*claim("data", "1Gi", v1.ReadWriteOnce)}
			kubetest.Create(w.T, w.next.kube.AppsV1().StatefulSets("shop"), &appsv1.StatefulSet{
				ObjectMeta: pod.ObjectMeta, Spec: appsv1.StatefulSetSpec{Template: pod, VolumeClaimTemplates: claims},
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDatabase(t, func(w *fixture, _, _ string) {
				c := command{from: w.old}
				prepare(w, &c)
				w.refuse(c, "use pvc/shop/data", "name service/shop/web")
				w.move(w.only(c, "service/web"), "use pvc/shop/data")
			})
		})
	}
}

func TestService_StaysIfItsVolumeFails(t *testing.T) {
	withDatabase(t, func(w *fixture, volume, address string) {
		w.next.runDatabase("data")
		o := w.run(command{from: w.old, between: func() { w.next.provision("data", xfs) }})
		w.wantWords(o, "volume "+volume+" has not moved")
		w.old.wantServed("web", address)
		w.next.retainAndRelease("data")
		w.move(command{from: w.old})
		w.next.wantServed("web", address)
		w.wantData(volume)
	})
}

// The Service selects a web server, and the volume is that of the database behind it.
func TestService_StaysWithItsNamespace(t *testing.T) {
	for name, prepare := range map[string]func(w *fixture, volume string){
		"the database runs":   func(w *fixture, _ string) { w.old.runDatabase("data") },
		"nothing mounts it":   func(w *fixture, volume string) { w.cloud.SetVolumeStatus(volume, "error") },
		"its PVC is released": func(w *fixture, _ string) { w.old.retainAndRelease("data"); w.old.declareDatabase() },
	} {
		t.Run(name, func(t *testing.T) {
			withDatabase(t, func(w *fixture, volume, address string) {
				for _, c := range []*cluster{w.old, w.next} {
					c.edit("web", func(s *v1.Service) { s.Spec.Selector = map[string]string{"app": "web"} })
				}
				prepare(w, volume)
				w.refuse(command{from: w.old}, "use pvc/shop/data", "name service/shop/web")
				w.move(w.only(command{from: w.old}, "service/web"))
				w.next.wantServed("web", address)
			})
		})
	}
}

func TestService_IgnoresOtherNamespaces(t *testing.T) {
	withDatabase(t, func(w *fixture, _, address string) {
		w.cloud.AddVolume(simulator.VolumeSpec{Status: "error", Metadata: map[string]string{
			block.MetadataCluster: "blue", "csi.storage.k8s.io/pvc/namespace": "mail", "csi.storage.k8s.io/pvc/name": "data",
		}})
		w.old.lose()
		w.wantWords(w.run(from(w.old.uid, "blue")), "its status is error")
		w.next.wantServed("web", address)
	})
}

// Another Helm release gives the StatefulSet, and so its claims, another name.
func TestService_StaysIfNothingMountsItsVolume(t *testing.T) {
	withDatabase(t, func(w *fixture, _, address string) {
		w.old.declareDatabase()
		pod, claims := databasePod(), []v1.PersistentVolumeClaim{*claim("data", "1Gi", v1.ReadWriteOnce)}
		kubetest.Create(w.T, w.next.kube.AppsV1().StatefulSets("shop"), &appsv1.StatefulSet{
			ObjectMeta: pod.ObjectMeta, Spec: appsv1.StatefulSetSpec{Template: pod, VolumeClaimTemplates: claims},
		})
		w.wantWords(w.run(command{from: w.old}), "mounts this PVC", "nothing here mounts pvc/shop/data, and StatefulSet db")
		w.refuse(command{from: w.old}, "name service/shop/web")
		w.old.wantServed("web", address)
		w.next.declareDatabase()
		w.move(command{from: w.old})
		w.next.wantServed("web", address)
	})
}

// A neighbour has the same name, and a claim of the same name.
func TestVolume_OfLostClusterByID(t *testing.T) {
	for name, names := range map[string][]string{"the ID": nil, "the ID and the name": {"blue"}} {
		t.Run(name, func(t *testing.T) {
			withData(t, func(w *fixture, volume string) {
				store := storage.New(w.client(w.cloud.Transport()).Session(), storage.Options{})
				w.check(store.SetMetadata(w.Context(), volume, map[string]string{block.MetadataClusterID: w.old.uid}))
				w.cloud.AddVolume(simulator.VolumeSpec{Metadata: map[string]string{
					block.MetadataCluster: "blue", block.MetadataClusterID: otherClusterID,
					"csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": "data",
				}})
				w.old.lose()
				c := from(append(names, w.old.uid)...)
				w.move(c, volume)
				w.wantWords(w.run(c), volume)
				moved, err := store.Volume(w.Context(), volume)
				if err != nil || moved.Metadata[block.MetadataClusterID] != w.next.uid {
					t.Errorf("got %v (%v)", moved.Metadata, err)
				}
			})
		})
	}
}

func TestService_PodsMayNotBeListed(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.next.kube.PrependReactor("list", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(v1.Resource("pods"), "", errors.New("no right"))
		})
		for _, c := range []*cluster{w.old, w.next} {
			c.start()
			c.serve("web", 80)
		}
		w.move(command{from: w.old}, "not fully checked", "list pods")
	})
}

func TestService_NotesNameFewVolumes(t *testing.T) {
	withDatabase(t, func(w *fixture, _, _ string) {
		claims := []string{"data"}
		for i := range 9 {
			claims = append(claims, fmt.Sprint("logs-", i))
			w.old.provision(claims[i+1], xfs)
		}
		w.old.runDatabase(claims...)
		c := w.only(command{from: w.old, dry: true}, "service/web")
		got := w.run(c).String()
		if strings.Count(got, "does not move") != 3 || !strings.Contains(got, "7 more PVCs") {
			t.Errorf("got %s", got)
		}
	})
}
