package cleanup

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

// tagRouter adds the tag that the cluster's controller manager would add for the first server of the stack.
func (w *tenant) tagRouter(s *tooltest.Stack, c owner.Cluster) {
	w.T.Helper()
	_, client := w.Client()
	if err := client.AddRouterTag(w.T.Context(), s.Router, owner.RouterTag{Cluster: c.UID, Server: s.Servers[0].ID}.String()); err != nil {
		w.T.Fatal(err)
	}
}

// taggedClusters returns the IDs of the clusters that have a tag on the router of the stack.
func (w *tenant) taggedClusters(s *tooltest.Stack) (ids []string) {
	w.T.Helper()
	_, client := w.Client()
	router, err := client.Router(w.T.Context(), s.Router)
	if err != nil {
		w.T.Fatal(err)
	}
	for _, tag := range owner.RouterTags(router.Tags) {
		ids = append(ids, tag.Cluster)
	}
	return ids
}

// routesAndPairsOf counts the routes on the router of the stack, and the address pairs of its servers.
func (w *tenant) routesAndPairsOf(s *tooltest.Stack) int {
	count := len(w.Cloud.Router(s.Router).Routes)
	for _, server := range s.Servers {
		count += len(w.Cloud.Port(server.PortIDs[0]).AllowedAddressPairs)
	}
	return count
}

// newTaggedCluster returns a project in which the cluster dead has three servers with routes, and a tag on the router.
func newTaggedCluster(t *testing.T) (*tenant, *tooltest.Stack) {
	w := newBubbleTenant(t, simulator.Options{})
	s := w.AddStack("old", "192.168.11.0/24", "10.244", 3)
	w.tagRouter(s, dead)
	return w, s
}

func removeRoutesOfDead() Options { return Options{ClusterID: dead.UID, CIDRs: podCIDRs, Yes: true} }

// A script stops the controller manager, and removes the routes before it deletes the servers.
func TestRouterTag_ProvesRoutesOfExistingServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, prepare := range map[string]func(*tenant, *tooltest.Stack){
			"router-id":    func(w *tenant, s *tooltest.Stack) { w.ConfigureRouter(s) },
			"no router-id": func(*tenant, *tooltest.Stack) {},
			"access rules": func(w *tenant, _ *tooltest.Stack) { w.Restrict() },
			"a neighbor with the same CIDR": func(w *tenant, _ *tooltest.Stack) {
				w.serviceWithMembers(w.AddStack("next", "192.168.12.0/24", "10.244", 1), alive, "web")
			},
			"the tag of a deleted predecessor": func(w *tenant, s *tooltest.Stack) {
				w.tagRouter(&tooltest.Stack{Router: s.Router, Servers: []simulator.Server{{ID: "deleted"}}}, alive)
			},
			"stopped servers": func(w *tenant, s *tooltest.Stack) {
				for _, server := range s.Servers {
					w.Cloud.SetServerStatus(server.ID, "SHUTOFF")
				}
			},
		} {
			w, s := newTaggedCluster(t)
			prepare(w, s)
			if code, out := w.cleanup(removeRoutesOfDead()); code != 0 || w.routesAndPairsOf(s) > 0 || slices.Contains(w.taggedClusters(s), dead.UID) {
				t.Errorf("%s: got exit code %d, tags of %v and\n%s", name, code, w.taggedClusters(s), out)
			}
		}
	})
}

// The successor has the same router and cloud.conf, and could not tag the router.
func TestRouterTag_SparesUntaggedSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, end := range map[string]func(*tenant, *tooltest.Stack){
			"servers deleted":       func(w *tenant, s *tooltest.Stack) { w.Die(s) },
			"only routes removed":   func(w *tenant, s *tooltest.Stack) { w.Cloud.SetRoutes(s.Router, nil) },
			"tagged server stopped": func(w *tenant, s *tooltest.Stack) { w.Cloud.SetServerStatus(s.Servers[0].ID, "SHUTOFF") },
			"a note of release 0.5": func(w *tenant, s *tooltest.Stack) {
				_, client := w.Client()
				err := client.Session().Send(t.Context(), session.Request{
					Op:      session.Operation{Name: "router_update", Method: http.MethodPut},
					Service: session.Service{Kind: "network", Version: "v2.0"},
					Path:    []string{"routers", s.Router},
					Body:    map[string]simulator.Attributes{"router": {"description": "ours [underlay: reused by another cluster]"}},
				})
				if err != nil {
					t.Fatal(err)
				}
			},
		} {
			w, old := newTaggedCluster(t)
			w.ConfigureRouter(old)
			end(w, old)
			next := w.successor(old, "192.168.11.99")
			for range 2 {
				code, out := w.cleanup(removeRoutesOfDead())
				routed := slices.ContainsFunc(w.Cloud.Router(old.Router).Routes, func(r simulator.RouteState) bool { return r.NextHop == "192.168.11.99" })
				if code != exitRemaining || !routed || len(w.Cloud.Port(next.Servers[0].PortIDs[0]).AllowedAddressPairs) != 1 {
					t.Errorf("%s: got exit code %d and\n%s", name, code, out)
				}
			}
		}
	})
}

func TestRouterTag_OfOtherClusterOverrulesFlag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, old := newTaggedCluster(t)
		w.Die(old)
		w.tagRouter(w.successor(old, "192.168.11.98"), alive)
		w.successor(old, "192.168.11.99")
		o := removeRoutesOfDead()
		o.Router = old.Router
		code, out := w.cleanup(o)
		if code != exitRemaining || len(w.Cloud.Router(old.Router).Routes) != 2 || !strings.Contains(out, "openstack router unset --tag underlay_routes_"+alive.UID) {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if got := w.taggedClusters(old); !slices.Equal(got, []string{alive.UID}) {
			t.Errorf("got the tags of %v", got)
		}
		o.ClusterID = "" // the tag may be that of the cluster which the user means
		if code, out := w.cleanup(o); code != 0 || len(w.Cloud.Router(old.Router).Routes) > 0 {
			t.Errorf("without --cluster-id: got exit code %d and\n%s", code, out)
		}
	})
}

// The cluster was reinstalled on the same servers, and could not replace the tag.
func TestRouterTag_NodesOverruleFormerID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.ConfigureRouter(w.Stack)
		w.project().tagRouter(w.Stack, green)
		if code, out := w.cleanupWithKubeconfig(Options{ClusterID: blue.UID, CIDRs: podCIDRs}); code != 0 || w.project().routesAndPairsOf(w.Stack) > 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

// Two clusters share the router, and the command gets the other one's CIDR.
func TestRouterTag_ProvesNothingInOtherCIDR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newTaggedCluster(t)
		w.successor(s, "192.168.11.99")
		o := removeRoutesOfDead()
		o.CIDRs = []netip.Prefix{netip.MustParsePrefix("10.244.8.0/21")}
		if code, out := w.cleanup(o); code != exitRemaining || len(w.Cloud.Router(s.Router).Routes) != 4 || len(w.taggedClusters(s)) != 1 {
			t.Errorf("got exit code %d, tags of %v and\n%s", code, w.taggedClusters(s), out)
		}
	})
}

func TestRouterTag_InterruptedRunCanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, fault := range []simulator.Fault{
			{Match: "PUT /v2.0/ports/*"},
			{Match: "PUT /v2.0/ports/*", Nth: 3, Every: 1},
			{Match: "PUT /v2.0/routers/*/remove_extraroutes"},
			{Match: "DELETE /v2.0/routers/*/tags/*"},
			{Match: "GET /v2.0/routers/*", Nth: 2, Every: 1},
			{Match: "GET /v2.0/routers/*", Nth: 3, Every: 1},
		} {
			w, s := newTaggedCluster(t)
			w.Cloud.AddFault(fault)
			if code, out := w.cleanup(removeRoutesOfDead()); code != exitFailed {
				t.Errorf("%+v: got exit code %d and\n%s", fault, code, out)
			}
			w.Cloud.ClearFaults()
			if code, out := w.cleanup(removeRoutesOfDead()); code != 0 || w.routesAndPairsOf(s)+len(w.taggedClusters(s)) > 0 {
				t.Errorf("after %+v: got exit code %d and\n%s", fault, code, out)
			}
		}
	})
}

func TestRouterTag_DeniedRemovalIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newTaggedCluster(t)
		w.Cloud.AddFault(simulator.Fault{Match: "DELETE /v2.0/routers/*/tags/*", Status: http.StatusForbidden})
		if code, out := w.cleanup(removeRoutesOfDead()); code != 0 || w.routesAndPairsOf(s) > 0 || !strings.Contains(out, "skipped") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestRoutes_WithoutProofPrintCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, configured := range []bool{false, true} {
			w := newBubbleTenant(t, simulator.Options{})
			s := w.AddStack("old", "192.168.11.0/24", "10.244", 2)
			if configured {
				w.ConfigureRouter(s)
			}
			o := removeRoutesOfDead()
			o.KeepAddresses = true
			want := fmt.Sprintf("underlay cleanup --cloud-config %s --cluster-id %s --keep-floating-ips --cluster-cidr 10.244.0.0/16 --router %s", w.Conf, dead.UID, s.Router)
			for _, o.JSON = range []bool{false, true} {
				if code, out := w.cleanup(o); code != exitRemaining || w.routesAndPairsOf(s) != 4 || !strings.Contains(out, want) {
					t.Errorf("got exit code %d and\n%s", code, out)
				}
			}
			o.Router = s.Router
			if code, out := w.cleanup(o); code != 0 || w.routesAndPairsOf(s) > 0 {
				t.Errorf("with --router: got exit code %d and\n%s", code, out)
			}
		}
	})
}

// The cluster was rebuilt on the same network with the same cloud.conf. Only a volume is left of the old one.
func TestRoutes_RebuiltClusterKeepsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		old := w.AddStack("old", "192.168.11.0/24", "10.244", 2)
		w.volumeOf(dead, "data")
		w.dropRoutes(old)
		w.Die(old)
		time.Sleep(24 * time.Hour)
		w.successor(old, "192.168.11.50")
		w.Conf = w.WriteFile("cloud.conf", w.ReadFile(w.Conf)+"\n[Route]\nrouter-id="+old.Router+"\n")
		code, out := w.cleanup(Options{ClusterID: dead.UID, CIDRs: podCIDRs, DeleteVolumes: true, Yes: true})
		if len(w.Cloud.Router(old.Router).Routes) != 1 {
			t.Errorf("the running cluster has lost its route; exit code %d and\n%s", code, out)
		}
	})
}
