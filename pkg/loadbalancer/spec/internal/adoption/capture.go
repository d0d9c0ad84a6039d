package adoption

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/kept"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Balancer describes the Service's existing load balancer. It is not modified.
type Balancer struct {
	// Listeners has the existing resources, and all that is needed to build the desired ones.
	Listeners *listener.Input
	// VIPFamilies are the IP families of the load balancer's addresses.
	VIPFamilies []v1.IPFamily
	// Exposed is true if the Service is internal but the load balancer has a floating IP.
	Exposed bool
	// ListenersCanRestrictClients is true if allowed CIDRs take effect. ManagedGroupEnforcesRanges is true if the
	// Service's security group on the nodes restricts the clients instead.
	ListenersCanRestrictClients, ManagedGroupEnforcesRanges bool
	// PublishedIPMode is the IP mode in the Service's status, spelled as in the ip-mode annotation, or "".
	PublishedIPMode string
	// LacksFloatingIP is true if the Service's first IP family is IPv6, and it publishes its IPv4 VIP.
	LacksFloatingIP bool
}

// capture collects the manual settings of a load balancer.
type capture struct {
	request *Request
	*Balancer
	saved stored.ManualSettings
	// merger sees the values in saved as they are added.
	merger *kept.Merger
}

// Capture returns the values that the load balancer must keep, so that taking it over does not change its behavior.
func Capture(r *Request, b *Balancer) stored.ManualSettings {
	c := capture{request: r, Balancer: b, saved: stored.ManualSettings{}}
	c.merger = kept.NewMerger(kept.Input{
		Ports: r.Ports, Manual: c.saved, Existing: b.Listeners.Existing, Capabilities: b.Listeners.Capabilities,
		LastApplied: r.LastApplied, SerialAPICalls: r.Config.ProviderRequiresSerialAPICalls,
	})
	for _, p := range lists.Pointers(r.Ports) {
		c.savePort(p)
	}
	c.saveUpstreamBehavior()
	r.dropObsolete(c.saved)
	updateRanges(r, b, c.saved, map[string]string{})
	r.savePlainText(b.Listeners.Existing, c.saved, true)
	SaveOperatorValues(r, b.Listeners.Existing, c.saved)
	return c.saved
}

// save saves a value found in Octavia so that the port keeps it. It skips settings that the Service or cloud.conf
// specifies, and values left over from a removed annotation.
func (c *capture) save(p *port.Port, name, value string) {
	if !c.request.specifies(p, name) && !slices.ContainsFunc(settingsThatDetermine(p, name), p.Annotations.WasApplied) {
		c.saved[stored.ManualSettingKey{Name: name, Port: p.Key.String()}] = value
	}
}

// desired returns the listener that the port gets with the values saved so far, or nil. Resolve reports the problems.
func (c *capture) desired(p *port.Port) *tree.Listener {
	effective, _ := c.merger.Merge(p)
	l, _ := listener.Build(c.Listeners, effective)
	return l
}

// savePort saves the settings in which the port's actual listener, pool and monitor differ from the desired state. It
// saves the protocols and the monitor type first, because the rows of package setting depend on them.
func (c *capture) savePort(p *port.Port) {
	own := c.Listeners.Existing
	actual, desired := own.ByKey[p.Key], c.desired(p)
	if desired == nil {
		return
	}
	if actual == nil {
		actual = &tree.Listener{Protocol: desired.Protocol, Settings: c.request.LastApplied.ReplacedListenerSettings(p.Key), Pool: p.ExistingPool(own)}
	}
	c.saveProtocols(p, actual, desired)
	if c.blocksSomeClients(actual) && !c.request.LastApplied.GlobalIPv6.Is(stored.Confined) {
		c.save(p, stored.SourceRanges, strings.Join(actual.Settings.AllowedCIDRs, ","))
	}
	if actual.Pool != nil {
		c.saveMembers(p, actual.Pool)
		c.saveMonitor(p, actual.Pool)
	}

	desired = c.desired(p)
	for _, row := range setting.Rows {
		have, known := row.Get(actual)
		want, _ := row.Get(desired)
		if known && have != want && row.IsManaged(desired, c.Listeners.Capabilities) {
			c.save(p, row.Name, have)
		}
	}
}

func (b *Balancer) blocksSomeClients(l *tree.Listener) bool {
	return source.FromAllowedCIDRs(l.Settings.AllowedCIDRs).BlocksSomeClients(b.VIPFamilies...)
}

func (c *capture) saveProtocols(p *port.Port, actual, desired *tree.Listener) {
	switch {
	case actual.Protocol == desired.Protocol, actual.Protocol == tree.Prometheus:
	case actual.TerminatesTLS():
		c.save(p, setting.TLSContainer, ptr.Deref(actual.Settings.DefaultTLSContainerRef, ""))
	default:
		c.save(p, setting.Protocol, string(actual.Protocol))
	}
	if pool := actual.Pool; pool != nil && pool.Protocol.IsProxy() && pool.Protocol != desired.Pool.Protocol {
		c.save(p, setting.ProxyProtocol, string(pool.Protocol))
	}
}

// saveMembers notes that an operator has tuned the members, if one has a custom weight, is a backup, or has its own
// monitor address or port.
func (c *capture) saveMembers(p *port.Port, actual *tree.Pool) {
	tuned := slices.ContainsFunc(actual.Members, func(m tree.Member) bool {
		hasOwnMonitorTarget := m.MonitorAddress != "" || !ptr.Equal(m.MonitorPort, actual.MonitorPort())
		return c.Listeners.Existing.UndrainedWeight(&m) != 1 || m.Backup || hasOwnMonitorTarget
	})
	if tuned && !p.UsesPodMembers {
		c.save(p, stored.KeepMemberSettings, "weights and roles")
	}
}

// saveMonitor saves what the controller needs so that it does not delete the pool's health monitor, or change its type or
// port.
func (c *capture) saveMonitor(p *port.Port, actual *tree.Pool) {
	if !c.merger.CanKeepMonitor(p, actual) {
		return
	}
	if !p.Monitor.Enabled.Value && !p.Annotations.IsInvalid(setting.EnableMonitor) {
		c.save(p, setting.EnableMonitor, "true")
	}
	desired, _ := c.merger.Merge(p)
	if desired.Check == nil || c.merger.KeepsCurrentCheck(p) {
		return
	}
	if desired.Check.Type != actual.Monitor.Type {
		c.save(p, setting.MonitorProtocol, actual.Monitor.Type)
	}
	number := ptr.Deref(actual.MonitorPort(), 0)
	if number != 0 || p.HealthCheckNodePort != 0 && actual.Monitor.Type == "HTTP" {
		c.save(p, stored.HealthMonitorPort, strconv.Itoa(number))
	}
}

// saveUpstreamBehavior saves a Service-wide manual setting for each way in which cloud-provider-openstack treated the
// Service differently than this controller would, such as its IP mode. The Service then keeps that behavior after the
// migration.
func (c *capture) saveUpstreamBehavior() {
	saveIf := func(condition bool, name, value string) {
		if condition {
			c.saved[stored.ManualSettingKey{Name: name}] = value
		}
	}
	listeners := c.Listeners.Existing.Listeners
	unmonitored := func(l *tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor == nil }
	saveIf(slices.ContainsFunc(listeners, unmonitored), stored.NoHealthMonitor, "true")
	// With IP mode VIP, kube-proxy sends clients in the cluster straight to the pods, without the load balancer's TLS
	// termination. Those clients might rely on connecting without TLS, so the Service keeps that IP mode.
	annotatedMode, _ := c.request.LastApplied.Annotation(stored.AnnotationKey{Name: setting.IPMode})
	bypassed := c.PublishedIPMode == "vip" && annotatedMode == ""
	saveIf(bypassed && slices.ContainsFunc(listeners, (*tree.Listener).TerminatesTLS), setting.IPMode, "vip")
	saveIf(c.LacksFloatingIP, stored.WithoutFloatingIP, "true")
	saveIf(c.ManagedGroupEnforcesRanges, stored.NoImplicitSources, "true")
	saveIf(true, stored.WhitespaceIgnoredKeys, strings.Join(c.request.WhitespaceIgnoredKeys, ","))
}

// Refresh returns a copy of the saved manual settings with the current values of those that are expected to change in
// Octavia, such as certificates and allowed CIDRs.
func Refresh(r *Request, b *Balancer, saved stored.ManualSettings) stored.ManualSettings {
	next := maps.Clone(saved)
	byPort := map[string]*tree.Listener{}
	for _, l := range b.Listeners.Existing.Listeners {
		byPort[l.Key().String()] = l
	}
	for key, value := range saved {
		if l := byPort[key.Port]; l != nil && cloudOverridesSavedValue(key.Name, value) {
			if now, known := currentValue(l, key.Name); known {
				next[key] = now
			}
		}
	}
	updateRanges(r, b, next, r.LastApplied.ManualSettingsFor(r.Service.String()).AllowedCIDRsByPort())
	SaveOperatorValues(r, b.Listeners.Existing, next)
	return next
}

// cloudOverridesSavedValue reports whether a listener's current value in Octavia overrides the value saved in the
// load-balancer-settings annotation. This applies to:
//   - certificates, which operators renew in Octavia
//   - values that were too long to save, and for which the annotation has the placeholder stored.ValueTooLong
func cloudOverridesSavedValue(name, value string) bool {
	isCertificate := name == setting.TLSContainer || name == setting.SNIContainers
	return isCertificate || value == stored.ValueTooLong
}

func currentValue(l *tree.Listener, name string) (value string, known bool) {
	switch row := setting.RowByName[name]; {
	case name == stored.SourceRanges:
		return strings.Join(l.Settings.AllowedCIDRs, ","), l.Settings.AllowedCIDRs != nil
	case row == nil || row.On == setting.TLSListeners && !l.TerminatesTLS():
		return "", false
	default:
		return row.Get(l)
	}
}
