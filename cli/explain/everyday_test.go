package explain_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config/confwatch"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
)

// inCluster runs a subtest in virtual time, on a healthy cluster.
func inCluster(t *testing.T, name string, run func(t *testing.T, w *cluster)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(t, newCluster(t, 2)) }) })
}

// stuck makes the pod's container wait for a reason.
func stuck(p *v1.Pod, reason string) *v1.Pod {
	p.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionFalse}}
	p.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "main", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason}}}}
	return p
}

// report adds an event about cloud.conf from a process of the controller manager, or of the driver.
func (cl *cluster) report(ofDriver bool, host, reason string) {
	about := v1.ObjectReference{Kind: "Lease", Namespace: "kube-system", Name: "cloud-controller-manager"}
	meta := metav1.ObjectMeta{Namespace: about.Namespace, Name: fmt.Sprint(host, ".", time.Now().UnixNano())}
	if ofDriver {
		about, meta.Namespace = v1.ObjectReference{Kind: "CSIDriver", Name: "cinder.csi.openstack.org"}, "default"
	}
	cl.create(&v1.Event{ObjectMeta: meta, InvolvedObject: about, Reason: reason, Message: "about [Section] key", Source: v1.EventSource{Host: host}, LastTimestamp: metav1.Now()})
	time.Sleep(time.Second)
}

// overview returns the causes and fixes of the whole cluster, and its warnings.
func (cl *cluster) overview(r *explain.Reader) (all string) {
	cl.t.Helper()
	o, err := r.Cluster(cl.t.Context())
	cl.must(err)
	for _, f := range o.Findings {
		all += fmt.Sprintln(f.State, "at", f.Hop, f.Cause, f.Fix)
	}
	for _, w := range o.Warnings {
		all += fmt.Sprintln("warning", w.Reason, w.Object.Name)
	}
	return all
}

func TestEdit_NamesUnappliedSettings(t *testing.T) {
	restart, ended := confwatch.RestartNeeded.Reason, confwatch.Ended.Reason
	inCluster(t, "the controller manager", func(t *testing.T, w *cluster) {
		w.service()
		w.configure("create-monitor=true", "manage-security-groups=true", "monitor-delay=9s")
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"plan", "only when it restarts", "change-cloud-conf.md"})

		w.report(false, "a", restart)
		chain, err = w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"plan", "[Section] key", "change-cloud-conf.md"})
		chain, err = w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{"cloud.conf", "[Section] key", "change-cloud-conf.md"})
		if got := w.overview(w.reader()); strings.Count(got, "\n") != 1 || !strings.HasPrefix(got, "degraded at cloud.conf") {
			t.Errorf("got %s", got)
		}
	})
	inCluster(t, "the driver", func(t *testing.T, w *cluster) {
		w.add(w.disk())
		claim := func(want want) {
			t.Helper()
			chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
			w.check(chain, err, want)
		}
		w.report(true, "a", restart)
		w.report(true, "b", restart)
		w.report(true, "b", ended)
		claim(want{"CSI cloud.conf", "[Section] key", "change-cloud-conf.md"})
		w.report(true, "a", ended)
		claim(want{})
		w.report(true, "a", confwatch.Faulty.Reason)
		claim(want{"CSI cloud.conf", "[Section] key", "underlay config check"})
		time.Sleep(confwatch.Lifetime) // it was killed
		claim(want{})
	})
}

func TestWarnings_ShownWhileCurrent(t *testing.T) {
	reasons := func(w *cluster) func(*explain.Chain, error) string {
		return func(chain *explain.Chain, err error) (all string) {
			w.check(chain, err, want{})
			for _, warning := range chain.Warnings {
				all += warning.Reason + " " + warning.Message + "\n"
			}
			return all
		}
	}
	inCluster(t, "a setting, until it is corrected", func(t *testing.T, w *cluster) {
		w.service(func(s *v1.Service) {
			s.Annotations = map[string]string{spec.Prefix + "proxy-protokol": "v2", "keep-floatingip": "true"}
		})
		w.warn("shop", "Service", "web", spec.UnknownAnnotation, "one of them")
		for _, key := range []string{spec.Prefix + "proxy-protokol", "keep-floatingip"} {
			before := reasons(w)(w.reader().Service(t.Context(), "shop", "web"))
			w.change("web", func(s *v1.Service) { delete(s.Annotations, key) })
			if after := reasons(w)(w.reader().Service(t.Context(), "shop", "web")); !strings.Contains(before, key) || strings.Contains(after, key) {
				t.Errorf("got with %s\n%sand without\n%s", key, before, after)
			}
		}
	})
	inCluster(t, "a failure, until the Service is ready again", func(t *testing.T, w *cluster) {
		w.service()
		time.Sleep(time.Minute)
		w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "no room")
		before := reasons(w)(w.reader().Service(t.Context(), "shop", "web"))
		time.Sleep(time.Minute)
		w.change("web", func(s *v1.Service) {
			s.Status.Conditions = []metav1.Condition{{Type: loadbalancer.ConditionReady, Status: metav1.ConditionTrue, Reason: "Served", LastTransitionTime: metav1.Now()}}
		})
		if after := reasons(w)(w.reader().Service(t.Context(), "shop", "web")); !strings.Contains(before, "no room") || after != "" {
			t.Errorf("got\n%sand then\n%s", before, after)
		}
	})
	inCluster(t, "any object, for an hour", func(t *testing.T, w *cluster) {
		w.add(w.disk())
		w.warn("default", "Node", "worker-0", "RouteRestored", "it was gone")
		w.warn("default", "Node", "worker-0", "Rebooted", "not ours")
		w.warn("shop", "PersistentVolumeClaim", "data-0", "UnknownParameter", "availabilty") //nolint:misspell // on purpose
		w.warn("shop", "PersistentVolumeClaim", "data-0", "VolumeNotCreated", "it is bound since")
		w.warn("shop", "VolumeSnapshot", "nightly", "SnapshotNotCreated", "no room")
		got := strings.Split(strings.TrimSpace(w.overview(w.reader())), "\n")
		if slices.Sort(got); len(got) != 3 || !strings.Contains(got[0], "RouteRestored") || got[1] != "warning SnapshotNotCreated shop/nightly" || got[2] != "warning UnknownParameter shop/data-0" {
			t.Errorf("got %q", got)
		}
		time.Sleep(70 * time.Minute)
		if got := w.overview(w.reader()); got != "" {
			t.Errorf("later: got %s", got)
		}
	})
}

func TestService_LeavingNodeWaits(t *testing.T) {
	inCluster(t, "excluded", func(t *testing.T, w *cluster) {
		w.service()
		kubetest.Update(t, w.kube.CoreV1().Nodes(), "worker-1", func(n *v1.Node) { n.Labels[v1.LabelNodeExcludeBalancers] = "" })
		w.serve(kubetest.Get(t, w.kube.CoreV1().Services("shop"), "web"))
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{cause: "remove security group"})

		time.Sleep(time.Minute)
		w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "Neutron refuses")
		chain, err = w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"plan", "Neutron refuses", "underlay plan"})
	})
}

// Each change of a pod has its own cause, on the path of its Service and on its own.
func TestPod_StatusHasReason(t *testing.T) {
	for cause, change := range map[string]func(*v1.Pod){
		"cannot start: ImagePullBackOff": func(p *v1.Pod) { stuck(p, "ImagePullBackOff") },
		"crashes with exit code 137 (OOMKilled)": func(p *v1.Pod) {
			stuck(p, "CrashLoopBackOff").Status.ContainerStatuses[0].LastTerminationState.Terminated = &v1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}
		},
		"readiness probe fails": func(p *v1.Pod) {
			stuck(p, "").Status.ContainerStatuses[0].State = v1.ContainerState{Running: &v1.ContainerStateRunning{}}
		},
		"may watch pods": func(p *v1.Pod) {
			p.Spec.ReadinessGates = []v1.PodReadinessGate{{ConditionType: readiness.Gate}}
			p.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"}}
		},
		"Insufficient cpu": func(p *v1.Pod) {
			p.Spec.NodeName, p.Status.Conditions = "", []v1.PodCondition{{Type: v1.PodScheduled, Status: v1.ConditionFalse, Reason: "Unschedulable", Message: "Insufficient cpu"}}
		},
	} {
		inCluster(t, cause, func(t *testing.T, w *cluster) {
			service, pod := newService("web"), w.pod("web", 0)
			change(pod)
			w.create(service, pod)
			w.serve(service)
			time.Sleep(2 * time.Minute)
			chain, err := w.reader().Service(t.Context(), "shop", "web")
			w.check(chain, err, want{"pods", cause, " web-0"})
			chain, err = w.reader().Pod(t.Context(), "shop", "web-0")
			w.check(chain, err, want{"pod", cause, " web-0"})
		})
	}
}

func TestPod_LeadsToNodeAndClaims(t *testing.T) {
	for name, tt := range map[string]struct {
		damage func(w *cluster, d *disk)
		want   want
	}{
		"nothing": {func(_ *cluster, d *disk) {
			d.pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}
		}, want{cause: `"evidence": "data-0"`}},
		"its node":   {func(w *cluster, _ *disk) { w.cloud.SetServerStatus(w.servers[0].ID, "SHUTOFF") }, want{"node", "--node-failover-grace-period", "underlay explain node worker-0"}},
		"its volume": {func(w *cluster, d *disk) { d.waiting(); d.attached = false; w.cloud.RemoveVolume(d.id) }, want{"claim", "deleted in Cinder", "underlay explain pvc/data-0 -n shop"}},
		"no PVC":     {func(_ *cluster, d *disk) { d.waiting(); d.claim.Name = "other" }, want{"claim", "does not exist", "get pvc"}},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			d := w.disk()
			tt.damage(w, d)
			w.add(d)
			chain, err := w.reader().Pod(t.Context(), "shop", "db-0")
			w.check(chain, err, tt.want)
		})
	}
}

func TestClaim_EverydayStates(t *testing.T) {
	pending := func(d *disk, phase v1.PersistentVolumePhase, formerClaim string) {
		d.claim.Status.Phase, d.claim.Spec.Resources.Requests = v1.ClaimPending, v1.ResourceList{v1.ResourceStorage: resource.MustParse("3Gi")}
		d.volume.Status.Phase, d.volume.Spec.PersistentVolumeReclaimPolicy = phase, v1.PersistentVolumeReclaimRetain
		d.volume.Spec.ClaimRef = &v1.ObjectReference{Namespace: "shop", Name: formerClaim, UID: "former"}
		d.pod, d.attachment, d.attached = nil, nil, false
	}
	deleted := func(d *disk, policy v1.PersistentVolumeReclaimPolicy) {
		d.claim.DeletionTimestamp, d.claim.Finalizers = new(metav1.Now()), []string{"kubernetes.io/pvc-protection"}
		d.volume.Spec.PersistentVolumeReclaimPolicy = policy
	}
	for name, tt := range map[string]struct {
		change func(w *cluster, d *disk)
		want   want
	}{
		"released":               {func(_ *cluster, d *disk) { pending(d, v1.VolumeReleased, "data-0") }, want{"claim", "is Released", `{"claimRef":{"uid":null}}`}},
		"released by other name": {func(_ *cluster, d *disk) { pending(d, v1.VolumeReleased, "old") }, want{"claim", "is Released", `{"name":"data-0","uid":null}`}},
		"another PVC's":          {func(_ *cluster, d *disk) { pending(d, v1.VolumeBound, "old") }, want{"claim", "another PVC, shop/old", "describe pv pvc-1"}},
		"it does not fit": {func(w *cluster, d *disk) {
			pending(d, v1.VolumeAvailable, "")
			d.volume.Spec.ClaimRef = nil
			w.warn("shop", "PersistentVolumeClaim", "data-0", "VolumeMismatch", "storageClassName does not match")
		}, want{"claim", "storageClassName does not match", "describe pv pvc-1"}},
		"it is being bound":    {func(_ *cluster, d *disk) { pending(d, v1.VolumeAvailable, ""); d.volume.Spec.ClaimRef = nil }, want{cause: "being bound"}},
		"deleted under a pod":  {func(_ *cluster, d *disk) { deleted(d, v1.PersistentVolumeReclaimDelete) }, want{"claim", "its data are deleted too", `"Retain"`}},
		"deleted and retained": {func(_ *cluster, d *disk) { deleted(d, v1.PersistentVolumeReclaimRetain) }, want{cause: "its volume is retained"}},
		"deleted with its pod": {func(_ *cluster, d *disk) {
			deleted(d, v1.PersistentVolumeReclaimDelete)
			d.pod.DeletionTimestamp, d.pod.Finalizers = new(metav1.Now()), []string{"example.org/wait"}
		}, want{cause: "PVC is being deleted"}},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			d := w.disk()
			tt.change(w, d)
			w.add(d)
			chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
			w.check(chain, err, tt.want)
		})
	}
}

func TestDriver_Crashes(t *testing.T) {
	for name, tt := range map[string]struct {
		workload     int
		node, reason string
		claim        want
		cluster      string
	}{
		"the controller":       {1, "worker-1", "CrashLoopBackOff", want{"CSI driver", "No CSI controller pod", "logs csi-x -c main"}, "crashes"},
		"the node of the pod":  {2, "worker-0", "CrashLoopBackOff", want{"CSI driver", "node plugin is not ready", "logs csi-node-x -c main"}, "crashes"},
		"another node":         {2, "worker-1", "ErrImagePull", want{}, "ErrImagePull"},
		"a pod that is coming": {1, "worker-1", "ContainerCreating", want{cause: "has not started"}, ""},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			r := w.reader()
			down := r.Workloads[tt.workload]
			down.Ready = 0
			w.create(stuck(&v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: down.Meta.Name + "-x", Labels: down.Selector.MatchLabels, CreationTimestamp: metav1.Now()},
				Spec:       v1.PodSpec{NodeName: tt.node}, Status: v1.PodStatus{Phase: v1.PodPending},
			}, tt.reason))
			if got := w.overview(r); !strings.Contains(got, tt.cluster) || (got == "") != (tt.cluster == "") {
				t.Errorf("without PVCs: got %q, want %q", got, tt.cluster)
			}
			w.add(w.disk())
			chain, err := r.Claim(t.Context(), "shop", "data-0")
			w.check(chain, err, tt.claim)
		})
	}
}

func TestService_ClassWithoutController(t *testing.T) {
	for name, tt := range map[string]struct {
		age  time.Duration
		want want
	}{
		"new":     {time.Second, want{cause: "has assigned an address yet"}},
		"pending": {time.Hour, want{"load balancer", "no other controller has given", "remove loadBalancerClass"}},
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			s := newService("web")
			s.Spec.LoadBalancerClass, s.CreationTimestamp = new("service.k8s.aws/nlb"), metav1.NewTime(time.Now().Add(-tt.age))
			w.create(s, w.pods("web", 1), w.pod("web", 0))
			w.check(w.web(), nil, tt.want)
		})
	}
}

func TestService_SubnetAsFloatingNetwork(t *testing.T) {
	inCluster(t, "the cause has the fix", func(_ *testing.T, w *cluster) {
		s := newService("web")
		s.Annotations = map[string]string{spec.Prefix + "floating-network-id": w.cloud.Port(w.servers[0].PortIDs[0]).FixedIPs[0].SubnetID}
		w.create(s, w.pods("web", 1), w.pod("web", 0))
		w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", fmt.Sprint(w.ensure(s)))
		for _, part := range []string{"floating-network-id", "is a subnet", "openstack network list --external"} {
			w.check(w.web(), nil, want{hop: "address", cause: part})
		}
	})
}
