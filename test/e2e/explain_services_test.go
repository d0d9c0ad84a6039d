package e2e

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

const (
	web     = "svc/web"
	clients = "198.51.100.0/24"
)

func serviceOutages(o *operator) {
	o.readyPod(o.node("node-1"), corev1.ContainerPort{Name: "https", ContainerPort: 8443}, corev1.ContainerPort{ContainerPort: 8080, Protocol: corev1.ProtocolUDP})
	o.Cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix(clients)})
	o.wrongSettings()

	o.expose("web", nil, "enable-health-monitor=true")
	o.shell.Works(web)
	address := o.Address("web")
	o.stopController()
	o.outage("other clients allowed", otherClients)
	o.outage("load balancer in ERROR", failedBalancer)
	o.outage("VIP port without its address", changedVIPPort)
	o.outage("deleted VIP port", deletedVIPPort)
	o.outage("router without gateway and interface", isolatedRouter)
	o.outage("security groups", groupOutages)
	o.outage("parts in ERROR", failedParts)
	o.Lead(quick...)
	o.shell.Works(web)
	if got := o.balancer().Listeners[0].AllowedCIDRs; !slices.Equal(got, []string{clients}) || o.Address("web") != address {
		o.t.Errorf("got %s for %q, want %s for %s", o.Address("web"), got, address, clients)
	}
	o.outage("provider ovn", providerOVN)
}

// expose creates a Service for the pods of web. change may be nil; annotations are "name=value", without the prefix.
func (o *operator) expose(name string, change func(*corev1.ServiceSpec), annotations ...string) {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"}, LoadBalancerSourceRanges: []string{clients},
		Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(8080)}},
	}}
	for _, annotation := range annotations {
		key, value, _ := strings.Cut(annotation, "=")
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, shared.Annotation+key, value)
	}
	if change != nil {
		change(&s.Spec)
	}
	kubetest.Create(o.t, o.Client.CoreV1().Services(metav1.NamespaceDefault), s)
	o.Address(name)
}

func (o *operator) balancer() simulator.LoadBalancerState { return o.Cloud.LoadBalancers()[0] }

// wrongSettings are the outages whose fix changes the Service, for the controller manager to apply.
func (o *operator) wrongSettings() {
	apart := o.Cloud.AddNetwork(simulator.NetworkSpec{Name: "apart", Subnets: []string{"10.1.0.0/24"}}).SubnetIDs
	o.Cloud.AddRouter(simulator.RouterSpec{Name: "apart", SubnetIDs: apart, ExternalNetworkID: o.Cloud.Router(o.RouterID).GatewayNetworkID})
	local := func(s *corev1.ServiceSpec) { s.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal }
	for _, tt := range []struct {
		name, annotations, fix string
		change                 func(*corev1.ServiceSpec)
	}{
		{"other-subnet", "subnet-id=" + apart[0] + " member-subnet-id=" + apart[0], "member-subnet-id=" + o.SubnetIDs[0], nil},
		{"local-without-monitor", "enable-health-monitor=false", "enable-health-monitor=true", local},
	} {
		o.outage(tt.name, func(o *operator) {
			o.expose(tt.name, tt.change, strings.Fields(tt.annotations)...)
			o.shell.Fix("svc/"+tt.name, tt.fix)
			o.shell.Works("svc/" + tt.name)
			o.Forget(tt.name)
		})
	}
}

func otherClients(o *operator) {
	o.Cloud.EditLoadBalancer(o.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []string{"10.9.9.9/32"}})
	o.shell.Fix(web, "--allowed-cidr "+clients)
	o.shell.Works(web)
}

// failedBalancer runs the command of the manual, because explain prints none for a load balancer that may still serve.
func failedBalancer(o *operator) {
	o.Cloud.SetLoadBalancerStatus(o.balancer().ID, "ERROR")
	o.shell.Fix(web, "#fail-over-a-load-balancer")
	o.admin().Run("openstack loadbalancer failover --wait " + o.balancer().ID)
	o.shell.Works(web)
}

func (o *operator) detachFloatingIP() {
	o.shell.Run("openstack floating ip unset --port " + o.Address("web"))
}

func changedVIPPort(o *operator) {
	o.detachFloatingIP()
	o.Cloud.SetPortFixedIPs(o.balancer().VIPPortID, "192.168.11.99")
	o.shell.Fix(web, "port set --fixed-ip")
	o.shell.Fix(web, "floating ip set")
	o.shell.Works(web)
}

func deletedVIPPort(o *operator) {
	o.Cloud.DeletePort(o.balancer().VIPPortID)
	o.admin().Fix(web, "failover")
	o.shell.Fix(web, "floating ip set")
	o.shell.Works(web)
}

// isolatedRouter begins with the floating IP: while that is attached, Neutron keeps the gateway and the interface.
func isolatedRouter(o *operator) {
	routes := o.Cloud.Router(o.RouterID).Routes
	o.detachFloatingIP()
	o.detachRouter()
	o.shell.Run("openstack router unset --external-gateway " + o.RouterID)
	o.shell.Fix(web, "router add subnet")
	o.Cloud.SetRoutes(o.RouterID, routes)
	o.shell.Fix(web, "router set --external-gateway")
	o.shell.Fix(web, "floating ip set")
	o.shell.Works(web)
}

// failedParts runs the commands of the manual, and leaves it to the controller manager to create the parts again.
func failedParts(o *operator) {
	b := o.balancer()
	pool := b.Pools[0]
	for _, part := range []struct {
		kind, id string
		gone     func() bool
	}{
		{"member", pool.Members[0].ID, func() bool { return len(o.balancer().Pools[0].Members) == 1 }},
		{"healthmonitor", pool.Monitor.ID, func() bool { return o.balancer().Pools[0].Monitor == nil }},
		{"pool", pool.ID, func() bool { return len(o.balancer().Pools) == 0 }},
		{"listener", b.Listeners[0].ID, func() bool { return len(o.balancer().Listeners) == 0 }},
	} {
		o.Cloud.SetLoadBalancerStatus(part.id, "ERROR")
		arguments := part.id
		if part.kind == "member" {
			arguments = pool.ID + " " + part.id
		}
		if o.shell.Run("openstack loadbalancer " + part.kind + " delete --wait " + arguments); !part.gone() {
			o.t.Fatalf("the %s is still there", part.kind)
		}
	}
}

// providerOVN has the outages whose fixes are printed only for that provider.
func providerOVN(o *operator) {
	o.Forget("web")
	o.stopController()
	conf := o.CloudConf() + "[LoadBalancer]\nlb-provider=ovn\nlb-method=SOURCE_IP_PORT\nmanage-security-groups=true\n"
	if err := o.WriteCloudConf(conf); err != nil {
		o.t.Fatal(err)
	}
	o.storeCloudConf(conf)
	o.Lead(quick...)
	o.expose("udp", func(s *corev1.ServiceSpec) {
		s.ExternalTrafficPolicy, s.Ports[0].Protocol = corev1.ServiceExternalTrafficPolicyLocal, corev1.ProtocolUDP
	})
	o.shell.Works("svc/udp")

	// Make it a Service of an earlier release, whose members do not follow the pods.
	o.stopController()
	o.Cloud.EditLoadBalancer(o.balancer().Pools[0].ID, simulator.Attributes{"tags": []string{o.balancer().Name}})
	o.Edit("udp", func(s *corev1.Service) { s.Annotations["loadbalancer.openstack.org/load-balancer-settings"] = "{}" })
	o.Lead(quick...)
	o.Until(time.Minute, "all nodes are members", func(context.Context) bool { return len(o.balancer().Pools[0].Members) > 1 })
	o.shell.Fix("svc/udp", "externalTrafficPolicy")
	o.shell.Works("svc/udp")

	o.stopController()
	o.Cloud.DeletePort(o.balancer().VIPPortID)
	o.shell.Fix("svc/udp", "delete --cascade")
	o.Lead(quick...)
	o.shell.Works("svc/udp")
	o.Forget("udp")
}
