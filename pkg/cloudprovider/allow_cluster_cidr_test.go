package cloudprovider

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"

	"underlay/internal/testing/kubetest"
)

const podRange = "10.233.64.0/18"

// initializeNode calls the provider as the framework does for a new node.
func (p *process) initializeNode(t *testing.T) {
	t.Helper()
	instances, _ := p.provider.InstancesV2()
	if _, err := instances.InstanceMetadata(t.Context(), p.node(t)); err != nil {
		t.Fatal(err)
	}
}

// eventsAfter lets the leader run for ten minutes after the change, stops it, and returns its events.
func (p *process) eventsAfter(t *testing.T, change func()) []string {
	t.Helper()
	recorder := record.NewFakeRecorder(100)
	p.provider.events = recorder
	p.lead(t)
	change()
	time.Sleep(10 * time.Minute)
	if err := p.provider.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	close(recorder.Events)
	var all []string
	for event := range recorder.Events {
		all = append(all, event)
	}
	return all
}

func TestAllowClusterCIDR_FlagAloneWritesPair(t *testing.T) {
	for _, conf := range []string{"", routeSection, routeSection + "address-pairs-only=true\non-link=true\n"} {
		synctest.Test(t, func(t *testing.T) {
			w := newProcess(t, conf, RouteFlags{Explicit: true, ClusterCIDR: "10.244.0.0/16", AllocateNodeCIDRs: true, AllowClusterCIDR: podRange})
			w.eventsAfter(t, func() { w.initializeNode(t) })
			if pairs := w.cloud.Port(w.server.PortIDs[0]).AllowedAddressPairs; len(pairs) != 1 || pairs[0].IPAddress != podRange {
				t.Errorf("%q: got the pairs %v", conf, pairs)
			}
		})
	}
}

func TestAllowClusterCIDR_KeyWithoutRangeWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newProcess(t, routeSection+"address-pairs-only=true\nallow-cluster-cidr=true\n", RouteFlags{ConfigureCloudRoutes: true})
		got := w.eventsAfter(t, func() { w.initializeNode(t) })
		if len(got) != 1 || !strings.HasPrefix(got[0], "Warning AllowClusterCIDROff") || !strings.Contains(got[0], "set --allow-cluster-cidr") {
			t.Errorf("got the events %q", got)
		}
	})
}

func TestAllowClusterCIDR_SettingLost(t *testing.T) {
	for name, c := range map[string]struct {
		flags        RouteFlags
		pairsRemoved bool
	}{
		"no flags":               {flags: RouteFlags{ConfigureCloudRoutes: true}},
		"only --cluster-cidr":    {flags: routesOn},
		"routes turned off":      {flags: RouteFlags{Explicit: true}},
		"a distribution's flags": {flags: RouteFlags{ConfigureCloudRoutes: true, Explicit: true, ClusterCIDR: podRange, AllocateNodeCIDRs: true}},
		"back on the tunnel":     {flags: routesOn, pairsRemoved: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newProcess(t, "", RouteFlags{AllowClusterCIDR: podRange})
				w.eventsAfter(t, func() { w.initializeNode(t) })
				if _, err := w.cluster.CoreV1().Nodes().Update(t.Context(), kubetest.Node(w.server, "10.244.1.0/24"), metav1.UpdateOptions{}); err != nil {
					t.Fatal(err)
				}
				if c.pairsRemoved {
					w.cloud.SetAddressPairs(w.server.PortIDs[0])
				}
				w.configure(t, "", c.flags)
				second := w.cloud.Boot("node-2")
				got := w.eventsAfter(t, func() {
					time.Sleep(time.Minute)
					kubetest.Create(t, w.cluster.CoreV1().Nodes(), kubetest.Node(second))
				})
				want := []string{"new nodes get no allowed address pair", "port " + second.PortIDs[0] + " has no allowed address pair"}
				if c.pairsRemoved || !c.flags.ConfigureCloudRoutes { // both are ways back to the tunnel
					want = nil
				}
				if _, on := w.provider.Routes(); on || len(got) != len(want) {
					t.Fatalf("routes are on: %t; got the events %q", on, got)
				}
				for i, event := range got {
					if !strings.HasPrefix(event, "Warning AllowClusterCIDROff") || !strings.Contains(event, want[i]) || !strings.Contains(event, "--allow-cluster-cidr="+podRange) {
						t.Errorf("got %q, want %q and the flag", event, want[i])
					}
				}
			})
		})
	}
}
