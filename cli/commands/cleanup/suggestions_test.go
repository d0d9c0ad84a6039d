package cleanup

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

var third = owner.Cluster{Name: "third", UID: "c3a1d2e4-1111-4222-8333-444455556666"}

// sibling adds two servers and a router with the cluster's tag, if it has an ID. All siblings have the same CIDRs.
func (w *tenant) sibling(name string, c owner.Cluster) *tooltest.Stack {
	s := w.AddStack(name, "10.6.0.0/24", "10.244", 2)
	if c.UID != "" {
		w.tagRouter(s, c)
	}
	return s
}

func (w *tenant) addRoute(s *tooltest.Stack, destination, nextHop string) {
	w.Cloud.SetRoutes(s.Router, append(w.Cloud.Router(s.Router).Routes, simulator.RouteState{Destination: destination, NextHop: nextHop}))
}

// expect runs with --yes. The output must have each of the phrases, except that it must lack those that start with "!".
func (w *tenant) expect(o Options, wantCode int, phrases ...string) {
	w.T.Helper()
	o.Yes = true
	code, out := w.cleanup(o)
	wrong := lists.Filter(phrases, func(phrase string) bool {
		phrase, unwanted := strings.CutPrefix(phrase, "!")
		return strings.Contains(strings.Join(strings.Fields(out), " "), phrase) == unwanted
	})
	if code != wantCode || len(wrong) > 0 {
		w.T.Errorf("want exit code %d and %q, got %d and\n%s", wantCode, wrong, code, out)
	}
}

// runWithSibling runs each case in a project with one running cluster.
func runWithSibling(t *testing.T, c owner.Cluster, cases map[string]func(*tenant, *tooltest.Stack)) {
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleTenant(t, simulator.Options{})
				run(w, w.sibling("first", c))
			})
		})
	}
}

func routesOfDeadIn(cidr string) Options {
	return Options{ClusterID: dead.UID, CIDRs: []netip.Prefix{netip.MustParsePrefix(cidr)}}
}

const (
	noCommand = "!underlay cleanup"
	nodeCIDRs = " --cluster-cidr 10.244.0.0/24,10.244.1.0/24"
)

func TestList_Commands(t *testing.T) {
	runWithSibling(t, dead, map[string]func(*tenant, *tooltest.Stack){
		"deleted": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.sibling("next", alive)
			w.Restrict()
			for _, asJSON := range []bool{false, true} {
				w.expect(Options{JSON: asJSON}, exitRemaining, dead.UID+nodeCIDRs, "first-router", "!--router", "!--yes", "!--cluster-id "+alive.UID)
			}
		},
		"running": func(w *tenant, _ *tooltest.Stack) { w.expect(Options{}, 0, dead.UID+" - ? 1+", "at least", noCommand) },
		"only the server in the tag is deleted": func(w *tenant, s *tooltest.Stack) {
			w.Cloud.DeleteServer(s.Servers[0].ID)
			w.expect(Options{}, 0, "may still have servers", noCommand)
			w.expect(Options{ClusterID: dead.UID}, 0, "--cluster-cidr", noCommand)
		},
		"a tag without routes": func(w *tenant, s *tooltest.Stack) {
			w.dropRoutes(s)
			w.Die(s)
			w.expect(Options{}, 0, "!"+dead.UID)
		},
		"shared router": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.tagRouter(w.successor(s, "10.6.0.99"), alive)
			w.expect(Options{}, exitRemaining, dead.UID+nodeCIDRs+" ")
		},
		"static routes": func(w *tenant, s *tooltest.Stack) {
			w.addRoute(s, "192.168.0.0/24", w.Service(s, dead, "web").VIPAddress)
			w.Die(s)
			w.Cloud.SetAddressPairs(w.successor(s, "10.6.0.99").Servers[0].PortIDs[0], simulator.AddressPairState{IPAddress: "10.6.0.98"})
			w.addRoute(s, "172.16.0.0/24", "10.6.0.98")
			w.addRoute(s, "172.17.0.0/24", "203.0.113.200")
			w.addRoute(s, "172.16.0.0/12", "10.6.0.97")
			w.expect(Options{}, exitRemaining, dead.UID+nodeCIDRs+" ")
		},
		"default route": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.addRoute(s, "0.0.0.0/0", "10.6.0.97")
			w.expect(Options{}, exitRemaining, nodeCIDRs+" ")
		},
		"no ID": func(w *tenant, s *tooltest.Stack) {
			w.Service(s, owner.Cluster{Name: "old"}, "web")
			w.Die(s)
			w.expect(Options{KeepAddresses: true}, exitRemaining, "--cluster-name old --by-name --keep-floating-ips")
		},
		"cloud.conf has another router": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.ConfigureRouter(w.AddStack("next", "10.6.0.0/24", "10.245", 1))
			w.expect(Options{}, exitRemaining, nodeCIDRs+" --router "+s.Router)
			w.expect(removeRoutesOfDead(), 0, nodeCIDRs+" --router "+s.Router)
		},
		"servers cannot be read": func(w *tenant, _ *tooltest.Stack) {
			w.Cloud.AddFault(simulator.Fault{Match: "GET /servers/detail", Status: http.StatusForbidden})
			w.expect(Options{}, 0, dead.UID, noCommand)
		},
		"routers cannot be read": func(w *tenant, s *tooltest.Stack) {
			w.Service(s, dead, "web")
			w.Die(s)
			w.Cloud.AddFault(simulator.Fault{Match: "GET /v2.0/routers/*", Status: http.StatusForbidden})
			w.expect(Options{}, exitFailed, "Routers: they could not be listed", "--cluster-id "+dead.UID)
			w.expect(Options{JSON: true}, exitFailed, "routersLeftOut")
			w.expect(Options{ClusterID: dead.UID}, exitFailed, "could not be listed", "steps done")
			w.expect(Options{}, exitFailed, "Routers: they could not be listed")
		},
	})
}

func TestList_CommandsWithKubeconfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := newBubbleLiving(t)
		w := running.project()
		w.Die(w.sibling("gone", dead))
		w.Die(w.sibling("former", alive))
		o := Options{Target: running.named()}
		o.Target.Kubeconfig, o.Target.Program = "admin.conf", "kubectl underlay"
		w.expect(o, exitRemaining, "KUBECONFIG=admin.conf kubectl underlay cleanup", "!--kubeconfig", "!--cluster-id "+alive.UID)
	})
}

func TestCleanup_ReportsUnselectedResources(t *testing.T) {
	byName := Options{ClusterName: dead.Name, ByName: true}
	runWithSibling(t, dead, map[string]func(*tenant, *tooltest.Stack){
		"no CIDR or a wrong one": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.Service(w.sibling("next", alive), alive, "web")
			w.expect(routesOfDeadIn("10.99.0.0/16"), 0, nodeCIDRs)
			w.expect(Options{ClusterID: dead.UID}, 0, nodeCIDRs, "!No such cluster")
			w.expect(removeRoutesOfDead(), 0, "remove 2 routes", "remove the cluster's tag", "!Kept")
		},
		"a part of the CIDR": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.expect(routesOfDeadIn("10.244.0.0/24"), 0, "--cluster-cidr 10.244.1.0/24")
		},
		"name of a running cluster": func(w *tenant, s *tooltest.Stack) {
			w.Service(s, dead, "web")
			w.Die(w.sibling("third", third))
			w.expect(byName, 0, dead.UID, noCommand, "!Nothing is left")
		},
		"name of a deleted cluster": func(w *tenant, s *tooltest.Stack) {
			w.Service(s, dead, "web")
			w.Service(s, owner.Cluster{Name: dead.Name}, "mail")
			w.Die(s)
			w.expect(byName, 0, dead.UID+nodeCIDRs, "steps done")
			w.expect(byName, exitRemaining, dead.UID+nodeCIDRs)
			w.expect(Options{ClusterName: "other", ByName: true}, 0, "Nothing is left")
			w.expect(Options{ClusterID: third.UID, ClusterName: dead.Name, ByName: true}, 0, noCommand)
		},
		"name of a cluster with only routes": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.expect(byName, 0, dead.UID+nodeCIDRs, "!Nothing is left")
		},
	})
}

// The selected cluster has no tag, either because an earlier run removed it or because it could not add one.
func TestRoutes_OtherClustersRouter(t *testing.T) {
	runWithSibling(t, alive, map[string]func(*tenant, *tooltest.Stack){
		"the tagged server is outside the CIDR": func(w *tenant, s *tooltest.Stack) {
			w.expect(routesOfDeadIn("10.244.1.0/24"), 0, noCommand, "!Nothing is left")
			w.successor(s, "10.6.0.99")
			w.expect(routesOfDeadIn("10.244.8.0/21"), exitRemaining, "--router ID")
		},
		"the selected cluster has other resources": func(w *tenant, _ *tooltest.Stack) {
			own := w.AddStack("own", "10.7.0.0/24", "10.245", 1)
			w.Service(own, dead, "web")
			w.Die(own)
			w.expect(removeRoutesOfDead(), exitRemaining, "without --cluster-cidr", "!steps done")
			w.expect(Options{ClusterID: dead.UID}, 0, "steps done")
		},
		"a deleted cluster": func(w *tenant, _ *tooltest.Stack) {
			w.Die(w.sibling("third", third))
			w.expect(removeRoutesOfDead(), 0, noCommand, "!remove 2 routes")
		},
		"known by its security group": func(w *tenant, _ *tooltest.Stack) {
			s := w.sibling("third", owner.Cluster{})
			w.Service(s, third, "web")
			w.expect(removeRoutesOfDead(), 0, noCommand)
			w.addRoute(s, "10.244.7.0/24", "10.6.0.97")
			w.expect(removeRoutesOfDead(), exitRemaining, "--router ID")
		},
		"an untagged router must still be named": func(w *tenant, s *tooltest.Stack) {
			own := w.sibling("own", owner.Cluster{})
			w.Die(own)
			w.expect(removeRoutesOfDead(), exitRemaining, "--router "+own.Router, "!"+s.Router)
		},
		"shared, with unused routes": func(w *tenant, s *tooltest.Stack) {
			w.addRoute(s, "10.244.7.0/24", "10.6.0.97")
			w.expect(removeRoutesOfDead(), exitRemaining, "--router ID", "tagged by cluster "+alive.UID)
			w.addRoute(w.sibling("third", third), "10.244.7.0/24", "10.6.0.97")
			w.expect(routesOfDeadIn("10.244.7.0/24"), exitRemaining, "--router ID")
		},
		"shared, with a server of the selected cluster": func(w *tenant, s *tooltest.Stack) {
			w.Service(w.successor(s, "10.6.0.99"), dead, "web")
			w.expect(removeRoutesOfDead(), exitRemaining, "--router ID")
		},
		"no cluster ID": func(w *tenant, s *tooltest.Stack) {
			o := Options{CIDRs: routesOfDeadIn("10.244.1.0/24").CIDRs}
			w.expect(o, exitRemaining, "--router ID")
			w.ConfigureRouter(s)
			w.expect(o, exitRemaining, noCommand, alive.UID)
		},
	})
}
