package spec

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// Status returns the load balancer status of the Service, with its addresses in the order of its IP families. The
// status is empty while there is no address to publish. In particular, an external Service that owns its load balancer
// does not publish its private VIP while it waits for a floating IP.
func (intent Intent) Status(desired tree.Desired, actual tree.Actual) *v1.LoadBalancerStatus {
	if actual.Balancer != nil && intent.request.Hostname != "" {
		return &v1.LoadBalancerStatus{Ingress: []v1.LoadBalancerIngress{{Hostname: intent.request.Hostname}}}
	}
	intent = intent.withEffectiveProtocols(desired, actual)
	style := address.IngressStyle{
		IPMode: intent.request.IPMode, TerminatesTLS: port.AnyTerminatesTLS(intent.request.Ports),
		ProxyProtocol: slices.ContainsFunc(intent.request.Ports, func(p port.Port) bool { return p.PoolProtocol.IsProxy() }),
		UseHostname:   intent.request.IngressHostname, HostnameSuffix: intent.request.Config.IngressHostnameSuffix,
	}
	status := &v1.LoadBalancerStatus{}
	for _, ip := range address.Published(intent.request.Address, desired, actual) {
		status.Ingress = append(status.Ingress, style.Ingress(ip))
	}
	return status
}

// Address returns the first IP address of the Service, even if its status has a hostname instead. It returns "" while
// there is no address.
func (intent Intent) Address(desired tree.Desired, actual tree.Actual) string {
	return cmp.Or(address.Published(intent.request.Address, desired, actual)...)
}

// withEffectiveProtocols returns a copy of the intent with the protocols and IP mode from which to build the Service's
// status. They can differ from what the annotations request, for example if a protocol was set directly in Octavia.
func (intent Intent) withEffectiveProtocols(desired tree.Desired, actual tree.Actual) Intent {
	intent = intent.withManualSettingsFromActual(actual)
	intent.request.Ports = slices.Clone(intent.request.Ports)
	needsProxy := false
	for _, p := range lists.Pointers(intent.request.Ports) {
		l := desired.Balancer.Listener(p.Key)
		if l != nil && l.Pool != nil && len(p.Secrets) == 0 {
			p.ListenerProtocol = l.Protocol
			p.PoolProtocol = l.Pool.Protocol
		}
		needsProxy = needsProxy || p.PoolProtocol.IsProxy() || len(p.Secrets) > 0
	}
	if intent.manualSettings.HasServiceWideValue(setting.IPMode) && !needsProxy {
		intent.request.IPMode = "vip"
	}
	return intent
}
