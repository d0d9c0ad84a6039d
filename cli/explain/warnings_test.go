package explain_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer"
	simulator "underlay/sandbox/openstack"
)

// wantShown checks which warnings a chain has, also as the cause of a hop. Each warning's message is its reason.
func (cl *cluster) wantShown(chain *explain.Chain, err error, among []string, want ...string) {
	cl.t.Helper()
	cl.must(err)
	for _, reason := range among {
		if got := strings.Contains(show(chain), reason); got != slices.Contains(want, reason) {
			cl.t.Errorf("%s is shown: %t in\n%s", reason, got, show(chain))
		}
	}
}

func TestWarnings_OfService(t *testing.T) {
	failures := []string{"LoadBalancerNotReplaced", "LoadBalancerFailed", "LoadBalancerGone", "SyncLoadBalancerFailed"}
	advice := []string{"CertificateExpires", "LoadBalancerNameTaken", "SecurityGroupRestored"}
	all := slices.Concat(failures, advice, []string{"LoadBalancerUnhealthy", "InternalServiceBesideFloatingIP"})
	ready := func(w *cluster, status metav1.ConditionStatus, since time.Duration) {
		w.change("web", func(s *v1.Service) {
			s.Status.Conditions = []metav1.Condition{{Type: loadbalancer.ConditionReady, Status: status, Reason: "Served", LastTransitionTime: metav1.NewTime(time.Now().Add(-since))}}
		})
	}
	for name, tt := range map[string]struct {
		arrange func(*cluster)
		want    []string
	}{
		"ready again": {func(w *cluster) { ready(w, metav1.ConditionTrue, 0) }, nil},
		"ready again, and a new fault": {func(w *cluster) {
			ready(w, metav1.ConditionTrue, 0)
			w.cloud.DeleteLoadBalancerPart(w.balancer().Pools[0].Members[0].ID)
		}, nil},
		"not ready":                   {func(w *cluster) { ready(w, metav1.ConditionFalse, 0) }, failures},
		"ready before the warnings":   {func(w *cluster) { ready(w, metav1.ConditionTrue, time.Hour) }, failures},
		"ready, with failing members": {func(w *cluster) { ready(w, metav1.ConditionTrue, 0); w.members("ERROR") }, []string{"LoadBalancerUnhealthy"}},
		"ready, and serving in ERROR": {func(w *cluster) {
			ready(w, metav1.ConditionTrue, 0)
			w.cloud.SetLoadBalancerStatus(w.balancer().ID, "ERROR")
		}, failures},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			w.service()
			for _, reason := range all {
				w.warn("shop", "Service", "web", reason, reason)
			}
			time.Sleep(2 * time.Minute)
			tt.arrange(w)
			chain, err := w.reader().Service(t.Context(), "shop", "web")
			w.wantShown(chain, err, all, slices.Concat(advice, tt.want)...)
		})
	}
}

func TestWarnings_OfServiceThatIsReady(t *testing.T) {
	for reason, arrange := range map[string]func(*cluster){
		"InternalServiceBesideFloatingIP": func(w *cluster) {
			w.service(func(s *v1.Service) { s.Annotations = map[string]string{internal: "true"} })
			w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: w.balancer().VIPPortID})
		},
		"PodsWaitForLoadBalancer": func(w *cluster) {
			w.service()
			w.servesPods()
			w.gatedPod(time.Second)
		},
	} {
		inCluster(t, reason, func(_ *testing.T, w *cluster) {
			arrange(w)
			w.warn("shop", "Service", "web", reason, reason)
			w.wantShown(w.web(), nil, []string{reason}, reason)
		})
	}
}

func TestWarnings_OfNode(t *testing.T) {
	all := []string{"NodeWithoutAddress", "NodeIPNotOnServer", "NodeFailoverHeld", "RouteLimitReached", "RoutesBlocked", "PodRoutesOff", "RouteRestored"}
	for name, tt := range map[string]struct {
		arrange func(*cluster, *v1.Node)
		want    []string
	}{
		"healthy":       {func(*cluster, *v1.Node) {}, nil},
		"uninitialized": {func(_ *cluster, n *v1.Node) { n.Spec.Taints = kubetest.NewNode("").Spec.Taints }, all[:2]},
		"a wrong --node-ip": {func(_ *cluster, n *v1.Node) {
			n.Annotations = map[string]string{"alpha.kubernetes.io/provided-node-ip": "192.0.2.9"}
		}, all[:2]},
		"not Ready": {func(_ *cluster, n *v1.Node) { n.Status.Conditions[0].Status = v1.ConditionUnknown }, []string{"NodeFailoverHeld"}},
		"out of service": {func(_ *cluster, n *v1.Node) {
			n.Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}}
		}, []string{"NodeFailoverHeld"}},
		"without routes": {func(w *cluster, _ *v1.Node) { w.cloud.SetRoutes(w.cloud.RouterID, nil) }, []string{"RouteLimitReached"}},
		"the router cannot be read": {func(w *cluster, _ *v1.Node) {
			w.cloud.AddFault(simulator.Fault{Match: "GET */routers/*"})
		}, []string{"RouteLimitReached"}},
		"routed before the warning": {func(_ *cluster, n *v1.Node) {
			n.Status.Conditions[len(n.Status.Conditions)-1].LastTransitionTime = metav1.NewTime(time.Now().Add(-time.Hour))
		}, []string{"RoutesBlocked"}},
		"a setting is missing": {func(w *cluster, _ *v1.Node) { w.routesDropped = "--cluster-cidr is missing" }, []string{"PodRoutesOff"}},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			for _, reason := range all {
				w.warn("default", "Node", "worker-0", reason, reason)
			}
			time.Sleep(time.Minute)
			w.changeNode(func(n *v1.Node) {
				n.Status.Conditions[len(n.Status.Conditions)-1].LastTransitionTime = metav1.Now()
				tt.arrange(w, n)
			})
			chain, err := w.reader().Node(t.Context(), "worker-0")
			w.wantShown(chain, err, all, append([]string{"RouteRestored"}, tt.want...)...)
		})
	}
	inCluster(t, "pod routes are turned off by the flag", func(t *testing.T, w *cluster) {
		w.warn("default", "Node", "worker-0", "PodRoutesOff", "PodRoutesOff")
		r := w.reader()
		r.Config.Route.Present = false
		chain, err := r.Node(t.Context(), "worker-0")
		w.wantShown(chain, err, all, "PodRoutesOff")
		r.RoutesDisabled = true
		chain, err = r.Node(t.Context(), "worker-0")
		w.wantShown(chain, err, all)
	})
}

func TestWarnings_OfPVC(t *testing.T) {
	all := []string{"VolumeNotCreated", "VolumeZoneHasNoNode", "VolumeHeld", "VolumeNotExtended", "VolumeNotModified", "RestoredDataUncertain"}
	held := []string{"VolumeHeld"}
	for name, tt := range map[string]struct {
		arrange func(*disk)
		want    []string
	}{
		"mounted":            {func(*disk) {}, nil},
		"detached, not used": {func(d *disk) { d.attachment, d.pod, d.attached = nil, nil, false }, nil},
		"pending":            {func(d *disk) { d.claim.Spec.VolumeName, d.volume, d.attachment, d.attached = "", nil, nil, false }, all},
		"not attached":       {func(d *disk) { d.attachment.Status, d.attached = storagev1.VolumeAttachmentStatus{}, false }, held},
		"not detached": {func(d *disk) {
			d.attachment.DeletionTimestamp, d.attachment.Finalizers = new(metav1.Now()), []string{"a/b"}
		}, held},
		"attached in Cinder": {func(d *disk) { d.attachment, d.pod = nil, nil }, held},
		"another class":      {func(d *disk) { d.claim.Spec.VolumeAttributesClassName = new("gold") }, []string{"VolumeNotModified"}},
		"too small": {func(d *disk) {
			d.claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("9Gi")}
		}, []string{"VolumeNotExtended"}},
		"in a zone without nodes": {func(d *disk) {
			d.volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values = []string{"far"}
		}, []string{"VolumeZoneHasNoNode"}},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			d := w.disk()
			tt.arrange(d)
			w.add(d)
			for _, reason := range all {
				w.warn("shop", "PersistentVolumeClaim", "data-0", reason, reason)
			}
			chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
			w.wantShown(chain, err, all, append([]string{"RestoredDataUncertain"}, tt.want...)...)
		})
	}
}

func TestWarnings_InvalidAnnotationsShownOnce(t *testing.T) {
	const framework = "Error syncing load balancer: failed to ensure load balancer: "
	invalid := func(s *v1.Service) {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, "loadbalancer.openstack.org/connection-limit", "plenty")
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, "loadbalancer.openstack.org/timeout-client-data", "ages")
	}
	wantOnce := func(t *testing.T, chain *explain.Chain) {
		if at := chain.BrokenHop(); at == nil || !strings.Contains(at.Cause, "plenty") || !strings.Contains(at.Cause, "ages") || len(chain.Warnings) > 0 {
			t.Errorf("want both values in the cause and no warning, got\n%s", show(chain))
		}
	}
	inCluster(t, "new Service", func(t *testing.T, w *cluster) {
		s := newService("web")
		s.Annotations = map[string]string{internal: "plenty", "loadbalancer.openstack.org/class": "ages"}
		w.create(s)
		err := w.ensure(s)
		if err == nil || strings.Contains(err.Error(), "ensure load balancer") {
			t.Fatalf("got %v, want an error that does not repeat the framework's prefix", err)
		}
		w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", framework+err.Error())
		wantOnce(t, w.web())
	})
	inCluster(t, "edited Service", func(t *testing.T, w *cluster) {
		w.service()
		w.change("web", invalid)
		w.warn("shop", "Service", "web", "SettingHeldBack", "replaced by the dry run")
		wantOnce(t, w.web())
	})
}
