package tooltest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/groups"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/ports"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// AddStack makes a network behind a router, with servers that have a route and an
// address pair each for their pods.
func (w *Tenant) AddStack(name, cidr, pods string, servers int) *Stack {
	w.T.Helper()
	s := &Stack{Net: w.Cloud.AddNetwork(simulator.NetworkSpec{Name: name, Subnets: []string{cidr}})}
	s.Router = w.Cloud.AddRouter(simulator.RouterSpec{Name: name + "-router", SubnetIDs: s.Net.SubnetIDs, ExternalNetworkID: w.External.ID})
	var routes []simulator.RouteState
	for i := range servers {
		server := w.Cloud.AddServer(simulator.ServerSpec{Name: fmt.Sprintf("%s-%d", name, i), Networks: []simulator.NIC{{NetworkID: s.Net.ID}}})
		s.Servers = append(s.Servers, server)
		prefix := fmt.Sprintf("%s.%d.0/24", pods, i)
		routes = append(routes, simulator.RouteState{Destination: prefix, NextHop: server.Addresses[0]})
		w.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: prefix})
	}
	w.Cloud.SetRoutes(s.Router, routes)
	return s
}

// Stack is what one cluster stands on, made by whoever made the cluster.
type Stack struct {
	Net     simulator.Network
	Router  string
	Servers []simulator.Server
}

// Service makes what a cluster makes for a Service: a load balancer with a
// listener, a floating IP on it, and a security group on the servers' ports.
// Without a UID it is as openstack-cloud-controller-manager makes it.
func (w *Tenant) Service(s *Stack, c owner.Cluster, name string) simulator.LoadBalancerState {
	w.T.Helper()
	w.services++
	service := owner.Service{Namespace: "shop", Name: name, UID: fmt.Sprintf("5d8c5c1e-8f1e-4a39-9a56-%012d", w.services)}
	balancer := c.BalancerName(service)
	tags := []string{balancer, c.Tag()}
	descriptions := []string{c.BalancerDescription(service), c.FloatingIPDescription(service), c.SecurityGroupDescription(service)}
	if c.UID == "" {
		tags = []string{balancer}
		descriptions = []string{
			"Kubernetes external service shop/" + name + " from cluster " + c.Name,
			owner.FloatingIPPrefix + "shop/" + name + " from cluster " + c.Name,
			"Security Group for shop/" + name + " Service LoadBalancer in cluster " + c.Name,
		}
	}
	b := w.Cloud.AddLoadBalancer(simulator.Attributes{
		"name": balancer, "description": descriptions[0], "tags": tags, "vip_subnet_id": s.Net.SubnetIDs[0],
		"listeners": []simulator.Attributes{{
			"name": owner.PartName("listener", 0, balancer), "protocol": "TCP", "protocol_port": 80, "tags": []string{balancer},
			"default_pool": simulator.Attributes{
				"name": owner.PartName("pool", 0, balancer), "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "tags": []string{balancer},
			},
		}},
	})
	w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, PortID: b.VIPPortID, Description: descriptions[1]})
	group, err := groups.Create(w.T.Context(), w.Neutron, groups.CreateOpts{Name: owner.SecurityGroupName(service), Description: descriptions[2]}).Extract()
	if err != nil {
		w.T.Fatal(err)
	}
	for _, server := range s.Servers {
		all := w.Cloud.Port(server.PortIDs[0]).SecurityGroups
		all = append(all, group.ID)
		if _, err := ports.Update(w.T.Context(), w.Neutron, server.PortIDs[0], ports.UpdateOpts{SecurityGroups: &all}).Extract(); err != nil {
			w.T.Fatal(err)
		}
	}
	return b
}

// Die ends the servers, and with them the cluster. Nobody removes what it made.
func (w *Tenant) Die(s *Stack) {
	for _, server := range s.Servers {
		w.Cloud.DeleteServer(server.ID)
	}
}

// Unstack deletes the stack as whoever made it does: interface, router, subnet, network.
func (w *Tenant) Unstack(s *Stack) []error {
	ctx := w.T.Context()
	_, detach := routers.RemoveInterface(ctx, w.Neutron, s.Router, routers.RemoveInterfaceOpts{SubnetID: s.Net.SubnetIDs[0]}).Extract()
	return []error{
		detach,
		routers.Delete(ctx, w.Neutron, s.Router).ExtractErr(),
		subnets.Delete(ctx, w.Neutron, s.Net.SubnetIDs[0]).ExtractErr(),
		networks.Delete(ctx, w.Neutron, s.Net.ID).ExtractErr(),
	}
}

// GroupNames are the security groups of the project that Services had.
func (w *Tenant) GroupNames() []string {
	w.T.Helper()
	pages, err := groups.List(w.Neutron, groups.ListOpts{}).AllPages(w.T.Context())
	if err != nil {
		w.T.Fatal(err)
	}
	all, err := groups.ExtractGroups(pages)
	if err != nil {
		w.T.Fatal(err)
	}
	var names []string
	for _, g := range all {
		if strings.HasPrefix(g.Name, "lb-sg-") {
			names = append(names, g.Name[strings.LastIndex(g.Name, "-")+1:])
		}
	}
	slices.Sort(names)
	return names
}

// BalancerNames are the sorted names of all load balancers.
func (w *Tenant) BalancerNames() []string {
	var names []string
	for _, b := range w.Cloud.LoadBalancers() {
		names = append(names, b.Name)
	}
	slices.Sort(names)
	return names
}

// Certificate stores one for a Service of the cluster blue.
func (w *Tenant) Certificate(service string) {
	w.T.Helper()
	_, client := w.Client()
	_, err := client.StoreCertificate(w.T.Context(), tree.Certificate{
		Name: owner.CertificateName(owner.Service{Namespace: "shop", Name: service}), Owner: Blue.Tag(), Secret: service + "-tls", Digest: "1", Issued: time.Now(), Expires: time.Now(),
	}, []byte{0x30, 3, 2, 1, 3}) // the least that passes for PKCS #12: a sequence with the version
	if err != nil {
		w.T.Fatal(err)
	}
}

// Share puts the tag and a listener of a Service on a load balancer.
func (w *Tenant) Share(id, tag string, port int) {
	w.Cloud.EditLoadBalancer(id, simulator.Attributes{"tags": append(w.Cloud.LoadBalancer(id).Tags, tag)})
	w.Cloud.AddListener(id, simulator.Attributes{"name": owner.PartName("listener", 0, tag), "protocol": "TCP", "protocol_port": port, "tags": []string{tag}})
}

// Volume adds a volume that the CSI driver made for a cluster.
func (w *Tenant) Volume(name, cluster string) string {
	return w.Cloud.AddVolume(simulator.VolumeSpec{Name: name, SizeGiB: 3, Metadata: map[string]string{
		block.MetadataCluster: cluster, "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": "data",
	}})
}

// VolumeNames are the sorted names of all volumes.
func (w *Tenant) VolumeNames() []string {
	var names []string
	for _, v := range w.Cloud.Volumes() {
		names = append(names, v.Name)
	}
	slices.Sort(names)
	return names
}
