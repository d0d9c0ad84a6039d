package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	networking "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
)

type world struct {
	cloud   *cloudtest.Cloud
	kube    *fake.Clientset
	servers []simulator.Server
}

func newWorld(objects ...runtime.Object) *world {
	w := &world{cloud: cloudtest.New(simulator.Options{}), kube: kubetest.NewAPI(objects...)}
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	w.servers = []simulator.Server{w.cloud.Boot("a"), w.cloud.Boot("b")}
	return w
}

func (w *world) snapshot(t *testing.T, o snapshot.Options) *snapshot.Snapshot {
	client := cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{MaxAttempts: 1})
	o.Kubernetes, o.Cloud, o.Cinder = w.kube, client, storage.New(client.Session(), storage.Options{})
	return snapshot.New(o)
}

// inBothScopes runs a test with reads of single objects, and with lists of all.
func inBothScopes(t *testing.T, test func(*testing.T, snapshot.Options)) {
	for name, whole := range map[string]bool{"narrow": false, "whole": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, snapshot.Options{Whole: whole}) })
		})
	}
}

func value[T any](t *testing.T, r snapshot.Result[T]) T {
	t.Helper()
	if r.Err != nil {
		t.Fatal(r.Err)
	}
	return r.Value
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func meta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func podNames(pods []v1.Pod) string {
	return strings.Join(lists.Map(pods, func(p v1.Pod) string { return p.Name }), " ")
}

func TestOnce_OneCallForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.cloud.SetLatency(simulator.LatencyProfile{Read: time.Second})
		s := w.snapshot(t, snapshot.Options{})
		read := func() { expect(t, "subnets", len(s.Subnets(t.Context()).Value), 2) }
		snapshot.Together(read, read, read)
		read()
		expect(t, "calls", w.cloud.Count("GET /v2.0/subnets"), 1)
	})
}

func TestFailures_StopNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/ports", Kind: simulator.FailBefore, Status: 403})
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/subnets", Kind: simulator.Hang})
		s := w.snapshot(t, snapshot.Options{Timeout: time.Second})
		s.Kubernetes = nil
		ctx := t.Context()
		expect(t, "ports are forbidden", cloud.Forbidden(s.Ports(ctx).Err), true)
		expect(t, "subnets time out", snapshot.TimedOut(s.Subnets(ctx).Err), true)
		expect(t, "nodes", s.Nodes(ctx).Err, snapshot.ErrNoCluster)
		expect(t, "cluster UID", s.ClusterUID(ctx).Err, snapshot.ErrNoCluster)
		expect(t, "servers", len(value(t, s.Servers(ctx))), 2)
		parts := lists.Map(s.Failures(), func(f snapshot.Failure) string { return f.Part })
		expect(t, "failures", strings.Join(parts, ", "), "cluster UID, nodes, ports, subnets")
	})
}

func TestPaged_ReadsAllPagesOrNone(t *testing.T) {
	for _, lastPage := range []error{nil, errors.New("expired")} {
		api := fake.NewSimpleClientset()
		api.PrependReactor("list", "nodes", func(a kubetesting.Action) (bool, runtime.Object, error) {
			asked := a.(kubetesting.ListActionImpl).ListOptions
			page := &v1.NodeList{Items: make([]v1.Node, asked.Limit)}
			if asked.Continue != "" {
				return true, page, lastPage
			}
			page.Continue = "second"
			return true, page, nil
		})
		got := snapshot.New(snapshot.Options{Kubernetes: api, Paged: true}).Nodes(t.Context())
		expect(t, "error", errors.Is(got.Err, lastPage), true)
		expect(t, "nodes", len(got.Value), map[bool]int{true: 1000}[lastPage == nil])
	}
}

func TestAwait_EndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got := snapshot.Begin(ctx, func(context.Context) (int, error) {
			time.Sleep(time.Minute)
			return 1, nil
		}).Await(ctx)
		expect(t, "error", got.Err, snapshot.ErrNoAnswer)
		expect(t, "deadline", errors.Is(got.Err, context.DeadlineExceeded), true)
		time.Sleep(time.Minute)
	})
}

func TestPods_ByLabelNodeAndClaim(t *testing.T) {
	pod := func(namespace, name, node string, phase v1.PodPhase, having labels.Set) *v1.Pod {
		p := &v1.Pod{ObjectMeta: meta(namespace, name), Spec: v1.PodSpec{NodeName: node}, Status: v1.PodStatus{Phase: phase}}
		p.Labels = having
		p.Spec.Volumes = []v1.Volume{
			{Name: "data", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}},
			{Name: "tmp", VolumeSource: v1.VolumeSource{Ephemeral: &v1.EphemeralVolumeSource{}}},
		}
		return p
	}
	inBothScopes(t, func(t *testing.T, o snapshot.Options) {
		s := newWorld(
			pod("shop", "front", "a", v1.PodRunning, labels.Set{"app": "web", "tier": "front"}),
			pod("shop", "job", "b", v1.PodSucceeded, labels.Set{"app": "web"}),
			pod("test", "other", "a", v1.PodRunning, labels.Set{"app": "web", "tier": "front"}),
		).snapshot(t, o)
		ctx := t.Context()
		expect(t, "two labels", podNames(value(t, s.Pods(ctx, "shop", labels.Set{"app": "web", "tier": "front"}))), "front")
		expect(t, "all namespaces", podNames(value(t, s.Pods(ctx, "", labels.Set{"tier": "front"}))), "front other")
		expect(t, "one of two values", podNames(value(t, s.PodsWithOneOf(ctx, "test", "tier", []string{"back", "front"}))), "other")
		expect(t, "no label", podNames(value(t, s.Pods(ctx, "shop", nil))), "front job")
		expect(t, "node", podNames(value(t, s.PodsOn(ctx, "a"))), "front other")
		expect(t, "claim", podNames(value(t, s.PodsUsing(ctx, "shop", "data"))), "front")
		expect(t, "ephemeral claim", podNames(value(t, s.PodsUsing(ctx, "shop", "front-tmp"))), "front")
	})
}

func TestWorkloads_ByLabelsOfPods(t *testing.T) {
	inBothScopes(t, func(t *testing.T, o snapshot.Options) {
		web := v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels.Set{"app": "web"}}}
		s := newWorld(
			&appsv1.Deployment{ObjectMeta: meta("shop", "front"), Spec: appsv1.DeploymentSpec{Template: web}},
			&appsv1.Deployment{ObjectMeta: meta("shop", "other")},
			&appsv1.StatefulSet{ObjectMeta: meta("shop", "back"), Spec: appsv1.StatefulSetSpec{Template: web, Replicas: new(int32(0))}},
		).snapshot(t, o)
		found := lists.Map(value(t, s.Workloads(t.Context(), "shop", web.Labels)), func(w snapshot.Workload) string { return fmt.Sprint(w.Kind, "/", w.Name, "=", w.Replicas) })
		expect(t, "workloads", strings.Join(found, " "), "Deployment/front=1 StatefulSet/back=0")
	})
}

func TestObjects_OfOneNamespaceOrName(t *testing.T) {
	inBothScopes(t, func(t *testing.T, o snapshot.Options) {
		web := &v1.Service{ObjectMeta: meta("shop", "web")}
		slice := &discovery.EndpointSlice{ObjectMeta: meta("shop", "web-1")}
		slice.Labels = map[string]string{discovery.LabelServiceName: "web"}
		attachment := &storagev1.VolumeAttachment{ObjectMeta: meta("", "csi-1")}
		attachment.Spec.Source.PersistentVolumeName = new("pv")
		s := newWorld(
			web, slice, attachment, &v1.Service{ObjectMeta: meta("test", "web")}, kubetest.NewNode("a"),
			&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: "blue"}}, &v1.ConfigMap{ObjectMeta: meta("shop", "settings")},
			&v1.PersistentVolumeClaim{ObjectMeta: meta("shop", "data")}, &v1.PersistentVolume{ObjectMeta: meta("", "pv")},
			&networking.NetworkPolicy{ObjectMeta: meta("test", "closed")}, &coordination.Lease{ObjectMeta: meta("shop", "leader")},
			&storagev1.StorageClass{ObjectMeta: meta("", "fast")},
		).snapshot(t, o)
		ctx := t.Context()
		expect(t, "cluster UID", value(t, s.ClusterUID(ctx)), "blue")
		expect(t, "node", value(t, s.Node(ctx, "a")).Name, "a")
		expect(t, "missing node", value(t, s.Node(ctx, "z")), nil)
		expect(t, "Service", value(t, s.Service(ctx, "test", "web")).Namespace, "test")
		expect(t, "Services", len(value(t, s.Services(ctx, ""))), 2)
		expect(t, "EndpointSlices", len(value(t, s.Endpoints(ctx, web))), 1)
		expect(t, "policies", len(value(t, s.Policies(ctx, "shop"))), 0)
		expect(t, "leases", len(value(t, s.Leases(ctx, "shop"))), 1)
		expect(t, "ConfigMap", value(t, s.ConfigMap(ctx, "shop", "settings")).Name, "settings")
		expect(t, "claim", value(t, s.Claim(ctx, "shop", "data")).Name, "data")
		expect(t, "claims", len(value(t, s.Claims(ctx, "test"))), 0)
		expect(t, "volume", value(t, s.PersistentVolume(ctx, "pv")).Name, "pv")
		expect(t, "volumes", len(value(t, s.PersistentVolumes(ctx))), 1)
		expect(t, "classes", len(value(t, s.Classes(ctx))), 1)
		expect(t, "attachments", len(value(t, s.Attachments(ctx, "pv"))), 1)
	})
}

func TestWarnings_OfThisObjectLatestFirst(t *testing.T) {
	inBothScopes(t, func(t *testing.T, o snapshot.Options) {
		event := func(name, kind string, uid types.UID, age time.Duration) *v1.Event {
			return &v1.Event{
				ObjectMeta: meta("default", name), Type: kind, LastTimestamp: metav1.NewTime(time.Now().Add(-age)),
				InvolvedObject: v1.ObjectReference{Kind: "Node", Name: "a", UID: uid},
			}
		}
		s := newWorld(
			event("by-name", "Warning", "a", time.Hour), event("by-uid", "Warning", "new", time.Minute), event("no-uid", "Warning", "", time.Second),
			event("predecessor", "Warning", "old", 0), event("normal", "Normal", "new", 0),
		).snapshot(t, o)
		found := value(t, s.Warnings(t.Context(), "Node", &metav1.ObjectMeta{Name: "a", UID: "new"}))
		expect(t, "events", strings.Join(lists.Map(found, func(e v1.Event) string { return e.Name }), " "), "no-uid by-uid by-name")
	})
}

func TestNetwork_LookUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: w.servers[0].PortIDs[0]})
		s, ctx := w.snapshot(t, snapshot.Options{}), t.Context()
		expect(t, "router", value(t, s.RoutersOn(ctx, w.cloud.Nodes.SubnetIDs[0]))[0].ID, w.cloud.RouterID)
		expect(t, "missing router", value(t, s.Router(ctx, missing)), nil)
		expect(t, "only router", s.OnlyRouter(ctx), w.cloud.RouterID)
		expect(t, "foreign router", s.ForeignRouter(ctx, "", w.cloud.Nodes.SubnetIDs), "")
		expect(t, "listed port", value(t, s.PortGone(ctx, w.servers[0].PortIDs[0])), false)
		expect(t, "missing port", value(t, s.PortGone(ctx, missing)), true)
		expect(t, "floating IP", value(t, s.FloatingIP(ctx, ip.Address)).ID, ip.ID)
		expect(t, "floating IPs of a port", len(value(t, s.FloatingIPsOn(ctx, w.servers[1].PortIDs[0]))), 0)
		expect(t, "groups", len(value(t, s.GroupsNamed(ctx, "default"))), 1)
		expect(t, "quota", value(t, s.NetworkQuotas(ctx))["floatingip"].Used, 1)
	})
}

const missing = "99999999-9999-4999-8999-999999999999"

func TestParts_OfOneBalancer(t *testing.T) {
	inBothScopes(t, func(t *testing.T, o snapshot.Options) {
		w := newWorld()
		var ids []string
		for port := range 3 {
			ids = append(ids, w.cloud.AddLoadBalancer(simulator.Attributes{
				"vip_subnet_id": w.cloud.Nodes.SubnetIDs[0],
				"listeners": []simulator.Attributes{{"protocol": "TCP", "protocol_port": 80 + port, "default_pool": simulator.Attributes{
					"name": "pool", "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": []simulator.Attributes{{"address": "10.0.0.9", "protocol_port": 30000 + port}},
				}}},
			}).ID)
		}
		s, ctx := w.snapshot(t, o), t.Context()
		for i, id := range ids {
			expect(t, "load balancer", value(t, s.Balancers(ctx, id))[0].ID, id)
			parts := s.Parts(ctx, id)
			expect(t, "listener", value(t, parts.Listeners)[0].Port, 80+i)
			expect(t, "member", value(t, parts.Members)[value(t, parts.Pools)[0].ID][0].Port, 30000+i)
			expect(t, "listed", s.ListsBalancer(ctx, id), true)
		}
		expect(t, "missing load balancer", len(value(t, s.Balancers(ctx, missing))), 0)
		expect(t, "missing monitor", value(t, s.Monitor(ctx, missing)), nil)
		expect(t, "missing one listed", s.ListsBalancer(ctx, missing), false)
	})
}

func TestServersAndVolumes_GoneIsNoError(t *testing.T) {
	inBothScopes(t, func(t *testing.T, o snapshot.Options) {
		w := newWorld()
		id := w.cloud.AddVolume(simulator.VolumeSpec{Name: "data"})
		s, ctx := w.snapshot(t, o), t.Context()
		expect(t, "server", value(t, s.Server(ctx, w.servers[1].ID, false)).Name, "b")
		expect(t, "server by name", value(t, s.ServersNamed(ctx, "a"))[0].ID, w.servers[0].ID)
		expect(t, "missing server", value(t, s.Server(ctx, missing, false)), nil)
		expect(t, "volume", value(t, s.Volume(ctx, id)).Name, "data")
		expect(t, "missing volume", value(t, s.Volume(ctx, missing)), nil)
		expect(t, "failures", len(s.Failures()), 0)
	})
}
