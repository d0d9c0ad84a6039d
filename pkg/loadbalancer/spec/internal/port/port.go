// Package port answers what a Service requests for each of its ports: the protocols, the certificates, the health check,
// and a value for each row of package setting. It does not look at the cloud.
package port

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/tree"
)

// Port holds the requested settings of one Service port.
type Port struct {
	Spec                           v1.ServicePort
	Key                            tree.Key
	ListenerProtocol, PoolProtocol tree.Protocol
	// HasExplicitProtocol is true if the protocol annotation or appProtocol determines the listener's protocol.
	HasExplicitProtocol bool

	ListenerName, PoolName, MonitorName string

	// Values holds the requested or default value of each setting that the controller writes.
	Values setting.Values
	// RequestedBy maps the name of each explicitly requested setting to the annotation key or cloud.conf option that
	// requests it, for use in warnings and errors.
	RequestedBy map[string]string
	// Secrets lists the names of the TLS Secrets, starting with the default certificate. It is empty if the port uses
	// Barbican references instead.
	Secrets []string
	Monitor Monitor
	// AffinitySeconds is the session affinity timeout, or 0 without session affinity.
	AffinitySeconds int
	// UsesPodMembers is true if the port has no NodePort, so that its members are pods.
	UsesPodMembers bool
	// HealthCheckNodePort is the port at which kube-proxy reports whether a node has a pod. It is 0 unless
	// externalTrafficPolicy is Local and the members are nodes.
	HealthCheckNodePort int
	// Annotations looks up the per-port and Service-wide annotations that apply to the port.
	Annotations annotation.Scope
}

// Effective is a port whose requested settings have been merged with the values that it keeps from the cloud.
type Effective struct {
	Port
	// Check is the type and the HTTP request of the health monitor, or nil if the port gets none.
	Check *tree.Monitor
	// MonitorPort is the monitor_port that the members must keep, or nil if they get the usual one.
	MonitorPort *int
}

// DefaultAffinitySeconds is the session affinity timeout that the API server fills in. A Service with this value is
// treated as if it requested no timeout.
const DefaultAffinitySeconds = int(v1.DefaultClientIPServiceAffinitySeconds)

// Input is everything that Read depends on, apart from the annotations.
type Input struct {
	Service *v1.Service
	Config  *config.LoadBalancer
	Class   *config.LoadBalancerClass
	// BalancerName is the name from which those of the listeners, pools and monitors are built.
	BalancerName string
}

// Read returns the Service's ports, in the order of its spec. It records the problems in r.
func Read(r *annotation.Reader, in Input) []Port {
	if len(in.Service.Spec.Ports) == 0 {
		r.Reject("spec.ports", "", "the Service has no port", "add at least one")
	}
	refs, all := indexRefs(in.Service), make([]Port, 0, len(in.Service.Spec.Ports))
	for i, spec := range in.Service.Spec.Ports {
		s, tcpScope := r.Scope(refs.of(spec)...), r.Scope(refs.forTCPSettings(spec)...)
		method := s.Enum(setting.Method, cmp.Or(in.Class.LBMethod, in.Config.LBMethod))
		p := Port{
			Spec: spec, Annotations: s, AffinitySeconds: affinitySeconds(in.Service), UsesPodMembers: spec.NodePort == 0,
			ListenerName: owner.PartName("listener", i, in.BalancerName), PoolName: owner.PartName("pool", i, in.BalancerName),
			MonitorName: owner.PartName("monitor", i, in.BalancerName), Monitor: Monitor{Enabled: s.Bool(setting.EnableMonitor, in.Config.CreateMonitor)},
			Values: setting.Values{setting.Method: method.Value}, RequestedBy: map[string]string{setting.Method: method.Key},
		}
		p.chooseProtocols(tcpScope, in.Config)
		p.readRows(s, in.Config)
		p.readTLSSettings(tcpScope, in.Config)
		p.checkMemberTLS(tcpScope, in.Config)
		p.readHTTPCheck(tcpScope)
		p.Key = tree.Key{Transport: p.ListenerProtocol.Transport(), Port: int(spec.Port)}
		if !p.UsesPodMembers && in.Service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
			p.HealthCheckNodePort = int(in.Service.Spec.HealthCheckNodePort)
		}
		all = append(all, p)
	}
	if !AnyTerminatesTLS(all) {
		rejectUnusedTLSSettings(r)
	}
	if !slices.ContainsFunc(in.Service.Spec.Ports, IsTCP) {
		rejectUnusedMemberTLS(r)
	}
	return all
}

// readRows reads the annotations that need no code of their own. chooseProtocols must have run.
//
// The settings of HTTP pools are read for every TCP port, because a port can keep that protocol without requesting it.
func (p *Port) readRows(s annotation.Scope, conf *config.LoadBalancer) {
	for _, row := range setting.Rows {
		hasSetting := row.On.Include(p.ListenerProtocol, p.PoolProtocol)
		if row.Custom || !hasSetting && (row.On != setting.HTTPPools || !IsTCP(p.Spec)) {
			continue
		}
		byDefault, hasDefault := row.DefaultValue(conf)
		switch requested := s.Canonical(row.Name, byDefault); {
		case row.IsLeftToOperator() && requested.Value == "false" && row.Kind == setting.Bool:
			p.Values[row.Name] = requested.Value
		case requested.Value != "" && requested.Value != byDefault:
			p.Values[row.Name], p.RequestedBy[row.Name] = requested.Value, requested.Key
			if requested.PerPort && !hasSetting {
				s.Reject(requested.Key, requested.Value, "is only for ports that are http or terminated-https", adviceSetProtocol)
			}
		case hasDefault:
			p.Values[row.Name] = byDefault
		case s.WasApplied(row.Name):
			p.Values[row.Name] = row.Usual[0] // the annotation was removed, so reset the field to Octavia's default
		}
	}
}

const adviceSetProtocol = "set the port's protocol, or remove it"

// Requests reports whether the port requests a value other than the default for the named row, and can have it with its
// protocols.
func (p *Port) Requests(name string) bool {
	return p.RequestedBy[name] != "" && setting.RowByName[name].On.Include(p.ListenerProtocol, p.PoolProtocol)
}

// affinitySeconds returns the Service's session affinity timeout, or 0 without session affinity.
func affinitySeconds(service *v1.Service) int {
	if service.Spec.SessionAffinity != v1.ServiceAffinityClientIP {
		return 0
	}
	if c := service.Spec.SessionAffinityConfig; c != nil && c.ClientIP != nil && c.ClientIP.TimeoutSeconds != nil {
		return max(int(*c.ClientIP.TimeoutSeconds), 1)
	}
	return DefaultAffinitySeconds
}

// IsTCP reports whether a Service port uses TCP, which is the default.
func IsTCP(port v1.ServicePort) bool { return port.Protocol == v1.ProtocolTCP || port.Protocol == "" }

// ExistingPool returns the pool of the port's listener, or nil. While the listener is being recreated, it returns the
// unattached pool whose members use the port's NodePort.
func (p *Port) ExistingPool(own *existing.Resources) *tree.Pool {
	return own.Pool(p.Key, int(p.Spec.NodePort), p.PoolProtocol)
}
