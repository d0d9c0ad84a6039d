package status

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	appsv1 "k8s.io/api/apps/v1"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

func hopsOf(all []Outage) string {
	return strings.Join(lists.Map(all, func(o Outage) string { return o.Hop }), ", ")
}

func TestStatus_VerdictsOfExplain(t *testing.T) {
	for name, tt := range map[string]struct {
		// before runs before the Service is served.
		before, damage    func(*living)
		outages, warnings string
		shows             []string
	}{
		"healthy": {shows: []string{"ONLINE", "ok, via"}},
		"the network is disabled": {
			damage: func(w *living) {
				w.must(networks.Update(w.T.Context(), w.Neutron, w.Stack.Net.ID, networks.UpdateOpts{AdminStateUp: new(false)}).Err)
			},
			outages: "port", shows: []string{"not serving", "port down, via", "network set --enable"},
		},
		"the floating IP behind a host name is gone": {
			before: func(w *living) {
				w.Edit(func(s *v1.Service) { s.Annotations = map[string]string{spec.Prefix + "hostname": "shop.example.org"} })
			},
			damage:  func(w *living) { w.must(floatingips.Delete(w.T.Context(), w.Neutron, w.Cloud.FloatingIPs()[0].ID).Err) },
			outages: "address", shows: []string{"not serving"},
		},
		"the quota of groups is used up": {
			damage: func(w *living) {
				cloud := w.open().Cloud
				groups := w.Cloud.Port(w.Stack.Servers[0].PortIDs[0]).SecurityGroups
				own := lists.First(w.Cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool { return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) })
				for _, server := range w.Stack.Servers {
					port, err := cloud.Port(w.T.Context(), server.PortIDs[0])
					w.must(err)
					w.must(cloud.SetPortGroups(w.T.Context(), port.ID, port.Revision, lists.Filter(groups, func(id string) bool { return id != own.ID })))
				}
				w.must(cloud.DeleteSecurityGroup(w.T.Context(), own.ID))
				w.Cloud.SetQuota(w.Cloud.ProjectID(), "security_group", 1)
			},
			outages: "security groups", shows: []string{"not serving", "quota for security groups is exhausted"},
		},
		"one member of each port fails": {
			damage: func(w *living) {
				for _, pool := range w.Cloud.LoadBalancers()[0].Pools {
					w.Cloud.SetMemberOperatingStatus(pool.Members[0].ID, "ERROR")
				}
			},
			warnings: "NodePorts", shows: []string{"2/4"},
		},
		"all members of one port fail": {
			damage: func(w *living) {
				for _, member := range w.Cloud.LoadBalancers()[0].Pools[0].Members {
					w.Cloud.SetMemberOperatingStatus(member.ID, "ERROR")
				}
			},
			outages: "NodePorts", shows: []string{"2/4"},
		},
		"the controller manager has stopped": {
			damage: func(w *living) {
				kubetest.Update(w.T, w.Kube.CoordinationV1().Leases("kube-system"), "cloud-controller-manager", func(l *coordination.Lease) { l.Spec.HolderIdentity = nil })
			},
			warnings: "controller manager", shows: []string{"ONLINE", "Warnings"},
		},
		"scaled to zero": {
			before: func(w *living) { w.Edit(func(s *v1.Service) { s.Spec.Selector = map[string]string{"app": "web"} }) },
			damage: func(w *living) {
				w.must(w.Kube.DiscoveryV1().EndpointSlices("shop").Delete(w.T.Context(), "web", metav1.DeleteOptions{}))
				web := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: appsv1.DeploymentSpec{Replicas: new(int32(0))}}
				web.Spec.Template.Labels = map[string]string{"app": "web"}
				w.must(w.Kube.Tracker().Add(web))
			},
			shows: []string{"scaled to zero"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &living{tooltest.NewBubbleLiving(t)}
				if tt.before != nil {
					tt.before(w)
				}
				w.Monitored()
				w.Healthy()
				if tt.damage != nil {
					tt.damage(w)
				}
				got, text := w.read(w.options()), w.text(w.options())
				t.Log("\n" + text)
				if hopsOf(got.Outages) != tt.outages || hopsOf(got.Warnings) != tt.warnings {
					t.Errorf("got the outages %q and the warnings %q, want %q and %q", hopsOf(got.Outages), hopsOf(got.Warnings), tt.outages, tt.warnings)
				}
				for _, want := range tt.shows {
					if !strings.Contains(text, want) {
						t.Errorf("no %q", want)
					}
				}
			})
		})
	}
}

// A neighbor on the router uses the same pod CIDR.
func TestStatus_RoutesOff(t *testing.T) {
	w := newHealthy(t)
	w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: "192.168.11.99"}})
	o := w.options()
	o.Target.ConfigureRoutes = new(false)
	if text := w.text(o); strings.Count(text, "/24  off\n") != 2 || strings.Contains(text, "Not serving") {
		t.Errorf("got\n%s", text)
	}
}

// The rights that the tables need are enough, with the credential of the controller manager.
func TestStatus_FewRights(t *testing.T) {
	w := newHealthy(t)
	w.Restrict()
	w.Monitored()
	w.AllowOnly("list nodes", "list services", "list persistentvolumes", "get namespaces")
	if got := w.read(w.options()); len(got.Outages)+len(got.Warnings) > 0 || got.Services[0].Healthy != 4 || !got.Nodes[0].OK {
		t.Errorf("got %+v", got)
	}
}

// A table that says ONLINE must not pass for a verdict on what could not be read.
func TestStatus_NamesWhatIsNotChecked(t *testing.T) {
	w := newHealthy(t)
	if text := w.text(w.options()); strings.Contains(text, "Not checked") {
		t.Errorf("with all rights: got\n%s", text)
	}
	w.AllowOnly("list nodes", "list services", "list persistentvolumes", "get namespaces")
	_, note, _ := strings.Cut(w.text(w.options()), "Not checked")
	if !strings.Contains(note, "pod network") || !strings.Contains(note, "underlay explain") {
		t.Errorf("with few rights: got %q", note)
	}
}

func TestStatus_SilentNova(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &living{tooltest.NewBubbleLiving(t)}
		w.Monitored()
		w.Healthy()
		w.Cloud.AddFault(simulator.Fault{Match: "GET */servers/detail", Kind: simulator.Hang})
		o := w.options()
		o.Patience = 5 * time.Second
		var out bytes.Buffer
		err := run(t.Context(), o, &out)
		if report.ExitCode(err) != 1 || !strings.Contains(out.String(), "4/4") || strings.Count(out.String(), "ok, via") != 2 {
			t.Errorf("got %v and\n%s", err, &out)
		}
	})
}

func TestStatus_OneFailedLogin(t *testing.T) {
	w := newHealthy(t)
	w.Cloud.SetPassword("other")
	w.Cloud.ResetCalls()
	var out bytes.Buffer
	err := run(t.Context(), w.options(), &out)
	if logins := w.Cloud.Count("POST */auth/tokens"); err == nil || logins != 1 || !strings.Contains(out.String(), "shop/web") {
		t.Errorf("got %d logins, %v and\n%s", logins, err, &out)
	}
}

func TestStatus_Namespace(t *testing.T) {
	w := newHealthy(t)
	w.Cloud.ResetCalls()
	o := w.options()
	o.Target.Namespace = "other"
	if got := w.read(o); len(got.Services) > 0 || len(got.Nodes) != 2 || w.Cloud.Count("GET /v2/lbaas/pools/*/members") > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestVolumes_WithoutAny(t *testing.T) {
	w := newLiving(t)
	w.Cloud.ResetCalls()
	if got, err := Volumes(t.Context(), w.open()); err != nil || len(got) > 0 || len(w.Cloud.Calls()) > 0 {
		t.Errorf("got %v, %v and %d calls", got, err, len(w.Cloud.Calls()))
	}
}

func TestStatus_BarbicanDown(t *testing.T) {
	for _, kind := range []simulator.FaultKind{simulator.DropBefore, simulator.FailBefore, simulator.Hang} {
		t.Run(kind.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &living{tooltest.NewBubbleLiving(t)}
				w.Monitored()
				w.Healthy()
				w.Cloud.AddFault(simulator.Fault{Match: "GET */secrets", Kind: kind})
				if got := w.text(w.options()); !strings.Contains(got, "4/4") || !strings.Contains(got, "Barbican") || strings.Contains(got, "Not checked") {
					t.Errorf("got\n%s", got)
				}
			})
		})
	}
}
