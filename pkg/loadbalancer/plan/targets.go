package plan

import (
	"cmp"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Targets maps each step to the load balancer that it changes, which is the Service's current or a previous one.
type Targets struct {
	// currentBalancerID is the ID of the Service's load balancer, or "" if it has none.
	currentBalancerID string
	// balancerIDByResource maps the ID of each listener, pool and floating IP to the ID of its load balancer.
	balancerIDByResource map[string]string
	// listeners contains all listeners by ID.
	listeners map[string]*tree.Listener
	// defaultPools contains the IDs of the pools that are the default pool of a listener.
	defaultPools map[string]bool
	// memberPorts contains the port numbers that existing members receive traffic on.
	memberPorts map[int]bool
	// usedCertificateRefs contains the Barbican references that the listeners use.
	usedCertificateRefs sets.Set[string]
}

// NewTargets indexes the current and previous load balancers in actual.
func NewTargets(actual *tree.Actual) Targets {
	// memberPorts always contains 0, which means "any port" in a security group rule.
	t := Targets{balancerIDByResource: map[string]string{}, listeners: map[string]*tree.Listener{}, defaultPools: map[string]bool{}, usedCertificateRefs: sets.New[string](), memberPorts: map[int]bool{0: true}}
	all := lists.Pointers(actual.Former)
	if actual.Balancer != nil {
		t.currentBalancerID, all = actual.Balancer.ID, append(all, actual.Balancer)
	}
	for _, b := range all {
		for _, l := range lists.Pointers(b.Listeners) {
			t.usedCertificateRefs.Insert(l.Settings.Refs()...)
			if t.balancerIDByResource[l.ID], t.listeners[l.ID] = b.ID, l; l.Pool != nil {
				t.defaultPools[l.Pool.ID] = true
			}
		}
		for _, f := range actual.FloatingIPs {
			if f.PortID != "" && f.PortID == b.Public().PortID {
				t.balancerIDByResource[f.ID] = b.ID
			}
		}
		for _, pool := range b.AllPools() {
			t.balancerIDByResource[pool.ID] = b.ID
			for i := range pool.Members {
				t.memberPorts[pool.Members[i].Port] = true
			}
		}
	}
	return t
}

// Of returns the ID of the load balancer that a step affects ("" if it does not exist yet), and whether the step calls
// Octavia. A step that releases a floating IP affects the load balancer that the IP is attached to. All other Neutron and
// Barbican steps affect the Service's current load balancer.
func (t Targets) Of(s step.Step) (id string, octavia bool) {
	if pool, ok := PoolOf(s); ok {
		return cmp.Or(t.balancerIDByResource[pool.ID], t.currentBalancerID), true
	}
	switch s := s.(type) {
	case UpdateLoadBalancer:
		id = s.ID
	case DeleteLoadBalancer:
		id = s.ID
	case FailoverLoadBalancer:
		id = s.ID
	case UpdateListener:
		id = t.balancerIDByResource[s.ID]
	case DeleteListener:
		id = t.balancerIDByResource[s.ID]
	case DeletePool:
		id = t.balancerIDByResource[s.ID]
	case DeleteFloatingIP:
		return cmp.Or(t.balancerIDByResource[s.ID], t.currentBalancerID), false
	case CreateLoadBalancer, CreateListener, CreatePool:
	default:
		return t.currentBalancerID, false
	}
	return cmp.Or(id, t.currentBalancerID), true
}

// Former reports whether a step changes a previous load balancer of the Service rather than the current one.
func (t Targets) Former(s step.Step) bool {
	id, _ := t.Of(s)
	return id != t.currentBalancerID
}

// PoolOf returns the pool that a step changes, or whose members or monitor it writes.
func PoolOf(s step.Step) (pool PoolRef, ok bool) {
	switch s := s.(type) {
	case UpdatePool:
		return s.Pool, true
	case SetMembers:
		return s.Pool, true
	case CreateMonitor:
		return s.Pool, true
	case UpdateMonitor:
		return s.Pool, true
	case DeleteMonitor:
		return s.Pool, true
	default:
		return PoolRef{}, false
	}
}

// Beside returns the steps that are safe to run without changing the Service's current load balancer. It drops the
// Octavia calls for that load balancer, and all deletions of certificates.
func Beside(steps []step.Step, actual *tree.Actual) []step.Step {
	targets := NewTargets(actual)
	return lists.Filter(steps, func(s step.Step) bool {
		_, octavia := targets.Of(s)
		if octavia {
			return targets.Former(s)
		}
		return !step.Is[DeleteCertificate](s)
	})
}
