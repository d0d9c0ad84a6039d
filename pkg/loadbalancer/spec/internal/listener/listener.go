// Package listener answers which listener, pool and health monitor a port gets in this cloud. It takes a port whose values
// are final, and reports those that Octavia or the provider does not support. It leaves the members and the allowed
// CIDRs to the caller.
package listener

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Input is everything that a Builder depends on. It is not modified.
type Input struct {
	Capabilities tree.Capabilities
	// Balancer is the Service's current load balancer, or nil. Existing holds the Service's own resources on it.
	Balancer *tree.Balancer
	Existing *existing.Resources

	Service      owner.Service
	BalancerName string
	// PoolKeys maps the generated pool name of each Service port to that port.
	PoolKeys map[string]tree.Key
	// ConfiguredProvider is lb-provider in cloud.conf, and ClassMethod is lb-method in the Service's class.
	ConfiguredProvider, ClassMethod string

	// Certificates maps the name of each TLS Secret to its certificate. StoredCertificates lists all certificates that
	// the controller has stored in Barbican for the Service.
	Certificates       map[string]facts.Certificate
	StoredCertificates []tree.Certificate
}

// builder builds the listener of one port.
type builder struct {
	*Input
	port   *port.Effective
	report problem.Report
	// actual is the existing listener with the port's key, whichever Service it belongs to, or nil.
	actual *tree.Listener
}

func newBuilder(in *Input, p port.Effective) *builder {
	p.Values, p.RequestedBy = maps.Clone(p.Values), maps.Clone(p.RequestedBy)
	return &builder{Input: in, port: &p, actual: in.actualListener(p.Key)}
}

func (in *Input) actualListener(key tree.Key) *tree.Listener {
	if in.Balancer == nil {
		return nil
	}
	return in.Balancer.Listener(key)
}

// Build returns the desired listener of a port, with its pool and monitor. The listener is nil if it cannot be created
// yet, because its certificate is missing.
func Build(in *Input, p port.Effective) (*tree.Listener, problem.Report) {
	b := newBuilder(in, p)
	supported := b.checkProtocols()
	if supported && len(p.Secrets) > 0 && !b.setCertificates() {
		return nil, b.report
	}
	b.checkValues()
	l := b.build()
	if !supported { // the Service is rejected, but the port's members must still be updated
		l.Protocol, l.Pool.Protocol = p.Key.Transport, p.Key.Transport
	}
	b.checkL7Policies(l)
	b.keepAdoptedPool(l.Pool)
	if in.Capabilities.Has(tree.Tags) {
		l.Tags, l.Pool.Tags = []string{in.BalancerName}, []string{in.BalancerName}
	}
	KeepNames(in, l)
	return l, b.report
}

// Unchanged returns a copy of the port's existing listener with a desired pool, so that only its members can be updated.
// The Service must have that listener.
func Unchanged(in *Input, p port.Effective) (*tree.Listener, problem.Report) {
	b, own := newBuilder(in, p), in.Existing.ByKey[p.Key]
	b.useProtocolsOf(own)
	pool := b.build().Pool
	b.keepAdoptedPool(pool)
	return &tree.Listener{Name: own.Name, Tags: own.Tags, Protocol: own.Protocol, Port: own.Port, Settings: own.Settings, Pool: pool}, b.report
}

// build creates the resources, and writes the port's values to them.
func (b *builder) build() *tree.Listener {
	p := b.port
	p.Values[setting.Method] = b.supportedMethod()
	pool := &tree.Pool{Name: p.PoolName, Protocol: p.PoolProtocol, Settings: tree.PoolSettings{Persistence: b.choosePersistence()}}
	if p.Check != nil {
		pool.Monitor = new(*p.Check)
		pool.Monitor.Name = p.MonitorName
	}
	l := &tree.Listener{Name: p.ListenerName, Protocol: p.ListenerProtocol, Port: p.Key.Port, Pool: pool}
	p.Values.Apply(l, b.Capabilities)
	return l
}

// useProtocolsOf gives the port the protocols of an existing listener and its pool, and drops its protocol-specific
// values.
func (b *builder) useProtocolsOf(l *tree.Listener) {
	p := b.port
	for _, row := range setting.Rows {
		if row.On != setting.AllPorts && row.On != setting.TCPPools {
			delete(p.Values, row.Name)
		}
		if row.On == setting.HTTPPools {
			delete(p.RequestedBy, row.Name)
		}
	}
	p.ListenerProtocol = l.Protocol
	if l.Pool != nil && l.Pool.Protocol != "" {
		p.PoolProtocol = l.Pool.Protocol
	}
}

// keepAdoptedPool gives the desired pool the ID of the port's existing pool, if another controller created the load
// balancer. Without the ID, a pool that an operator renamed or created would not be recognized, and would be replaced.
func (b *builder) keepAdoptedPool(desired *tree.Pool) {
	actual := b.Existing.Pool(b.port.Key, int(b.port.Spec.NodePort), desired.Protocol)
	if b.Existing.Adopted && actual != nil && len(actual.ListenerIDs) == 1 {
		desired.ID = actual.ID
	}
}

// KeepNames copies the names of the existing listener and pool into the desired listener l, and leaves an untagged pool
// untagged. This avoids cosmetic updates, each of which blocks other changes in Octavia.
func KeepNames(in *Input, l *tree.Listener) {
	actual := in.actualListener(l.Key())
	if actual == nil || !slices.Contains(actual.Tags, in.BalancerName) && !strings.HasSuffix(actual.Name, "_"+in.BalancerName) {
		return
	}
	l.Name = cmp.Or(actual.Name, l.Name)
	pool := actual.Pool
	if l.Pool == nil || pool == nil {
		return
	}
	untagged := len(owner.ServicesOfPart(pool.Tags, "", in.BalancerName)) == 0
	// Nothing on the existing pool identifies the Service. Keep the standard name and tag in the desired pool, so that
	// it can be identified if it is recreated.
	if untagged && !in.isOwnPoolName(pool.Name) {
		return
	}
	if key, taken := in.PoolKeys[pool.Name]; pool.Name != "" && (!taken || key == l.Key()) { // pool names must be unique within the load balancer
		l.Pool.Name = pool.Name
	}
	if untagged && pool.Protocol == l.Pool.Protocol {
		l.Pool.Tags = nil
	}
}

func (in *Input) isOwnPoolName(name string) bool {
	balancerName := owner.BalancerOfPartName(name)
	return balancerName == in.BalancerName || balancerName == owner.LegacyBalancerName(in.Service) || owner.IsLegacyPoolName(name)
}
