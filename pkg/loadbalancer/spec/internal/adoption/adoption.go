// Package adoption answers what a load balancer keeps when the controller takes it over from another controller, usually
// cloud-provider-openstack.
//
// Operators might have tuned that load balancer directly in Octavia, for example with a connection limit. If neither
// the Service nor cloud.conf specifies such a value, Capture finds it, and the controller saves it in the
// load-balancer-settings annotation. The code calls these values manual settings. Later reconciles Load and Refresh
// them, and package kept merges them into the ports. Allowed CIDRs have their own rules; see manualRanges.
//
// The rows that are left to the operator, such as the CA of a pool, are saved in the same way for every load balancer,
// including those that the controller created. See SaveOperatorValues.
package adoption

import (
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Request is what the Service and cloud.conf specify. It is not modified.
type Request struct {
	Service owner.Service
	Ports   []port.Port
	Config  *config.LoadBalancer
	Class   *config.LoadBalancerClass

	Internal, HasSourceRanges bool
	// IPMode is the value of the ip-mode annotation, or "".
	IPMode string
	// WhitespaceIgnoredKeys lists the annotations that are ignored because of white space.
	WhitespaceIgnoredKeys []string
	LastApplied           *stored.Settings
}

// Load returns the saved manual settings that still apply. The result is nil if the controller has not taken over a load
// balancer for this Service.
func Load(r *Request) stored.ManualSettings {
	all := r.LastApplied.ManualSettingsFor(r.Service.String())
	r.dropObsolete(all)
	return all
}

// dropObsolete removes the values that need not be preserved any longer, for example because an annotation overrides the
// value or its port was removed.
func (r *Request) dropObsolete(all stored.ManualSettings) {
	if len(all) == 0 {
		return
	}
	ports := map[string]*port.Port{}
	for _, p := range lists.Pointers(r.Ports) {
		ports[p.Key.String()] = p
	}
	maps.DeleteFunc(all, func(key stored.ManualSettingKey, _ string) bool {
		if key.Port == "" {
			return !r.upstreamBehaviorStillApplies(key.Name)
		}
		p := ports[key.Port]
		if p != nil && key.Name == stored.PlainText {
			return p.RequestedBy[setting.PoolTLS] == "" && !p.Annotations.IsInvalid(setting.PoolTLS)
		}
		return p == nil || r.specifies(p, key.Name)
	})
}

// upstreamBehaviorStillApplies reports whether the Service still needs a behavior that it kept from
// cloud-provider-openstack. See saveUpstreamBehavior.
func (r *Request) upstreamBehaviorStillApplies(name string) bool {
	switch name {
	case stored.NoHealthMonitor:
		return slices.ContainsFunc(r.Ports, func(p port.Port) bool { return p.HealthCheckNodePort != 0 && !r.specifies(&p, setting.EnableMonitor) })
	case setting.IPMode:
		return r.IPMode == ""
	case stored.WithoutFloatingIP:
		return !r.Internal
	case stored.NoImplicitSources:
		return r.HasSourceRanges
	case stored.WhitespaceIgnoredKeys:
		return len(r.WhitespaceIgnoredKeys) > 0
	default:
		return false
	}
}

// settingsThatDetermine returns the names of all settings that can determine the value of the given setting. For example,
// the result for protocol includes x-forwarded-for, because that annotation turns a TCP listener into an HTTP listener.
func settingsThatDetermine(p *port.Port, name string) []string {
	choosesProtocol := []string{setting.Protocol, setting.UseAppProtocol, setting.TLSContainer, setting.TLSSecrets}
	switch name {
	case setting.TLSContainer:
		return choosesProtocol
	case setting.Protocol:
		return append(choosesProtocol, port.HeaderAnnotations...)
	case setting.TLSToMembers:
		return []string{setting.TLSToMembers, setting.PoolTLS}
	case setting.PoolTLS:
		if p.PoolProtocol == tree.HTTP {
			return []string{setting.TLSToMembers, setting.PoolTLS}
		}
		return []string{setting.PoolTLS}
	case setting.SNIContainers:
		return []string{setting.SNIContainers, setting.TLSSecrets}
	case setting.MonitorProtocol, stored.HealthMonitorPort:
		return port.HTTPCheckAnnotations
	case setting.EnableMonitor:
		return append([]string{setting.EnableMonitor}, port.HTTPCheckAnnotations...)
	case stored.SourceRanges:
		return []string{stored.SourceRanges, setting.VIPGroups}
	default:
		return []string{name}
	}
}

// specifies reports whether the Service or cloud.conf explicitly determines a setting of the port.
func (r *Request) specifies(p *port.Port, name string) bool {
	return slices.ContainsFunc(settingsThatDetermine(p, name), func(name string) bool {
		return p.Annotations.Specifies(name) || r.isSetByConfigOrSpec(p, name)
	})
}

// isSetByConfigOrSpec reports whether cloud.conf, the load balancer class or the Service's spec specifies a setting.
func (r *Request) isSetByConfigOrSpec(p *port.Port, name string) bool {
	switch name {
	case setting.Method:
		return r.Class.LBMethod != "" || r.Config.Names("lb-method")
	case setting.EnableMonitor:
		return r.Config.CreateMonitor
	case setting.UseAppProtocol:
		return r.Config.UseAppProtocol
	case setting.TLSContainer:
		return r.Config.DefaultTLSContainerRef != ""
	case stored.SourceRanges:
		return r.HasSourceRanges
	case setting.Affinity:
		return p.AffinitySeconds > 0
	case setting.AffinityTimeout:
		return p.AffinitySeconds > 0 && p.AffinitySeconds != port.DefaultAffinitySeconds
	default:
		row := setting.RowByName[name]
		return row != nil && row.ConfigKey != "" && r.Config.Names(row.ConfigKey)
	}
}

// Describe returns a summary of the ports' manual settings, for example "connection-limit=77 (TCP/80)", or "".
func Describe(manual stored.ManualSettings) string {
	var all []string
	for _, group := range manual.GroupByNameAndValue() {
		if group.Ports[0] != "" && setting.Lookup(group.Name).Default != setting.OctaviasDefault {
			all = append(all, group.Name+"="+text.Short(group.Value)+" ("+strings.Join(lists.Abridged(group.Ports, 5), ", ")+")")
		}
	}
	return strings.Join(all, "; ")
}

// Advise tells the user to copy allowed CIDRs and PROXY protocol settings from Octavia into the Service, because they
// determine whether clients can connect.
func Advise(manual stored.ManualSettings) (report problem.Report) {
	for _, group := range manual.GroupByNameAndValue() {
		ports := strings.Join(lists.Abridged(group.Ports, 5), ", ")
		switch group.Name {
		case stored.SourceRanges:
			report.Advise(problem.ManualSettingKept, "port %s allows only %s, which the Service does not specify; list the clients in %s",
				ports, strings.Join(lists.Abridged(setting.SplitCommas(group.Value), 10), ", "), source.Field)
		case setting.ProxyProtocol:
			version := map[bool]string{false: "v1", true: "v2"}[tree.Protocol(group.Value) == tree.ProxyV2]
			report.Advise(problem.ManualSettingKept, "port %s sends the PROXY protocol, which the Service does not specify; set annotation %s to %s, or to false",
				ports, setting.Prefix+setting.ProxyProtocol, version)
		}
	}
	return report
}
