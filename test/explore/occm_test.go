package explore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// inherit NAME EDIT… creates a Service with what openstack-cloud-controller-manager v1.36 builds for it: one VIP, in the
// first family, and the default in place of each value that cannot be read. It needs the world occm.
func (w *world) inherit(args []string) {
	name := args[0]
	if !w.occm || w.service(name) != nil {
		return
	}
	w.create(args)
	s, r := w.service(name), w.record(name)
	b := w.occmBalancer(s)
	for i := range s.Spec.Ports {
		w.occmListener(s, b, i)
	}
	if w.groups && !w.unsecured {
		w.occmGroup(s)
	}
	address := w.occmAddress(s, &b)
	annotate(s, idKey, b.ID)
	annotate(s, addressKey, address)
	s.Finalizers = []string{"service.kubernetes.io/load-balancer-cleanup"}
	services := w.api.CoreV1().Services(s.Namespace)
	s = must(services.Update(w.t.Context(), s, metav1.UpdateOptions{}))
	s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: address, IPMode: new(v1.LoadBalancerIPModeVIP)}}
	must(services.UpdateStatus(w.t.Context(), s, metav1.UpdateOptions{}))
	r.address, w.lastShown[name] = address, address
	r.inherited = b.ID
	w.inherited[b.ID] = true
	w.adopted[name] = true
	r.edited = nil
}

func (w *world) occmName(s *v1.Service) string {
	return "kube_service_" + w.name + "_" + s.Namespace + "_" + s.Name
}

func (w *world) occmDescription(s *v1.Service) string {
	return "Kubernetes external service " + key(s) + " from cluster " + w.name
}

// occmSubnet is the word for the subnet of the VIP and of all members.
func occmSubnet(s *v1.Service) string {
	if s.Spec.IPFamilies[0] == v1.IPv6Protocol {
		return "nodes6"
	}
	return "nodes"
}

// occmRanges are the source ranges in the first family.
func occmRanges(s *v1.Service) []string {
	otherFamily := func(cidr string) bool { return packet.Family(cidr) != s.Spec.IPFamilies[0] }
	if ranges := slices.DeleteFunc(slices.Clone(s.Spec.LoadBalancerSourceRanges), otherFamily); len(ranges) > 0 {
		return ranges
	}
	return slices.DeleteFunc([]string{"0.0.0.0/0", "::/0"}, otherFamily)
}

// occmBalancer creates the load balancer, or tags the one that the Service shares.
func (w *world) occmBalancer(s *v1.Service) simulator.LoadBalancerState {
	name := w.occmName(s)
	if b := w.cloud.LoadBalancer(s.Annotations[idKey]); b.ID != "" {
		w.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": append(b.Tags, name)})
		return b
	}
	provider := "amphora"
	if w.ovn {
		provider = "ovn"
	}
	return w.cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "description": w.occmDescription(s), "provider": provider, "vip_subnet_id": w.subnetID(occmSubnet(s)), "tags": []string{name},
	})
}

// occmListener creates the listener, the pool, the members and the monitor for one port of the Service.
func (w *world) occmListener(s *v1.Service, b simulator.LoadBalancerState, i int) {
	port, suffix := s.Spec.Ports[i], fmt.Sprintf("_%d_%s", i, w.occmName(s))
	if listenerAt(&b, port.Protocol, int(port.Port)) != nil {
		return
	}
	protocol := wishOf(s).listener(port.Protocol, int(port.Port), w.ovn)
	pool := simulator.Attributes{"name": "pool" + suffix, "protocol": protocol, "lb_algorithm": "SOURCE_IP_PORT"}
	listener := simulator.Attributes{"name": "listener" + suffix, "protocol": protocol, "protocol_port": int(port.Port), "tags": []string{w.occmName(s)}}
	if !w.ovn {
		pool["lb_algorithm"] = "ROUND_ROBIN"
		listener["allowed_cidrs"] = occmRanges(s)
	}
	if protocol == "HTTP" {
		listener["insert_headers"] = map[string]any{"X-Forwarded-For": "true"}
	}
	poolID := w.cloud.AddPool(b.ID, pool)
	listener["default_pool_id"] = poolID
	w.inherited[w.cloud.AddListener(b.ID, listener)] = true

	asksKubeProxy := w.monitored(s) && wishOf(s).local && !w.ovn
	for _, node := range sorted(w.servers) {
		address := find(w.servers[node].Addresses, func(a *string) bool { return packet.Family(*a) == s.Spec.IPFamilies[0] })
		member := simulator.Attributes{"name": node, "address": *address, "protocol_port": int(port.NodePort), "subnet_id": w.subnetID(occmSubnet(s))}
		if asksKubeProxy {
			member["monitor_port"] = int(s.Spec.HealthCheckNodePort)
		}
		w.cloud.AddMember(poolID, member)
	}
	monitor := simulator.Attributes{"name": "monitor" + suffix, "type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1, "max_retries_down": 3}
	switch {
	case !w.monitored(s):
		return
	case asksKubeProxy:
		maps.Copy(monitor, simulator.Attributes{"type": "HTTP", "url_path": "/healthz", "http_method": "GET", "expected_codes": "200"})
	case port.Protocol == v1.ProtocolUDP:
		monitor["type"] = "UDP-CONNECT"
	}
	w.cloud.AddMonitor(poolID, monitor)
}

// monitored reports whether the Service or cloud.conf asks for a health monitor.
func (w *world) monitored(s *v1.Service) bool {
	return cmp.Or(s.Annotations[monitorKey], fmt.Sprint(w.monitors)) == "true"
}

// occmGroup creates the Service's security group, and adds it to the nodes' ports.
func (w *world) occmGroup(s *v1.Service) {
	name := fmt.Sprintf("lb-sg-%s-%s-%s", s.UID, s.Namespace, s.Name)
	description := "Security Group for " + key(s) + " Service LoadBalancer in cluster " + w.name
	w.call(http.MethodPost, neutron+"security-groups", fmt.Sprintf(`{"security_group": {"name": %q, "description": %q}}`, name, description))
	group := find(w.cloud.SecurityGroups(), func(g *simulator.SecurityGroupState) bool { return g.Name == name })
	w.inherited[group.ID] = true
	allow := func(protocol v1.Protocol, port int32, cidr string) {
		rule := map[string]any{
			"security_group_id": group.ID, "direction": "ingress", "ethertype": packet.Family(cidr), "remote_ip_prefix": cidr,
			"protocol": strings.ToLower(string(protocol)), "port_range_min": port, "port_range_max": port,
		}
		w.call(http.MethodPost, neutron+"security-group-rules", fmt.Sprintf(`{"security_group_rule": %s}`, must(json.Marshal(rule))))
	}
	subnet := subnetCIDRs[occmSubnet(s)]
	sources := []string{subnet}
	if w.ovn {
		sources = occmRanges(s)
	}
	for _, port := range s.Spec.Ports {
		for _, cidr := range sources {
			allow(port.Protocol, port.NodePort, cidr)
		}
	}
	if w.monitored(s) && wishOf(s).local {
		allow(v1.ProtocolTCP, s.Spec.HealthCheckNodePort, subnet)
	}
	for _, server := range w.servers {
		port := w.cloud.Port(server.PortIDs[0])
		groups := must(json.Marshal(append(port.SecurityGroups, group.ID)))
		w.call(http.MethodPut, neutron+"ports/"+port.ID, fmt.Sprintf(`{"port": {"security_groups": %s}}`, groups))
	}
}

// occmAddress returns the address for the status, and creates the floating IP of an external owner.
func (w *world) occmAddress(s *v1.Service, b *simulator.LoadBalancerState) string {
	if w.wish(s).internal || ipv6(b.VIPAddress) || w.lacks.floatingIPs {
		return b.VIPAddress
	}
	if ip := w.network().floatingIPOf(b); ip != nil {
		return ip.Address
	}
	if b.Name != w.occmName(s) {
		return b.VIPAddress
	}
	spec := simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: b.VIPPortID, Description: "Floating IP for " + w.occmDescription(s)}
	ip := w.cloud.AddFloatingIP(spec)
	w.inherited[ip.ID] = true
	return ip.Address
}

// tune SERVICE header|persistence|tag|disable-member makes a setting by hand that openstack-cloud-controller-manager
// leaves alone.
func (w *world) tune(args []string) {
	b := w.cloud.LoadBalancer(w.record(args[0]).inherited)
	l := find(b.Listeners, func(l *simulator.ListenerState) bool { return holds(args[0], l) })
	if !w.occm || l == nil {
		return
	}
	edit, pool := w.cloud.EditLoadBalancer, poolOf(&b, l)
	known(w, map[string]func(){
		"header": func() {
			if l.Protocol == "HTTP" {
				edit(l.ID, simulator.Attributes{"insert_headers": map[string]any{"X-Forwarded-For": "true", "X-Forwarded-Proto": "true"}})
			}
		},
		"persistence": func() {
			edit(pool.ID, simulator.Attributes{"session_persistence": map[string]any{"type": "SOURCE_IP"}})
		},
		"tag": func() { edit(b.ID, simulator.Attributes{"tags": append(b.Tags, handTag)}) },
		"disable-member": func() {
			member := pool.Members[len(pool.Members)-1]
			w.disabled[member.ID], w.disabled[member.Address] = true, true
			edit(member.ID, simulator.Attributes{"admin_state_up": false})
		},
	}, args[1])()
}

const handTag = "billing"

// asksLate reports whether the Service names an address that openstack-cloud-controller-manager has ignored.
func (w *world) asksLate(s *v1.Service) bool {
	return s.Spec.LoadBalancerIP != "" && s.Spec.LoadBalancerIP == w.record(key(s)).ignoredAddress
}
