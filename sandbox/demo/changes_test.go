package demo

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
)

// member is a node with everything that it should have.
func member(name, address, cidr string) sandbox.Node {
	return sandbox.Node{
		Name: name, ServerID: "uuid-" + name, Booted: true, ServerAddresses: []string{address}, Pairs: []string{cidr},
		Registered: true, Initialized: true, ProviderID: "openstack:///uuid-" + name, InternalIPs: []string{address},
		PodCIDRs: []string{cidr}, Ready: true, NetworkAvailable: true,
	}
}

func route(node, destination, nexthop string) sandbox.Route {
	return sandbox.Route{Destination: destination, NextHop: nexthop, Node: node, Ours: true}
}

var (
	one    = member("node-1", "192.168.11.11", "10.244.0.0/24")
	two    = member("node-2", "192.168.11.12", "10.244.1.0/24")
	toOne  = route("node-1", "10.244.0.0/24", "192.168.11.11")
	toTwo  = route("node-2", "10.244.1.0/24", "192.168.11.12")
	nobody = sandbox.Observation{}
	both   = sandbox.Observation{Nodes: []sandbox.Node{one, two}, Routes: []sandbox.Route{toOne, toTwo}}
)

// told is how changes read on the screen.
func told(t *testing.T, show func(s *screen)) string {
	t.Helper()
	var out bytes.Buffer
	s := newScreen(&out, true)
	show(s)
	s.Close()
	return "\n" + out.String()
}

func TestDemoChanges_NodeJoins(t *testing.T) {
	booted := sandbox.Observation{Nodes: []sandbox.Node{{Name: "node-1", ServerID: "uuid-node-1", Booted: true, ServerAddresses: []string{"192.168.11.11"}}}}
	all := sandbox.Observation{Nodes: []sandbox.Node{one}, Routes: []sandbox.Route{toOne}}
	got := told(t, func(s *screen) {
		s.events(100*time.Millisecond, changes(nobody, booted))
		s.events(2345*time.Millisecond, changes(booted, all))
		s.events(time.Minute, changes(all, all))
	})
	want := `
     0.1s  node-1   + server booted          192.168.11.11
     2.3s  node-1   + registered             with the uninitialized taint
     2.3s  node-1   + initialized            openstack:///uuid-node-1
     2.3s  node-1   + pod CIDR               10.244.0.0/24
     2.3s  node-1   + address pair           10.244.0.0/24
     2.3s  node-1   + route                  10.244.0.0/24 via 192.168.11.11
     2.3s  node-1   + network available      pods can be scheduled
     2.3s  node-1   + ready                  the kubelet reports Ready
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("story (-want +got):\n%s", diff)
	}
}

func TestDemoChanges_NodeLeaves(t *testing.T) {
	deleted, removed := one, sandbox.Observation{Nodes: []sandbox.Node{two}, Routes: both.Routes}
	deleted.Booted, deleted.ServerAddresses, deleted.Pairs, deleted.Ready = false, nil, nil, false
	shutDown := sandbox.Observation{Nodes: []sandbox.Node{deleted, two}, Routes: both.Routes}
	clean := sandbox.Observation{Nodes: []sandbox.Node{two}, Routes: []sandbox.Route{toTwo}}
	got := told(t, func(s *screen) {
		s.events(0, changes(both, shutDown))
		s.events(time.Second, changes(shutDown, removed))
		s.events(2*time.Second, changes(removed, clean))
	})
	want := `
     0.0s  node-1   − server deleted
     1.0s  node-1   − Node removed
     2.0s  node-1   − route removed          10.244.0.0/24 via 192.168.11.11
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("story (-want +got):\n%s", diff)
	}
}

func TestDemoChanges_DriftRepaired(t *testing.T) {
	without := sandbox.Observation{Nodes: []sandbox.Node{one, two}, Routes: []sandbox.Route{toTwo}}
	without.Nodes[1].Pairs = nil
	got := told(t, func(s *screen) {
		s.events(0, changes(both, without))
		s.events(time.Second, changes(without, both))
	})
	want := `
     0.0s  node-1   − route removed          10.244.0.0/24 via 192.168.11.11
     0.0s  node-2   − address pair removed   10.244.1.0/24
     1.0s  node-1   + route                  10.244.0.0/24 via 192.168.11.11
     1.0s  node-2   + address pair           10.244.1.0/24
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("story (-want +got):\n%s", diff)
	}
}

func TestDemoChanges_RouteTableMarks(t *testing.T) {
	three := member("node-3", "192.168.11.13", "10.244.10.0/24")
	after := sandbox.Observation{
		Nodes: []sandbox.Node{one, three},
		Routes: []sandbox.Route{
			{Destination: "203.0.113.0/24", NextHop: "192.168.11.250"},
			route("node-3", "10.244.10.0/24", "192.168.11.13"), toOne,
		},
	}
	got := told(t, func(s *screen) { s.routeTable(tableOf(both, after)) })
	want := `

   $ openstack router show kubernetes-router -c routes
     +----------------+----------------+--------+
     | destination    | nexthop        | node   |
     +----------------+----------------+--------+
     | 10.244.0.0/24  | 192.168.11.11  | node-1 |
   - | 10.244.1.0/24  | 192.168.11.12  | node-2 |
   + | 10.244.10.0/24 | 192.168.11.13  | node-3 |
   + | 203.0.113.0/24 | 192.168.11.250 |        |
     +----------------+----------------+--------+
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("table (-want +got):\n%s", diff)
	}
	if sameRoutes(both, after) || !sameRoutes(both, both) {
		t.Error("sameRoutes does not see what the table shows")
	}
}

func TestProgress_BuildBar(t *testing.T) {
	for want, p := range map[string]kube.Progress{
		"": {Phase: kube.Downloading, Done: 3},
		"░░░░░░░░░░░░░░░░░░░░ ": {Phase: kube.Compiling, Total: 2000},
		"█████░░░░░░░░░░░░░░░ ": {Phase: kube.Compiling, Done: 500, Total: 2000},
		"████████████████████ ": {Phase: kube.Compiling, Done: 2001, Total: 2000},
	} {
		if got := bar(p); got != want {
			t.Errorf("%+v: got %q, want %q", p, got, want)
		}
	}
}
