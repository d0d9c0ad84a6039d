package explain_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/cli/explain"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func (cl *cluster) web() *explain.Chain {
	cl.t.Helper()
	chain, err := cl.reader().Service(cl.t.Context(), "shop", "web")
	cl.must(err)
	return chain
}

// withoutOwnGroup has a Service whose managed security group could not be created.
func withoutOwnGroup(t *testing.T) *cluster {
	w := newCluster(t, 2)
	w.configure("manage-security-groups=false")
	w.service()
	w.configure("manage-security-groups=true")
	w.cloud.SetQuota(w.cloud.ProjectID(), "security_group", 1)
	return w
}

func TestService_FullQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := withoutOwnGroup(t)
		w.check(w.web(), nil, want{"security groups", "quota for security groups is exhausted (1 of 1)", "openstack quota show"})
		if fix := strings.Join(w.web().BrokenHop().Fix, "\n"); strings.Contains(fix, "rule create") {
			t.Errorf("it advises a rule by hand:\n%s", fix)
		}
		w.cloud.SetQuota(w.cloud.ProjectID(), "security_group", 2)
		w.check(w.web(), nil, want{"security groups", "allows traffic from the load balancer", "rule create"})
	})
}

// The access rules of the controller manager do not allow to read quotas.
func TestService_FullQuotaByEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := withoutOwnGroup(t)
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/quotas/*/details", Kind: simulator.FailBefore, Status: 403})
		w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "limit reached: Quota exceeded for resources: ['security_group'].")
		w.check(w.web(), nil, want{"security groups", "Quota exceeded", "openstack quota show"})
	})
}

func TestService_QuotaCommandsOnlyForRefusals(t *testing.T) {
	for message, want := range map[string]bool{
		"Quota has been met for resources: LoadBalancer":             true,
		"POST /v2/lbaas/loadbalancers: limit reached (403): Refused": true,
		"secret shop/quota-api-tls does not exist":                   false,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 1)
			w.service()
			w.cloud.DeleteLoadBalancer(w.balancer().ID)
			w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", message)
			if fix := w.web().BrokenHop().Fix; slices.Contains(fix, "openstack quota show") != want {
				t.Errorf("%s: got %q", message, fix)
			}
		})
	}
}

func TestService_ScaledToZero(t *testing.T) {
	template := v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "web", "tier": "front"}}}
	name := metav1.ObjectMeta{Namespace: "shop", Name: "front"}
	deployment := func(replicas int32, template v1.PodTemplateSpec) runtime.Object {
		return &appsv1.Deployment{ObjectMeta: name, Spec: appsv1.DeploymentSpec{Replicas: &replicas, Template: template}}
	}
	set := &appsv1.StatefulSet{ObjectMeta: name, Spec: appsv1.StatefulSetSpec{Replicas: new(int32(0)), Template: template}}
	noPod := want{"pods", "No pod has the labels", "--show-labels"}
	for name, tt := range map[string]struct {
		workloads []runtime.Object
		want      want
	}{
		"a Deployment":          {[]runtime.Object{deployment(0, template)}, want{cause: "Deployment front is scaled to zero"}},
		"a StatefulSet":         {[]runtime.Object{set}, want{cause: "StatefulSet front is scaled to zero"}},
		"another wants pods":    {[]runtime.Object{set, deployment(1, template)}, noPod},
		"one with other labels": {[]runtime.Object{deployment(0, v1.PodTemplateSpec{})}, noPod},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service()
				w.deletePods()
				w.must(w.kube.DiscoveryV1().EndpointSlices("shop").Delete(t.Context(), "web-1", metav1.DeleteOptions{}))
				for _, pool := range w.balancer().Pools {
					for _, member := range pool.Members {
						w.cloud.SetMemberOperatingStatus(member.ID, "ERROR")
					}
				}
				w.create(tt.workloads...)
				chain := w.web()
				w.check(chain, nil, tt.want)
				if got := chain.Healthy(); got != (tt.want.hop == "") {
					t.Errorf("got healthy %t for\n%s", got, show(chain))
				}
			})
		})
	}
}

func TestService_ReplacementOfKubeProxy(t *testing.T) {
	agent := func(namespace, app string, node int, ready v1.ConditionStatus) runtime.Object {
		return &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint(app, "-", node), Labels: map[string]string{"k8s-app": app}},
			Spec:       v1.PodSpec{NodeName: fmt.Sprint("worker-", node)},
			Status:     v1.PodStatus{Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: ready}}},
		}
	}
	both := func(namespace, app string, ready v1.ConditionStatus) []runtime.Object {
		return []runtime.Object{agent(namespace, app, 0, ready), agent(namespace, app, 1, ready)}
	}
	for name, tt := range map[string]struct {
		pods []runtime.Object
		want want
	}{
		"Cilium runs":    {both("kube-system", "cilium", v1.ConditionTrue), want{cause: "2 nodes Ready and running Cilium"}},
		"Cilium crashes": {both("kube-system", "cilium", v1.ConditionFalse), want{"kube-proxy", "Cilium", "kubectl -n kube-system logs cilium-0"}},
		"Calico crashes": {both("calico-system", "calico-node", v1.ConditionFalse), want{"kube-proxy", "Calico", "kubectl -n calico-system logs calico-node-0"}},
		"beside kube-proxy": {
			append(both("kube-system", "cilium", v1.ConditionFalse), both("kube-system", "kube-proxy", v1.ConditionTrue)...), want{cause: "running kube-proxy"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service()
				w.create(tt.pods...)
				time.Sleep(time.Minute)
				w.check(w.web(), nil, tt.want)
			})
		})
	}
}

func TestService_TimeoutsInSeconds(t *testing.T) {
	for annotation, tt := range map[[2]string]want{
		{"timeout-client-data", "60"}:         {"listeners", "milliseconds", "#a-protocol-timeout"},
		{"port.443.timeout-member-data", "5"}: {"listeners", "milliseconds", "#a-protocol-timeout"},
		{"timeout-client-data", "1000"}:       {},
		{"timeout-client-data", "0"}:          {},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 1)
			w.service(func(s *v1.Service) { s.Annotations = map[string]string{spec.Prefix + annotation[0]: annotation[1]} })
			w.check(w.web(), nil, tt)
		})
	}
}

func TestService_OnlyMetricsPortDeclared(t *testing.T) {
	for name, change := range map[string]func(*v1.Pod){
		"by its name":   func(p *v1.Pod) { p.Spec.Containers[0].Ports[0].Name = "metrics" },
		"by annotation": func(p *v1.Pod) { p.Annotations = map[string]string{"prometheus.io/port": "9090"} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 1)
				w.service()
				w.deletePods()
				pod := w.pod("web", 0)
				pod.Spec.Containers[0].Ports = []v1.ContainerPort{{ContainerPort: 9090}}
				change(pod)
				w.create(pod)
				w.check(w.web(), nil, want{cause: "targetPort was not verified"})
			})
		})
	}
}

func TestNode_RouterWithoutSNAT(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		w.service()
		private := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "campus", Subnets: []string{"172.24.4.0/24"}, External: true})
		member := w.client
		w.cloud.AddUser(simulator.UserSpec{Name: "operator", Password: "of-the-cloud", ProjectName: "demo", Roles: []string{"admin"}})
		w.client = cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{}, "username=operator", "password=of-the-cloud")
		node := func() (*explain.Chain, error) { return w.reader().Node(t.Context(), "worker-0") }
		w.edit("router", w.cloud.RouterID, "external_gateway_info", map[string]any{"network_id": w.cloud.External.ID, "enable_snat": false})
		chain, err := node()
		w.check(chain, err, want{"egress", "enable_snat=false", "#pods-cannot-reach"})
		w.check(w.web(), nil, want{})

		w.must(member.DeleteFloatingIP(t.Context(), w.cloud.FloatingIPs()[0].ID))
		w.edit("router", w.cloud.RouterID, "external_gateway_info", map[string]any{"network_id": private.ID, "enable_snat": false})
		chain, err = node()
		w.check(chain, err, want{cause: "not checked: router router has enable_snat=false"})
	})
}

func TestClaim_StuckGrowth(t *testing.T) {
	condition := func(kind v1.PersistentVolumeClaimConditionType, age time.Duration, message string) func(*disk) {
		return func(d *disk) {
			d.claim.Status.Conditions = []v1.PersistentVolumeClaimCondition{
				{Type: kind, Status: v1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-age)), Message: message},
			}
		}
	}
	for name, tt := range map[string]struct {
		change func(*disk)
		want   want
	}{
		"nobody acts": {func(*disk) {}, want{"volume", "csi-resizer", "get pods"}},
		"just asked": {func(d *disk) {
			d.claim.ManagedFields = []metav1.ManagedFieldsEntry{{
				Manager: "kubectl", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", FieldsType: "FieldsV1", Time: new(metav1.Now()),
				FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:resources":{"f:requests":{"f:storage":{}}}}}`),
			}}
		}, want{cause: "resize is in progress"}},
		"Cinder refuses":   {condition(v1.PersistentVolumeClaimControllerResizeError, 0, "limit reached: gigabytes"), want{"volume", "gigabytes", "openstack quota show"}},
		"the node refuses": {condition(v1.PersistentVolumeClaimNodeResizeError, 0, "resize2fs failed"), want{"volume", "resize2fs failed", "run=csi-node"}},
		"it grows":         {condition(v1.PersistentVolumeClaimResizing, time.Minute, ""), want{cause: "resize is in progress"}},
		"it grows forever": {condition(v1.PersistentVolumeClaimResizing, 20*time.Minute, ""), want{"volume", "more than ten minutes", "logs"}},
		"the kubelet does not act": {
			condition(v1.PersistentVolumeClaimFileSystemResizePending, 20*time.Minute, ""), want{"volume", "filesystem", "run=csi-node"},
		},
		"no pod mounts it": {func(d *disk) {
			condition(v1.PersistentVolumeClaimFileSystemResizePending, 20*time.Minute, "")(d)
			d.pod, d.attachment, d.attached = nil, nil, false
		}, want{cause: "when a pod mounts it"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 1)
				d := w.disk()
				d.claim.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("5Gi")}
				d.claim.Status.Capacity = v1.ResourceList{v1.ResourceStorage: resource.MustParse("3Gi")}
				tt.change(d)
				w.add(d)
				chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
				w.check(chain, err, tt.want)
			})
		})
	}
}

func TestClaim_EventOfPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		d := w.disk()
		d.unbound()
		d.claim.UID, d.claim.CreationTimestamp = "new", metav1.Now()
		w.add(d)
		w.create(&v1.Event{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "old"}, Type: v1.EventTypeWarning, Reason: "ProvisioningFailed", Message: "no such class",
			InvolvedObject: v1.ObjectReference{Kind: explain.KindClaim, Namespace: "shop", Name: "data-0", UID: "old"},
		})
		chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
		w.check(chain, err, want{cause: "the PVC is new"})
	})
}

func TestClaim_ForeignServerIsOneCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		d := w.disk()
		d.waiting()
		d.attached = false
		d.attachment.Status = storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: "the volume is attached to another server"}}
		w.add(d)
		w.cloud.AttachVolumeOutOfBand(w.cloud.Boot("stranger").ID, d.id)
		if got := w.findings(t.Context()); !slices.Equal(got, []string{"broken attachment: shop/data-0"}) {
			t.Errorf("got %q", got)
		}
	})
}
