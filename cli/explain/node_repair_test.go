package explain_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

// interrupting matches the commands that can interrupt a node, a router or a subnet.
var interrupting = regexp.MustCompile(`(kubectl|openstack) [^"#]*\b(delete|drain|taint|patch|restart|scale|reboot|unrescue|remove|unset|subnet set)\b`)

func (cl *cluster) loseKubelet() {
	cl.changeNode(func(n *v1.Node) { condition(n, v1.NodeReady, v1.ConditionUnknown, "NodeStatusUnknown") })
}

func (cl *cluster) misroute() {
	cl.routes(simulator.RouteState{Destination: "10.244.0.0/24", NextHop: "192.168.11.200"})
}

// usePhysicalGateway gives the nodes' subnet a gateway that has no Neutron port.
func (cl *cluster) usePhysicalGateway() {
	routes := cl.cloud.Router(cl.cloud.RouterID).Routes
	cl.routes()
	cl.cloud.DetachSubnet(cl.cloud.RouterID, cl.cloud.Nodes.SubnetIDs[0])
	port := cl.cloud.AddPort(simulator.PortSpec{NetworkID: cl.cloud.Nodes.ID, FixedIPs: []string{"192.168.11.254"}})
	cl.must(cl.client.Session().Send(cl.t.Context(), session.Request{
		Op: session.Operation{Name: "attach", Method: http.MethodPut}, Service: session.Service{Kind: "network", Version: "v2.0"},
		Path: []string{"routers", cl.cloud.RouterID, "add_router_interface"}, Body: map[string]any{"port_id": port},
	}))
	cl.routes(routes...)
}

func TestNodeRepair_WithheldUnlessNodeFails(t *testing.T) {
	for name, tt := range map[string]struct {
		damage func(w *cluster)
		says   string
	}{
		"the credentials of another project": {says: "probably for another project", damage: func(w *cluster) {
			w.cloud.AddUser(simulator.UserSpec{Name: "other", Password: "secret", ProjectName: "staging", Roles: []string{"member", "reader"}})
			w.credentials = []string{"username=other", "password=secret", "tenant-name=staging"}
		}},
		"a missing server": {says: "#nodedeletionheld", damage: func(w *cluster) { w.cloud.DeleteServer(w.servers[0].ID); w.loseKubelet() }},
		"a rebuilt control plane node": {says: "#register-a-node-again", damage: func(w *cluster) {
			w.changeNode(func(n *v1.Node) {
				n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///11111111-1111-4111-8111-111111111111", w.servers[0].ID
				n.Labels["node-role.kubernetes.io/control-plane"] = ""
			})
		}},
		"a Ready node whose port is DOWN":           {says: "drain node worker-0 and reboot its server", damage: func(w *cluster) { w.cloud.SetPortStatus(w.servers[0].PortIDs[0], "DOWN") }},
		"a physical gateway":                        {says: "#a-subnet-diverts-traffic", damage: (*cluster).usePhysicalGateway},
		"a wrong route that the controller repairs": {says: "remove the route for 10.244.0.0/24 through 192.168.11.200", damage: (*cluster).misroute},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			tt.damage(w)
			overview, err := w.reader().Cluster(t.Context())
			w.must(err)
			if got := fmt.Sprintf("%q", overview.Findings); interrupting.MatchString(got) || !strings.Contains(got, tt.says) {
				t.Errorf("got %s, want %q and no command that interrupts anything", got, tt.says)
			}
		})
	}
}

func TestNodeRepair_ShownWithCostIfNodeFails(t *testing.T) {
	replaceRoute := []string{"# cost: ", "openstack router remove route ", "openstack router add route "}
	for name, tt := range map[string]struct {
		damage func(w *cluster)
		ending []string
	}{
		"a port that is DOWN": {ending: []string{"# cost: ", "openstack server reboot --hard "}, damage: func(w *cluster) {
			w.cloud.SetPortStatus(w.servers[0].PortIDs[0], "DOWN")
			w.loseKubelet()
		}},
		"a server in rescue": {ending: []string{"# cost: ", "openstack server unrescue "}, damage: func(w *cluster) {
			w.cloud.SetServerStatus(w.servers[0].ID, "RESCUE")
			w.loseKubelet()
		}},
		"a wrong route and a stopped controller": {ending: replaceRoute, damage: func(w *cluster) { w.misroute(); w.stopController() }},
		"a wrong route that the controller cannot replace": {ending: replaceRoute, damage: func(w *cluster) {
			w.misroute()
			w.warn("default", "Node", "worker-0", "FailedToCreateRoute", "the router rejects the change")
		}},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			tt.damage(w)
			chain, err := w.reader().Node(t.Context(), "worker-0")
			w.must(err)
			fix := chain.BrokenHop().Fix
			if !slices.EqualFunc(fix[max(0, len(fix)-len(tt.ending)):], tt.ending, strings.HasPrefix) {
				t.Errorf("got %q, want it to end with %q", fix, tt.ending)
			}
		})
	}
}

func TestNode_PhysicalGatewayIsNoFaultWithoutPodRoutes(t *testing.T) {
	inCluster(t, "an overlay", func(t *testing.T, w *cluster) {
		w.usePhysicalGateway()
		w.conf.Route.Present = false
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{})
	})
}

func TestService_MemberInAnotherCloud(t *testing.T) {
	for monitor, wantWarning := range map[string]bool{"false": true, "true": false} {
		inCluster(t, "monitor "+monitor, func(t *testing.T, w *cluster) {
			w.service(func(s *v1.Service) {
				s.Annotations = map[string]string{"loadbalancer.openstack.org/enable-health-monitor": monitor}
			})
			w.changeNode(func(n *v1.Node) { n.Spec.ProviderID = "aws:///eu-west-1a/i-1" })
			w.cloud.DeleteServer(w.servers[0].ID)
			survey, err := w.reader().Survey(t.Context(), "")
			w.must(err)
			if got := fmt.Sprint(survey.Warnings); strings.Contains(got, "worker-0 is in another cloud") != wantWarning {
				t.Errorf("got the warnings %s, want one about the member: %t", got, wantWarning)
			}
		})
	}
}
