package cleanup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// unmarked is a cluster of openstack-cloud-controller-manager with the default name.
var unmarked = owner.Cluster{Name: "kubernetes"}

// serviceWithMembers is service with the servers of the stack as members.
func (w *tenant) serviceWithMembers(s *tooltest.Stack, c owner.Cluster, name string) simulator.LoadBalancerState {
	b := w.Service(s, c, name)
	w.addMembers(b.Pools[0].ID, s)
	return b
}

func (w *tenant) addMembers(poolID string, s *tooltest.Stack) {
	for _, server := range s.Servers {
		w.Cloud.AddMember(poolID, simulator.Attributes{"address": server.Addresses[0], "protocol_port": 30080, "subnet_id": s.Net.SubnetIDs[0]})
	}
}

// shareWithMembers is share with a pool of the servers of the stack.
func (w *tenant) shareWithMembers(id, tag string, port int, s *tooltest.Stack) {
	w.Share(id, tag, port)
	pool := w.Cloud.AddPool(id, simulator.Attributes{"name": owner.PartName("pool", 0, tag), "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "tags": []string{tag}})
	w.addMembers(pool, s)
}

// successor boots a server of a new cluster in the network of an old one, with its route and pair.
func (w *tenant) successor(old *tooltest.Stack, address string) *tooltest.Stack {
	const pods = "10.244.9.0/24"
	server := w.Cloud.AddServer(simulator.ServerSpec{Name: "next-0", Networks: []simulator.NIC{{NetworkID: old.Net.ID, FixedIPs: []string{address}}}})
	w.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: pods})
	w.Cloud.SetRoutes(old.Router, append(w.Cloud.Router(old.Router).Routes, simulator.RouteState{Destination: pods, NextHop: address}))
	return &tooltest.Stack{Net: old.Net, Router: old.Router, Servers: []simulator.Server{server}}
}

// startManager gives the cluster a controller manager with a ready Pod.
func (w *living) startManager() {
	w.T.Helper()
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Image: tooltest.OldManager, Args: []string{"/bin/openstack-cloud-controller-manager"}}}}}
	pod.Namespace, pod.Name = "kube-system", "manager"
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}
	w.Kube.PrependReactor("list", "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, &v1.PodList{Items: []v1.Pod{*pod}}, nil
	})
}

func (w *tenant) useKubeconfigOf(server *httptest.Server) {
	w.T.Setenv("KUBECONFIG", w.WriteFile("kubeconfig", `{"apiVersion": "v1", "kind": "Config", "current-context": "prod",
		"clusters": [{"name": "x", "cluster": {"server": "`+server.URL+`"}}], "contexts": [{"name": "prod", "context": {"cluster": "x"}}]}`))
}

func TestCleanup_ShowsAgeAndServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old := w.AddStack("old", "192.168.11.0/24", "10.244", 2)
		w.serviceWithMembers(old, blue, "web")
		w.serviceWithMembers(w.AddStack("new", "192.168.12.0/24", "10.244", 3), green, "web")
		w.Die(old)
		for want, options := range map[string]Options{
			`(?s)AGE +SERVERS.*blue +\d+s +0 .*green +\d+s +3 .*new-0, new-1, new-2`: {},
			`(?s)"created": "2.*"servers": \[\].*"new-0"`:                            {JSON: true},
			`is \d+s old and has no servers`:                                         {ClusterID: blue.UID},
			`is \d+s old and has 3 servers: new-0`:                                   {ClusterID: green.UID},
		} {
			if _, out := w.cleanup(options); !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("no %s in\n%s", want, out)
			}
		}
	})
}

func TestCleanup_RefusesManagerOfKubeconfig(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
	w.Service(s, blue, "web")
	api := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/api/v1/namespaces/kube-system":
			fmt.Fprintf(out, `{"metadata": {"uid": %q}}`, blue.UID)
		case strings.HasSuffix(r.URL.Path, "/leases/cloud-controller-manager"):
			fmt.Fprintf(out, `{"spec": {"holderIdentity": "a", "leaseDurationSeconds": 15, "renewTime": %q}}`, time.Now().Format("2006-01-02T15:04:05.000000Z07:00"))
		default:
			out.WriteHeader(http.StatusForbidden)
		}
	}))
	defer api.Close()
	w.useKubeconfigOf(api)
	if _, out := w.cleanup(Options{}); !strings.Contains(out, "context prod") {
		t.Errorf("the list does not mark the cluster:\n%s", out)
	}
	if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != exitRemaining || len(w.BalancerNames()) != 1 {
		t.Errorf("running: got exit code %d and\n%s", code, out)
	}
	api.Close() // on loopback, this looks like a closed tunnel
	if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != exitRemaining || len(w.BalancerNames()) != 1 {
		t.Errorf("unreachable, with a server: got exit code %d and\n%s", code, out)
	}
	w.Die(s)
	if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 0 || len(w.BalancerNames()) != 0 {
		t.Errorf("unreachable: got exit code %d and\n%s", code, out)
	}
}

func TestCleanup_RunningClusterInKubeconfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			options         Options
			code, balancers int
		}{
			"its ID":         {Options{ClusterID: blue.UID}, exitRemaining, 3},
			"its ID, forced": {Options{ClusterID: blue.UID, Force: true}, 0, 2},
			"another ID":     {Options{ClusterID: green.UID}, 0, 2},
			"a name":         {Options{ClusterName: "kubernetes", ByName: true}, exitRemaining, 3},
			"a CIDR":         {Options{CIDRs: podCIDRs}, exitRemaining, 3},
		} {
			w := newBubbleLiving(t)
			w.ConfigureRouter(w.Stack)
			w.project().serviceWithMembers(w.Stack, blue, "mail")
			w.Service(w.Stack, unmarked, "web")
			w.Service(&tooltest.Stack{Net: w.Stack.Net}, green, "web")
			w.startManager()
			code, out := w.cleanupWithKubeconfig(c.options)
			if code != c.code || len(w.BalancerNames()) != c.balancers || len(w.Cloud.Router(w.Stack.Router).Routes) != 2 {
				t.Errorf("%s: got exit code %d and\n%s", name, code, out)
			}
		}
	})
}

// A script stops the controller manager, cleans up, and only then deletes the servers.
func TestCleanup_BeforeServersAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			cluster      owner.Cluster
			inKubeconfig bool
		}{
			"by ID":                                  {blue, false},
			"by ID, in the kubeconfig":               {blue, true},
			"by the name of its servers":             {owner.Cluster{Name: "blue"}, false},
			"by the default name, in the kubeconfig": {unmarked, true},
		} {
			w := newBubbleLiving(t)
			w.ConfigureRouter(w.Stack)
			workers := &tooltest.Stack{Net: w.Stack.Net, Servers: w.Stack.Servers[1:]}
			b := w.project().serviceWithMembers(workers, c.cluster, "web")
			w.project().shareWithMembers(b.ID, "kube_service_"+c.cluster.Name+"_shop_guest", 81, workers)
			run, options := w.project().cleanup, Options{ClusterID: c.cluster.UID, CIDRs: podCIDRs, Yes: true}
			if c.inKubeconfig {
				run = w.cleanupWithKubeconfig
			}
			if c.cluster.UID == "" {
				options.ClusterName, options.ByName = c.cluster.Name, true
			}
			code, out := run(options)
			left := len(w.BalancerNames()) + len(w.GroupNames()) + len(w.Cloud.FloatingIPs()) + len(w.Cloud.Router(w.Stack.Router).Routes)
			if code != 0 || left > 0 {
				t.Errorf("%s: got exit code %d and\n%s", name, code, out)
			}
		}
	})
}

func TestCleanup_SparesSuccessorsRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, hasService := range []bool{false, true} {
			w := newBubbleTenant(t, simulator.Options{})
			old := w.AddStack("blue", "192.168.11.0/24", "10.244", 2)
			w.ConfigureRouter(old)
			w.serviceWithMembers(old, blue, "web")
			w.Die(old)
			next := w.successor(old, "192.168.11.99")
			options := Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true}
			if hasService {
				w.serviceWithMembers(next, green, "web")
				options.Router = old.Router
			}
			_, out := w.cleanup(options)
			routes, pairs := w.Cloud.Router(old.Router).Routes, w.Cloud.Port(next.Servers[0].PortIDs[0]).AllowedAddressPairs
			if len(routes) != 1 || len(pairs) != 1 || !strings.Contains(out, "next-0") {
				t.Errorf("got routes %v, pairs %v and\n%s", routes, pairs, out)
			}
		}
	})
}

// The members of the old load balancer now lead to a server of the next cluster.
func TestCleanup_ReusedAddressProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		old := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.serviceWithMembers(old, blue, "web")
		w.Die(old)
		time.Sleep(time.Hour)
		next := w.successor(old, old.Servers[0].Addresses[0])
		w.Cloud.AttachVolumeOutOfBand(next.Servers[0].ID, w.Volume("attached", "prod"))
		w.Volume("detached", "prod")
		w.purge(func() {})
		if len(w.VolumeNames()) != 2 || len(w.BalancerNames()) != 0 {
			t.Errorf("got volumes %v and load balancers %v", w.VolumeNames(), w.BalancerNames())
		}
	})
}

func TestCleanup_ByNameSparesNeighbour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, orphans := range []bool{false, true} {
			w := newBubbleLiving(t)
			neighbour := w.AddStack("other", "192.168.12.0/24", "10.245", 2)
			w.project().serviceWithMembers(w.Stack, unmarked, "old")
			theirs := w.project().serviceWithMembers(neighbour, unmarked, "theirs")
			w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, Description: owner.FloatingIPPrefix + "shop/idle from cluster kubernetes"})
			mine := w.Cloud.AddLoadBalancer(simulator.Attributes{"name": "mine", "vip_subnet_id": w.Stack.Net.SubnetIDs[0]})
			w.project().shareWithMembers(mine.ID, "kube_service_kubernetes_shop_a", 81, w.Stack)
			w.project().shareWithMembers(mine.ID, "kube_service_kubernetes_shop_b", 82, neighbour)
			run := func() (int, string) {
				return w.removeOrphans(func(o *Options) { o.ClusterName, o.ByName = unmarked.Name, true })
			}
			if !orphans {
				w.Die(w.Stack)
				run = func() (int, string) {
					return w.project().cleanup(Options{ClusterName: unmarked.Name, ByName: true, Yes: true})
				}
			}
			for range 2 {
				code, out := run()
				got := slices.Concat(w.BalancerNames(), w.GroupNames(), w.Cloud.LoadBalancer(mine.ID).Tags)
				if want := []string{theirs.Name, "mine", "theirs", "kube_service_kubernetes_shop_b"}; !slices.Equal(got, want) {
					t.Errorf("orphans %v: got %v, want %v", orphans, got, want)
				}
				if code != exitRemaining || len(w.Cloud.FloatingIPs()) != 2 || !strings.Contains(out, "other-0") {
					t.Errorf("orphans %v: got exit code %d and\n%s", orphans, code, out)
				}
			}
		}
	})
}

// Were the dead cluster's objects removed, a second run would take the living cluster for the selected one.
func TestCleanup_ByNameRefusesTwins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old, cluster := w.AddStack("blue", "192.168.11.0/24", "10.244", 1), owner.Cluster{Name: "blue"}
		w.serviceWithMembers(old, cluster, "web")
		w.Die(old)
		w.serviceWithMembers(w.AddStack("blue", "192.168.12.0/24", "10.244", 1), cluster, "web")
		if code, out := w.cleanup(Options{ClusterName: "blue", ByName: true, Yes: true}); code != exitRemaining || len(w.BalancerNames()) != 2 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_MembersUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.serviceWithMembers(s, blue, "web")
		theirs := w.serviceWithMembers(s, unmarked, "web")
		w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/pools/*/members", Kind: simulator.FailBefore, Status: http.StatusForbidden})
		_, out := w.cleanup(Options{ClusterID: blue.UID, ClusterName: unmarked.Name, ByName: true, Yes: true})
		if !slices.Equal(w.BalancerNames(), []string{theirs.Name}) || len(w.GroupNames()) != 1 {
			t.Errorf("got %v and\n%s", w.BalancerNames(), out)
		}
	})
}

// The first run removes the load balancers, which were the proof that the cluster is dead.
func TestCleanup_RepeatedSparesSuccessorsRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old := w.AddStack("blue", "192.168.11.0/24", "10.244", 2)
		w.ConfigureRouter(old)
		w.serviceWithMembers(old, blue, "web")
		w.Die(old)
		w.successor(old, "192.168.11.99")
		for run := range 2 {
			if _, out := w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true}); len(w.Cloud.Router(old.Router).Routes) != 1 {
				t.Errorf("run %d: got\n%s", run, out)
			}
		}
	})
}

// Nothing shows whose the guest's servers are: the load balancer's own Service has neither members nor a security group.
func TestCleanup_GuestOnLivingServersStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		name, subnet := blue.BalancerName(shopWeb), w.AddStack("blue", "192.168.11.0/24", "10.244", 0).Net.SubnetIDs[0]
		b := w.Cloud.AddLoadBalancer(simulator.Attributes{"name": name, "tags": []string{name, blue.Tag()}, "vip_subnet_id": subnet})
		w.shareWithMembers(b.ID, "kube_service_blue_shop_guest", 81, w.AddStack("other", "192.168.12.0/24", "10.245", 1))
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != exitRemaining || len(w.Cloud.LoadBalancer(b.ID).Listeners) != 1 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}
