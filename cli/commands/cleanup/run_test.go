package cleanup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/gophercloud/gophercloud/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// A cluster's machines are gone, its load balancer, address and routes are not:
// Neutron refuses to delete the network. After the cleanup it goes whole.
func TestCleanup_UnblocksStackDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, neutron := range []struct{ atomic, asOVN bool }{{true, false}, {false, false}, {true, true}, {false, true}} {
			w := newBubbleTenant(t, simulator.Options{AtomicRoutes: &neutron.atomic})
			if neutron.asOVN {
				w.Cloud.ListAsOVN()
			}
			s := w.AddStack("blue", "192.168.11.0/24", "10.244", 3)
			w.Service(s, blue, "web")
			w.Service(s, blue, "mail")
			w.Die(s)
			for i, err := range w.Unstack(s) {
				if !gophercloud.ResponseCodeIs(err, http.StatusConflict) {
					t.Fatalf("delete %d of the stack before the cleanup: got %v, want it refused", i, err)
				}
			}
			code, out := w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs})
			if code != exitRemaining || !strings.Contains(out, "10.244.1.0/24 via") || !strings.Contains(out, "no such server") || !strings.Contains(out, "Add --yes") {
				t.Fatalf("without --yes: got exit code %d and\n%s", code, out)
			}
			if len(w.BalancerNames()) != 2 {
				t.Fatal("it removed something without --yes")
			}
			if code, out = w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true}); code != 0 {
				t.Fatalf("with --yes: got exit code %d and\n%s", code, out)
			}
			if left := append(w.BalancerNames(), w.GroupNames()...); len(left)+len(w.Cloud.FloatingIPs()) > 0 {
				t.Errorf("left: %v, %v", left, w.Cloud.FloatingIPs())
			}
			for i, err := range w.Unstack(s) {
				if err != nil {
					t.Errorf("delete %d of the stack after the cleanup: %v", i, err)
				}
			}
			if code, out = w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true}); code != 0 || !strings.Contains(out, "Nothing is left.") {
				t.Errorf("again: got exit code %d and\n%s", code, out)
			}
		}
	})
}

// Of two clusters with the same pod CIDR and servers that go on running, one is
// removed; nothing of the other changes, nor what a user made.
func TestCleanup_OtherClusterUntouched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old, other := w.AddStack("blue", "192.168.11.0/24", "10.244", 2), w.AddStack("green", "192.168.12.0/24", "10.244", 2)
		w.Service(old, blue, "web")
		kept := w.Service(other, green, "web2")
		w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, PortID: old.Servers[0].PortIDs[0], Description: "bastion"})
		w.Cloud.SetRoutes(old.Router, append(w.Cloud.Router(old.Router).Routes, simulator.RouteState{Destination: "172.30.0.0/16", NextHop: old.Servers[0].Addresses[0]}))
		before := w.Cloud.Router(other.Router)

		if code, out := w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true}); code != exitRemaining || !strings.Contains(out, "--router") {
			t.Fatalf("two routers have such routes: got exit code %d and\n%s", code, out)
		}
		code, out := w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Router: old.Router, Yes: true})
		if code != 0 || !strings.Contains(out, "server blue-0") {
			t.Fatalf("got exit code %d and\n%s", code, out)
		}
		if diff := cmp.Diff([]string{kept.Name}, w.BalancerNames()); diff != "" {
			t.Errorf("load balancers (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"web2"}, w.GroupNames()); diff != "" {
			t.Errorf("security groups (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(before, w.Cloud.Router(other.Router)); diff != "" {
			t.Errorf("the other router changed (-want +got):\n%s", diff)
		}
		want := []simulator.RouteState{{Destination: "172.30.0.0/16", NextHop: old.Servers[0].Addresses[0]}}
		if diff := cmp.Diff(want, w.Cloud.Router(old.Router).Routes); diff != "" {
			t.Errorf("routes (-want +got):\n%s", diff)
		}
		if pairs := w.Cloud.Port(old.Servers[1].PortIDs[0]).AllowedAddressPairs; len(pairs) != 0 {
			t.Errorf("the old cluster's server still has %v", pairs)
		}
		if pairs := w.Cloud.Port(other.Servers[1].PortIDs[0]).AllowedAddressPairs; len(pairs) != 1 {
			t.Errorf("the other cluster's server has %v", pairs)
		}
		if len(w.Cloud.FloatingIPs()) != 2 {
			t.Errorf("got floating IPs %v, want the other cluster's and the user's", w.Cloud.FloatingIPs())
		}
	})
}

// The old cluster's routes are gone already, and the only router with such routes is
// its neighbour's.
func TestCleanup_RouterInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old, other := w.AddStack("blue", "192.168.11.0/24", "10.244", 0), w.AddStack("green", "192.168.12.0/24", "10.244", 2)
		w.Service(old, blue, "web")
		before := w.Cloud.Router(other.Router)
		code, out := w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true})
		if code != exitRemaining || !strings.Contains(out, "--router") || !strings.Contains(out, other.Router) {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if diff := cmp.Diff(before, w.Cloud.Router(other.Router)); diff != "" {
			t.Errorf("the neighbour's router changed (-want +got):\n%s", diff)
		}
		if pairs := w.Cloud.Port(other.Servers[1].PortIDs[0]).AllowedAddressPairs; len(pairs) != 1 {
			t.Errorf("the neighbour's server has %v", pairs)
		}
		if code, out := w.cleanup(Options{CIDRs: podCIDRs, Router: other.Router, Yes: true}); code != 0 || len(w.Cloud.Router(other.Router).Routes) > 0 {
			t.Errorf("with --router: got exit code %d and\n%s", code, out)
		}
	})
}

// The router is gone with the cluster. Address pairs stay where another cluster is:
// on the subnets of a router that lives.
func TestCleanup_RouterGoneKeepsForeignPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old, other := w.AddStack("blue", "192.168.11.0/24", "10.244", 2), w.AddStack("green", "192.168.12.0/24", "10.244", 2)
		w.Cloud.SetRoutes(old.Router, nil)
		w.Unstack(old) // its subnet stays, since the servers are there
		code, out := w.cleanup(Options{CIDRs: podCIDRs, Router: old.Router, Yes: true})
		if code != 0 || !strings.Contains(out, "server blue-0") || strings.Contains(out, "server green-0") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if pairs := w.Cloud.Port(old.Servers[1].PortIDs[0]).AllowedAddressPairs; len(pairs) != 0 {
			t.Errorf("the old cluster's server still has %v", pairs)
		}
		if pairs := w.Cloud.Port(other.Servers[1].PortIDs[0]).AllowedAddressPairs; len(pairs) != 1 {
			t.Errorf("the other cluster's server has %v", pairs)
		}
	})
}

// An admin sees the routers of all projects. Those of others are left alone.
func TestCleanup_AdminStaysInProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		foreign := w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "foreign", Subnets: []string{"192.168.13.0/24"}, ProjectID: "other"})
		router := w.Cloud.AddRouter(simulator.RouterSpec{Name: "foreign", SubnetIDs: foreign.SubnetIDs, ProjectID: "other"})
		w.Cloud.SetRoutes(router, []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: "192.168.13.9"}})
		w.AddStack("green", "192.168.12.0/24", "10.245", 1)
		w.Cloud.AddServer(simulator.ServerSpec{Name: "guest", Networks: []simulator.NIC{{NetworkID: foreign.ID}}}) // a network that both use
		w.becomeAdmin()
		if code, out := w.cleanup(Options{CIDRs: podCIDRs, Yes: true}); code != 0 || !strings.Contains(out, "Nothing is left") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if left := w.Cloud.Router(router).Routes; len(left) != 1 {
			t.Errorf("another project's router has %v", left)
		}
	})
}

// becomeAdmin gives the cloud.conf to an admin of the same project.
func (w *tenant) becomeAdmin() {
	w.T.Helper()
	text, err := os.ReadFile(w.Conf)
	if err != nil {
		w.T.Fatal(err)
	}
	user := simulator.UserSpec{Name: "operator", Password: "of-the-cloud", ProjectName: tooltest.Setting(string(text), "tenant-name"), Roles: []string{"admin"}}
	w.Cloud.AddUser(user)
	changed := append(text, fmt.Sprintf("username=%s\npassword=%s\n", user.Name, user.Password)...)
	if err := os.WriteFile(w.Conf, changed, 0o600); err != nil {
		w.T.Fatal(err)
	}
}

// What openstack-cloud-controller-manager left has a name but no identity: it goes only when asked for by
// name, and a cluster whose name begins alike is another.
func TestCleanup_ByNameWithoutIdentity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.Service(s, owner.Cluster{Name: "blue"}, "web")
		w.Service(s, owner.Cluster{Name: "blue_2"}, "web3")
		w.Service(s, blue, "mail") // the same name, and an identity
		if code, out := w.cleanup(Options{ClusterName: "blue"}); code != exitRemaining || !strings.Contains(out, "--by-name") {
			t.Errorf("without --by-name: got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{ClusterName: "blue", ByName: true, Yes: true}); code != 0 {
			t.Fatalf("got exit code %d and\n%s", code, out)
		}
		if diff := cmp.Diff([]string{"kube_service_blue_2_shop_web3", "kube_service_blue_shop_mail"}, w.BalancerNames()); diff != "" {
			t.Errorf("load balancers (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"mail", "web3"}, w.GroupNames()); diff != "" {
			t.Errorf("security groups (-want +got):\n%s", diff)
		}
	})
}

// TestCleanup_MigratedCluster: its load balancers carry its identity since it left
// openstack-cloud-controller-manager, and what that made beside them does not.
func TestCleanup_MigratedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		for _, name := range []string{"web", "mail"} {
			b := w.Service(s, owner.Cluster{Name: "blue"}, name)
			w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{b.Name, blue.Tag()}})
		}
		if code, out := w.cleanup(Options{ClusterName: "blue", ByName: true, Yes: true}); code != 0 || len(w.GroupNames()) != 2 {
			t.Errorf("a cluster that has an identity lost something by its name, got exit code %d and\n%s", code, out)
		}
		// It is cut off when the first load balancer is gone.
		w.Cloud.AddFault(simulator.Fault{Match: "DELETE /v2.0/floatingips/*", Kind: simulator.FailBefore, Status: 403})
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != exitFailed {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		w.Cloud.ClearFaults()
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if left := append(w.BalancerNames(), w.GroupNames()...); len(left)+len(w.Cloud.FloatingIPs()) > 0 {
			t.Errorf("left: %v, %+v", left, w.Cloud.FloatingIPs())
		}
	})
}

// TestCleanup_UserLoadBalancerReported: nothing there says which cluster it was.
func TestCleanup_UserLoadBalancerReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.Service(s, blue, "web")
		name := "kube_service_blue_shop_mail"
		w.Cloud.AddLoadBalancer(simulator.Attributes{"name": "mine", "tags": []string{name}, "vip_subnet_id": s.Net.SubnetIDs[0],
			"listeners": []simulator.Attributes{{"name": "x", "protocol": "TCP", "protocol_port": 25, "tags": []string{name}}}})
		code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true})
		if code != exitRemaining || !strings.Contains(out, "load balancer mine") || !strings.Contains(out, "--cluster-name blue --by-name") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{ClusterName: "blue", ByName: true, Yes: true}); code != 0 || len(w.Cloud.LoadBalancers()[0].Listeners) > 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_NoCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		if code, out := w.cleanup(Options{}); code != 0 || !strings.Contains(out, "No cluster has") {
			t.Errorf("an empty project: got exit code %d and\n%s", code, out)
		}
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.Service(s, blue, "web")
		w.Service(s, owner.Cluster{Name: "old"}, "web")
		code, out := w.cleanup(Options{JSON: true})
		var got struct{ Clusters []map[string]any }
		if err := json.Unmarshal([]byte(out), &got); err != nil || code != exitRemaining {
			t.Fatalf("got exit code %d, %v and\n%s", code, err, out)
		}
		want := []map[string]any{
			{"id": blue.UID, "names": []any{"blue"}, "loadBalancers": 1.0, "floatingIPs": 1.0, "securityGroups": 1.0},
			{"id": "", "names": []any{"old"}, "loadBalancers": 1.0, "floatingIPs": 1.0, "securityGroups": 1.0},
		}
		for _, cluster := range got.Clusters { // see TestCleanup_ShowsAgeAndServers
			delete(cluster, "created")
			delete(cluster, "servers")
		}
		if diff := cmp.Diff(want, got.Clusters); diff != "" {
			t.Errorf("clusters (-want +got):\n%s", diff)
		}
		if len(w.BalancerNames()) != 2 {
			t.Error("a list removed something")
		}
	})
}

// A load balancer that cannot be deleted keeps its address; all else goes.
func TestCleanup_FailedStepStopsDependents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		stuck := w.Service(s, blue, "web")
		w.Service(s, blue, "mail")
		w.Die(s)
		w.Cloud.AddFault(simulator.Fault{Match: "DELETE /v2/lbaas/loadbalancers/" + stuck.ID, Kind: simulator.FailBefore, Status: http.StatusForbidden})
		code, out := w.cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true, JSON: true})
		var got struct {
			Steps []struct{ Step, State, Error string }
		}
		if err := json.Unmarshal([]byte(out), &got); err != nil || code != 1 {
			t.Fatalf("got exit code %d, %v and\n%s", code, err, out)
		}
		states := map[string]int{}
		for _, s := range got.Steps {
			states[s.State]++
		}
		if states["failed"] != 1 || states["skipped"] != 1 || states["planned"] != 0 {
			t.Errorf("got %v in\n%s", states, out)
		}
		if diff := cmp.Diff([]string{stuck.Name}, w.BalancerNames()); diff != "" {
			t.Errorf("load balancers (-want +got):\n%s", diff)
		}
		if len(w.Cloud.FloatingIPs()) != 1 || len(w.GroupNames()) != 0 || len(w.Cloud.Router(s.Router).Routes) != 0 {
			t.Errorf("got floating IPs %v, groups %v, routes %v", w.Cloud.FloatingIPs(), w.GroupNames(), w.Cloud.Router(s.Router).Routes)
		}
	})
}

// On a load balancer that another cluster uses as well, only what is the
// cluster's goes, and the address stays.
func TestCleanup_SharedLoadBalancerKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 0)
		b := w.Service(s, blue, "web")
		theirs := "kube_service_green_shop_web"
		w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": append(b.Tags, theirs)})
		w.Cloud.AddListener(b.ID, simulator.Attributes{"name": owner.PartName("listener", 0, theirs), "protocol": "TCP", "protocol_port": 81, "tags": []string{theirs}})
		code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true})
		if code != exitRemaining || !strings.Contains(out, "it serves "+theirs) {
			t.Fatalf("got exit code %d and\n%s", code, out)
		}
		now := w.Cloud.LoadBalancer(b.ID)
		if len(now.Listeners) != 1 || now.Listeners[0].Port != 81 || len(now.Pools) != 0 {
			t.Errorf("got listeners %v, pools %v", now.Listeners, now.Pools)
		}
		if diff := cmp.Diff([]string{theirs}, now.Tags); diff != "" {
			t.Errorf("tags (-want +got):\n%s", diff)
		}
		if len(w.Cloud.FloatingIPs()) != 1 {
			t.Error("the shared address is gone")
		}
	})
}

// Octavia forgot a port when it refused a load balancer. It is listed, and goes
// on request, unless it is so young that its load balancer may not be fully created yet.
func TestStrayPorts_GoOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 0)
		b := w.Service(s, blue, "web")
		w.Cloud.AddPort(simulator.PortSpec{NetworkID: s.Net.ID, DeviceOwner: "Octavia", DeviceID: "lb-5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"})
		if code, out := w.cleanup(Options{ClusterID: green.UID, Yes: true}); code != 0 || !strings.Contains(out, "add --stray-ports") {
			t.Errorf("without --stray-ports: got exit code %d and\n%s", code, out)
		}
		code, out := w.cleanup(Options{StrayPorts: true, Yes: true})
		if code != 1 || !strings.Contains(out, "may not be fully created yet") {
			t.Errorf("a young port: got exit code %d and\n%s", code, out)
		}
		if strings.Contains(out, b.VIPPortID) {
			t.Errorf("the port of a load balancer that is there was named in\n%s", out)
		}
	})
}

// A cluster that lives is left alone: it would make everything again.
func TestCleanup_RunningClusterRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Service(w.Stack, blue, "web")
		if out := w.cleanedOnlyByForce(t); !strings.Contains(out, "Warning") {
			t.Errorf("no warning in\n%s", out)
		}
	})
}

// cleanedOnlyByForce says what a cleanup says that first refuses and then, with
// --force, removes the one load balancer.
func (w *living) cleanedOnlyByForce(t *testing.T) string {
	t.Helper()
	o := Options{Target: w.named(), ClusterID: blue.UID}
	if code, out := w.cleanupWithKubeconfig(o); code != exitRemaining || len(w.BalancerNames()) != 1 {
		t.Errorf("got exit code %d, load balancers %v and\n%s", code, w.BalancerNames(), out)
	}
	o.Force = true
	code, out := w.cleanupWithKubeconfig(o)
	if code != 0 || len(w.BalancerNames()) != 0 {
		t.Errorf("with --force: got exit code %d and\n%s", code, out)
	}
	return out
}

// An API server that answers with a refusal belongs to a cluster that lives. One
// that was never asked, for want of credentials, may live too.
func TestCleanup_UnidentifiedClusterRefused(t *testing.T) {
	resource := schema.GroupResource{Resource: "namespaces"}
	for name, refusal := range map[string]error{
		"forbidden":    apierrors.NewForbidden(resource, "kube-system", errors.New("no")),
		"unauthorized": apierrors.NewUnauthorized("expired"),
		"overloaded":   apierrors.NewTooManyRequests("later", 1),
		"failing":      apierrors.NewInternalError(errors.New("etcd")),
		"not trusted":  &url.Error{Op: "Get", URL: "https://cluster", Err: &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}},
		"not asked":    &url.Error{Op: "Get", URL: "https://cluster", Err: errors.New("getting credentials: exec: executable kubelogin not found")},
		"unknown here": &url.Error{Op: "Get", URL: "https://cluster", Err: &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", IsNotFound: true}}},
		"no way":       &url.Error{Op: "Get", URL: "https://cluster", Err: &net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}},
		"behind a VPN": &url.Error{Op: "Get", URL: "https://cluster", Err: &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}},
		"slow":         &url.Error{Op: "Get", URL: "https://cluster", Err: context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleLiving(t)
				w.Service(w.Stack, blue, "web")
				w.Kube.PrependReactor("get", "namespaces", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, refusal })
				w.cleanedOnlyByForce(t)
			})
		})
	}
}

// Nobody listens where the cluster was: it is gone.
func TestCleanup_ClusterGone(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
	was := httptest.NewServer(nil)
	was.Close()
	kubeconfig := w.WriteFile("kubeconfig", `{"apiVersion": "v1", "kind": "Config", "current-context": "x",
		"clusters": [{"name": "x", "cluster": {"server": "`+was.URL+`"}}], "contexts": [{"name": "x", "context": {"cluster": "x"}}]}`)
	if code, out := w.cleanup(Options{ClusterID: blue.UID, Target: connect.Options{Kubeconfig: kubeconfig}, Yes: true}); code != 0 || !strings.Contains(out, "is treated as deleted") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

// The name that the CSI driver writes proves nothing: the cluster that lives may
// have the same as the one that is gone.
func TestCleanup_RunningClusterKeepsVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Volume("pvc-1", "kubernetes")
		code, out := w.cleanupWithKubeconfig(Options{Target: w.named(), ClusterID: green.UID, VolumeCluster: "kubernetes", DeleteVolumes: true})
		if code != exitRemaining || len(w.VolumeNames()) != 1 {
			t.Errorf("got exit code %d, volumes %v and\n%s", code, w.VolumeNames(), out)
		}
	})
}

func TestOutcome_TextStaysText(t *testing.T) {
	var out bytes.Buffer
	failure := &task{state: failed, text: tooltest.Unruly, err: errors.New("denied")}
	report.Line(&out, "%s", failure.outcome(&report.Page{Colored: true}))
	tooltest.CheckOutput(t, "a failed step", out.String())
}

// Nothing but the whole word is a yes.
func TestConfirm_OnlyYes(t *testing.T) {
	for answer, want := range map[string]bool{"yes\n": true, "y\n": false, "\n": false, "": false, "no\n": false, "yes please\n": false} {
		var out bytes.Buffer
		if got := confirmed(t.Context(), strings.NewReader(answer), &out); got != want {
			t.Errorf("%q: got %v, want %v", answer, got, want)
		}
	}
}

// Ctrl-C at the question is a no, at once.
func TestConfirm_InterruptIsNo(t *testing.T) {
	in, keyboard := io.Pipe()
	defer func() { _ = keyboard.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if confirmed(ctx, in, io.Discard) {
		t.Error("nobody said yes")
	}
}

// What the controller manager itself makes is what the cleanup finds: all of it.
func TestCleanup_FindsAllCreated(t *testing.T) {
	w := newLiving(t)
	conf, err := os.ReadFile(w.Conf)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(w.Conf, append(conf, "\n[LoadBalancer]\nmanage-security-groups=true\ncreate-monitor=true\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Serve()
	if len(w.BalancerNames()) != 1 || len(w.Cloud.FloatingIPs()) != 1 || len(w.GroupNames()) != 1 {
		t.Fatalf("got %v, %v, %v; want one of each", w.BalancerNames(), w.Cloud.FloatingIPs(), w.GroupNames())
	}
	w.Die(w.Stack)
	if code, out := w.project().cleanup(Options{ClusterID: blue.UID, CIDRs: podCIDRs, Yes: true}); code != 0 {
		t.Fatalf("got exit code %d and\n%s", code, out)
	}
	if left := append(w.BalancerNames(), w.GroupNames()...); len(left)+len(w.Cloud.FloatingIPs()) > 0 {
		t.Errorf("left: %v, %v", left, w.Cloud.FloatingIPs())
	}
	for i, err := range w.Unstack(w.Stack) {
		if err != nil {
			t.Errorf("delete %d of the stack: %v", i, err)
		}
	}
}
