package e2e

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

const firstNode = "node/node-1"

func nodeOutages(o *operator) {
	o.outage("no provider ID", noProviderID)
	o.stopController()
	o.outage("server does not run", haltedServer)
	o.outage("port is down", unpluggedPort)
	o.outage("wrong route, without extraroute-atomic", wrongRouteInWholeList)
	o.outage("rebuilt machine", rebuiltMachine)
	o.outage("deleted server", deletedServer)
	o.outage("subnet shadows pods", shadowingSubnet)
	o.outage("host route bypasses the router", bypassingHostRoute)
	o.outage("router without interface", detachedRouter)
	o.outage("no security group", noSecurityGroup)
	o.outage("detached server", detachedServer)
	o.outage("gateway is not the router", wrongGateway)
	o.outage("wrong router-id", wrongRouterID)
	o.outage("routes turned off", routesTurnedOff)
}

// register boots a server, and adds the Node of a kubelet without a cloud provider.
func (o *operator) register(name, providerID string) simulator.Server {
	server := o.Cloud.AddServer(simulator.ServerSpec{Name: name, Networks: []simulator.NIC{{NetworkID: o.NetworkID}}})
	node := kubetest.Node(server)
	node.Spec.ProviderID = providerID
	kubetest.Create(o.t, o.Client.CoreV1().Nodes(), node)
	return server
}

func (o *operator) wantNoNode(name string) {
	o.t.Helper()
	if got := o.shell.Run("kubectl get node --ignore-not-found " + name); got != "" {
		o.t.Errorf("the node is still there:\n%s", got)
	}
}

func noProviderID(o *operator) {
	o.register("plain", "")
	o.shell.FixByManual("node/plain", "kubectl taint", "NODE", "plain")
	o.shell.Works("node/plain")
}

// setReady sets the Ready condition of a node, which its kubelet would do.
func (o *operator) setReady(name string, status corev1.ConditionStatus) {
	o.shell.Run("kubectl patch node " + name + ` --subresource=status -p '{"status":{"conditions":[{"type":"Ready","status":"` + string(status) + `"}]}}'`)
}

// fixUnreachable follows a fix that is printed only while the first node is unreachable.
func (o *operator) fixUnreachable(contains string) {
	o.setReady("node-1", corev1.ConditionUnknown)
	o.shell.Fix(firstNode, contains)
	o.setReady("node-1", corev1.ConditionTrue)
}

func haltedServer(o *operator) {
	for status, verb := range map[string]string{"SHUTOFF": "start", "SUSPENDED": "resume", "SHELVED_OFFLOADED": "unshelve", "RESCUE": "unrescue"} {
		o.Cloud.SetServerStatus(o.Member("node-1").ServerID, status)
		o.fixUnreachable("server " + verb)
		o.shell.Works(firstNode)
	}
}

func unpluggedPort(o *operator) {
	o.Cloud.SetPortStatus(o.Member("node-1").PortID, "DOWN")
	o.fixUnreachable("server reboot --hard")
	o.shell.Works(firstNode)
}

func wrongRouteInWholeList(o *operator) {
	o.Cloud.SetExtension("extraroute-atomic", false)
	defer o.Cloud.SetExtension("extraroute-atomic", true)
	routes := o.Cloud.Router(o.RouterID).Routes
	for i := range routes {
		if routes[i].Destination == o.node("node-1").Spec.PodCIDR {
			routes[i].NextHop = "192.168.11.200"
		}
	}
	o.Cloud.SetRoutes(o.RouterID, routes)
	o.shell.Fix(firstNode, "gateway=192.168.11.200")
	o.shell.Works(firstNode)
	o.shell.Works("node/node-2")
}

func rebuiltMachine(o *operator) {
	server := o.register("rebuilt", "openstack:///11111111-1111-4111-8111-111111111111")
	o.Until(time.Minute, "the node has a pod CIDR", func(context.Context) bool { return o.node("rebuilt").Spec.PodCIDR != "" })
	cidr := o.node("rebuilt").Spec.PodCIDR
	o.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
	o.Cloud.SetRoutes(o.RouterID, append(o.Cloud.Router(o.RouterID).Routes, simulator.RouteState{Destination: cidr, NextHop: server.Addresses[0]}))
	o.shell.FixByManual("node/rebuilt", "kubectl drain", "NODE", "rebuilt")
	o.shell.FixByManual("node/rebuilt", "kubectl delete node", "NODE", "rebuilt")
	o.wantNoNode("rebuilt")
}

// deletedServer loses the node to which shutOffServer has moved a volume.
func deletedServer(o *operator) {
	o.Remove("node-2")
	if len(o.node("node-2").Status.VolumesAttached) > 0 {
		o.shell.Run("kubectl taint nodes node-2 --overwrite node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
	}
	o.shell.FixByManual("node/node-2", "kubectl delete node", "NODE", "node-2")
	o.wantNoNode("node-2")
}

func shadowingSubnet(o *operator) {
	other := o.Cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{o.node("node-1").Spec.PodCIDR}})
	o.Cloud.AttachSubnet(o.RouterID, other.SubnetIDs[0])
	o.shell.FixByManual(firstNode, "router remove subnet", "ROUTER", o.RouterID, "SUBNET", other.SubnetIDs[0])
	o.shell.Works(firstNode)
}

func bypassingHostRoute(o *operator) {
	o.shell.Run("openstack subnet set --host-route destination=10.0.0.0/8,gateway=192.168.11.200 " + o.SubnetIDs[0])
	o.shell.FixByManual(firstNode, "subnet unset --host-route", "CIDR", "10.0.0.0/8", "ADDRESS", "192.168.11.200", "SUBNET", o.SubnetIDs[0])
	o.shell.Works(firstNode)
}

func (o *operator) detachRouter() {
	o.Cloud.SetRoutes(o.RouterID, nil)
	o.Cloud.DetachSubnet(o.RouterID, o.SubnetIDs[0])
}

func detachedRouter(o *operator) {
	o.detachRouter()
	o.shell.Fix(firstNode, "router add subnet")
	o.shell.Works(firstNode)
}

func noSecurityGroup(o *operator) {
	for _, port := range o.Cloud.Ports() {
		if len(port.SecurityGroups) > 0 {
			o.Cloud.SetPortSecurity(port.ID, false)
			o.Cloud.SetPortSecurity(port.ID, true)
			o.Cloud.SetAddressPairs(port.ID, port.AllowedAddressPairs...)
		}
	}
	o.shell.Fix(firstNode, "security group create")
	o.shell.Works(firstNode)
}

func detachedServer(o *operator) {
	member := o.Member("node-1")
	address := o.Cloud.Port(member.PortID).FixedIPs[0].Address
	o.Cloud.DeletePort(member.PortID)
	free := o.Cloud.AddPort(simulator.PortSpec{NetworkID: o.NetworkID, FixedIPs: []string{address}})
	o.shell.Fix(firstNode, "server add port")
	o.shell.Works(firstNode, "address pairs")

	o.Cloud.DeletePort(free)
	o.shell.Fix(firstNode, "server add fixed ip")
	o.shell.Fix(firstNode, "--allowed-address")
	o.shell.Works(firstNode)
}

// wrongGateway has the router outside the allocation pool, and then inside it, where Neutron refuses a gateway.
func wrongGateway(o *operator) {
	routes := o.Cloud.Router(o.RouterID).Routes
	o.detachRouter()
	o.shell.Run("openstack subnet set --gateway none " + o.SubnetIDs[0])
	for _, tt := range []struct{ router, command, gateway string }{
		{"192.168.11.1", "subnet set --gateway ROUTER_ADDRESS", "192.168.11.1"}, {"192.168.11.254", "subnet set --gateway none", ""},
	} {
		if len(o.Cloud.Router(o.RouterID).Interfaces) > 0 {
			o.detachRouter()
		}
		o.shell.Run("openstack router add port " + o.RouterID + " " + o.Cloud.AddPort(simulator.PortSpec{NetworkID: o.NetworkID, FixedIPs: []string{tt.router}}))
		o.Cloud.SetRoutes(o.RouterID, routes)
		o.shell.FixByManual(firstNode, tt.command, "ROUTER_ADDRESS", tt.router, "SUBNET", o.SubnetIDs[0])
		o.shell.Works(firstNode)
		if !slices.ContainsFunc(o.Cloud.Networks(), func(n simulator.NetworkState) bool { return n.ID == o.NetworkID && n.Subnets[0].Gateway == tt.gateway }) {
			o.t.Errorf("got %v, want the gateway %q", o.Cloud.Networks(), tt.gateway)
		}
	}
}

// storeCloudConf replaces the cloud.conf that explain finds in the cluster.
func (o *operator) storeCloudConf(conf string) {
	kubetest.Update(o.t, o.Client.CoreV1().Secrets(metav1.NamespaceSystem), "cloud-config", func(s *corev1.Secret) { s.Data["cloud.conf"] = []byte(conf) })
}

func wrongRouterID(o *operator) {
	o.storeCloudConf(strings.ReplaceAll(o.CloudConf(), o.RouterID, "22222222-2222-4222-8222-222222222222"))
	o.shell.Fix(firstNode, "correct router-id")
}

func routesTurnedOff(o *operator) {
	conf, _, _ := strings.Cut(o.CloudConf(), "[Route]")
	o.storeCloudConf(conf)
	o.patchNode("node-1", map[string]any{"status": map[string]any{"conditions": []corev1.NodeCondition{
		{Type: corev1.NodeReady, Status: corev1.ConditionTrue}, {Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue, Reason: "NoRouteCreated"},
	}}})
	o.shell.FixByManual(firstNode, "kubectl patch node", "NODE", "node-1")
	o.shell.Works(firstNode)
	o.Untainted("node-1")
}
