package migration_test

import (
	"slices"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

const cinder = "cinder.csi.openstack.org"

func node(name, id string, ready v1.ConditionStatus) *v1.Node {
	return &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.NodeSpec{ProviderID: id}, Status: v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: ready}}}}
}

func service(name, address string) *v1.Service {
	s := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: name}, Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer}}
	if address != "" {
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: address}}
	}
	return s
}

func csiNode(name string, drivers ...storagev1.CSINodeDriver) *storagev1.CSINode {
	return &storagev1.CSINode{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: storagev1.CSINodeSpec{Drivers: drivers}}
}

// TestBaseline_Losses: what changed under it counts, what somebody deleted meanwhile does not.
func TestBaseline_Losses(t *testing.T) {
	registered := storagev1.CSINodeDriver{Name: cinder}
	attached := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "v"}, Spec: storagev1.VolumeAttachmentSpec{Attacher: cinder}, Status: storagev1.VolumeAttachmentStatus{Attached: true}}
	fresh := node("fresh", "", v1.ConditionTrue)
	fresh.Spec.Taints = []v1.Taint{{Key: "node.cloudprovider.kubernetes.io/uninitialized"}}
	before := kubetest.NewAPI(
		node("a", "openstack:///1", v1.ConditionTrue), node("b", "openstack:///2", v1.ConditionTrue), node("gone", "openstack:///3", v1.ConditionTrue), fresh,
		service("web", "192.0.2.1"), service("api", "192.0.2.2"), service("gone", "192.0.2.3"), service("same", "192.0.2.4"), service("new", ""),
		csiNode("a", registered), csiNode("b", registered), csiNode("gone", registered), attached,
	)
	order, err := migration.TakeBaseline(t.Context(), before)
	must(t, err)
	if nodes, services, attachments := order.Counts(); nodes != 3 || services != 4 || attachments != 1 {
		t.Errorf("got %d nodes, %d Services, %d volumes", nodes, services, attachments)
	}
	for name, tc := range map[string]struct {
		now             []runtime.Object
		manager, driver []string
	}{
		"nothing": {now: []runtime.Object{node("a", "openstack:///1", v1.ConditionTrue), service("web", "192.0.2.1"), service("new", "192.0.2.9"), csiNode("a", registered)}},
		"all": {
			[]runtime.Object{node("a", "openstack:///9", v1.ConditionTrue), node("b", "openstack:///2", v1.ConditionUnknown), service("web", "192.0.2.9"), service("api", ""), csiNode("a"), csiNode("b")},
			[]string{"Service team/api has no address instead of 192.0.2.2", "Service team/web has the address 192.0.2.9 instead of 192.0.2.1", `node a has the provider ID "openstack:///9" instead of "openstack:///1"`},
			[]string{"the driver is not registered on node a"},
		},
	} {
		client := kubetest.NewAPI(tc.now...)
		for program, want := range map[migration.Program][]string{migration.ControllerManager: tc.manager, migration.Driver: tc.driver} {
			if got, err := order.Regressions(t.Context(), client, program); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s, %s: got %q, %v; want %q", name, program, got, err, want)
			}
		}
	}
}

// TestBaseline_FailingServices: the last word counts, and only of Services that had an address.
func TestBaseline_FailingServices(t *testing.T) {
	began := time.Unix(1000, 0)
	event := func(id, name, reason string, after time.Duration) *v1.Event {
		return &v1.Event{
			ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: id}, InvolvedObject: v1.ObjectReference{Kind: "Service", Namespace: "team", Name: name},
			Reason: reason, Message: "quota", LastTimestamp: metav1.NewTime(began.Add(after)),
		}
	}
	repeated := event("7", "series", "SyncLoadBalancerFailed", -time.Minute)
	repeated.Series = &v1.EventSeries{LastObservedTime: metav1.NewMicroTime(began.Add(time.Second))}
	client := kubetest.NewAPI(
		service("bad", "192.0.2.1"), service("healed", "192.0.2.2"), service("early", "192.0.2.3"), service("never", ""), service("series", "192.0.2.4"),
		event("1", "bad", "EnsuredLoadBalancer", time.Second), event("2", "bad", "SyncLoadBalancerFailed", time.Minute),
		event("3", "healed", "EnsuredLoadBalancer", time.Minute), event("4", "healed", "SyncLoadBalancerFailed", time.Second),
		event("5", "early", "SyncLoadBalancerFailed", -time.Second), event("6", "never", "SyncLoadBalancerFailed", time.Second), repeated,
	)
	order, err := migration.TakeBaseline(t.Context(), client)
	must(t, err)
	got, err := order.Failing(t.Context(), client, began)
	if want := []string{"Service team/bad: quota", "Service team/series: quota"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// TestWhoLeads: the lease that the flags name, as long as somebody renews it.
func TestWhoLeads(t *testing.T) {
	lease := func(name string, age time.Duration) *coordinationv1.Lease {
		holder, seconds, renewed := "node-1", int32(15), metav1.NewMicroTime(time.Now().Add(-age))
		return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name}, Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, RenewTime: &renewed}}
	}
	for name, tc := range map[string]struct {
		flag, holder string
		elects       bool
	}{
		"the usual one":  {"--v=2", "node-1", true},
		"an old one":     {"--leader-elect-resource-name=stale", "", true},
		"one without":    {"--leader-elect-resource-name=none", "", true},
		"nobody elected": {"--leader-elect=false", "", false},
	} {
		client := kubetest.NewAPI(lease("cloud-controller-manager", time.Second), lease("stale", time.Hour), ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider, tc.flag}}))
		found := only(t, client).Lease()
		if (found != nil) != tc.elects {
			t.Errorf("%s: got %+v", name, found)
		}
		if found == nil {
			continue
		}
		if holder, err := found.Holder(t.Context(), client); err != nil || holder != tc.holder {
			t.Errorf("%s: got %q, %v; want %q", name, holder, err, tc.holder)
		}
	}
}
