package kubetest

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

func isBalanced(s *v1.Service) bool { return s.Spec.Type == v1.ServiceTypeLoadBalancer }

func hasNodePorts(s *v1.Service) bool { return isBalanced(s) || s.Spec.Type == v1.ServiceTypeNodePort }

func isExternal(s *v1.Service) bool { return hasNodePorts(s) || len(s.Spec.ExternalIPs) > 0 }

func hasHealthCheck(s *v1.Service) bool {
	return isBalanced(s) && s.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal
}

func usesNodePort(s *v1.Service, number int32) bool {
	return s.Spec.HealthCheckNodePort == number || slices.ContainsFunc(s.Spec.Ports, func(p v1.ServicePort) bool { return p.NodePort == number })
}

func setServiceDefaults(s *v1.Service) {
	spec := &s.Spec
	spec.Type = cmp.Or(spec.Type, v1.ServiceTypeClusterIP)
	spec.SessionAffinity = cmp.Or(spec.SessionAffinity, v1.ServiceAffinityNone)
	if config := spec.SessionAffinityConfig; spec.SessionAffinity == v1.ServiceAffinityNone {
		spec.SessionAffinityConfig = nil
	} else if config == nil || config.ClientIP == nil || config.ClientIP.TimeoutSeconds == nil {
		spec.SessionAffinityConfig = &v1.SessionAffinityConfig{ClientIP: &v1.ClientIPConfig{TimeoutSeconds: new(v1.DefaultClientIPServiceAffinitySeconds)}}
	}
	for i := range spec.Ports {
		port := &spec.Ports[i]
		port.Protocol = cmp.Or(port.Protocol, v1.ProtocolTCP)
		port.TargetPort = cmp.Or(port.TargetPort, intstr.FromInt32(port.Port))
	}
	if isExternal(s) {
		spec.ExternalTrafficPolicy = cmp.Or(spec.ExternalTrafficPolicy, v1.ServiceExternalTrafficPolicyCluster)
	}
	if !isBalanced(s) {
		return
	}
	spec.AllocateLoadBalancerNodePorts = cmp.Or(spec.AllocateLoadBalancerNodePorts, new(true))
	for i, ingress := range s.Status.LoadBalancer.Ingress {
		if ingress.IP != "" && ingress.IPMode == nil {
			s.Status.LoadBalancer.Ingress[i].IPMode = new(v1.LoadBalancerIPModeVIP)
		}
	}
}

// dropForType clears what a Service's new type or traffic policy has no use for, unless the same write changes it.
func dropForType(old, next *v1.Service) {
	was, spec := &old.Spec, &next.Spec
	isNew := func(p v1.ServicePort) bool { return p.NodePort != 0 && !usesNodePort(old, p.NodePort) }
	if !hasNodePorts(next) && !slices.ContainsFunc(spec.Ports, isNew) {
		for i := range spec.Ports {
			spec.Ports[i].NodePort = 0
		}
	}
	if !hasHealthCheck(next) && spec.HealthCheckNodePort == was.HealthCheckNodePort {
		spec.HealthCheckNodePort = 0
	}
	if !isExternal(next) && spec.ExternalTrafficPolicy == was.ExternalTrafficPolicy {
		spec.ExternalTrafficPolicy = ""
	}
	if isBalanced(next) {
		return
	}
	if ptr.Equal(spec.AllocateLoadBalancerNodePorts, was.AllocateLoadBalancerNodePorts) {
		spec.AllocateLoadBalancerNodePorts = nil
	}
	if ptr.Equal(spec.LoadBalancerClass, was.LoadBalancerClass) {
		spec.LoadBalancerClass = nil
	}
	next.Status.LoadBalancer = v1.LoadBalancerStatus{}
}

// allocate gives a Service the address family and the node ports that it lacks: those that it had, or free ones.
func (t *table) allocate(old, next *v1.Service) {
	spec := &next.Spec
	if len(spec.IPFamilies) == 0 && spec.Type != v1.ServiceTypeExternalName {
		spec.IPFamilies = old.Spec.IPFamilies
		if len(spec.IPFamilies) == 0 {
			spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol}
		}
	}
	for i := range spec.Ports {
		port := &spec.Ports[i]
		if port.NodePort != 0 || !hasNodePorts(next) || !ptr.Deref(spec.AllocateLoadBalancerNodePorts, true) {
			continue
		}
		at := slices.IndexFunc(old.Spec.Ports, func(p v1.ServicePort) bool { return p.Name == port.Name })
		if at >= 0 && old.Spec.Ports[at].NodePort != 0 && !usesNodePort(next, old.Spec.Ports[at].NodePort) {
			port.NodePort = old.Spec.Ports[at].NodePort
		} else {
			port.NodePort = t.freeNodePort(next)
		}
	}
	if hasHealthCheck(next) && spec.HealthCheckNodePort == 0 {
		if spec.HealthCheckNodePort = old.Spec.HealthCheckNodePort; spec.HealthCheckNodePort == 0 {
			spec.HealthCheckNodePort = t.freeNodePort(next)
		}
	}
}

// freeNodePort counts down from the end of the range, so that a port that was given up does not come back.
func (t *table) freeNodePort(s *v1.Service) int32 {
	const last = 32767
	for {
		number := last - t.allocated
		t.allocated++
		taken := usesNodePort(s, number)
		for _, other := range t.objects {
			taken = taken || usesNodePort(other.(*v1.Service), number)
		}
		if !taken {
			return number
		}
	}
}
