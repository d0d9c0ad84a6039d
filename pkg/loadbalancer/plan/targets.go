package plan

import (
	"cmp"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Targets says which load balancer a step writes.
type Targets struct {
	// current is the id of the Service's load balancer, or "".
	current string
	// parents are the load balancers by the ids of their listeners, pools and floating IPs.
	parents      map[string]string
	listeners    map[string]*tree.Listener
	defaultPools map[string]bool
	memberPorts  map[int]bool
	certificates sets.Set[string]
}

// NewTargets indexes the load balancers that a plan for actual can write.
func NewTargets(actual *tree.Actual) Targets {
	t := Targets{parents: map[string]string{}, listeners: map[string]*tree.Listener{}, defaultPools: map[string]bool{}, certificates: sets.New[string](), memberPorts: map[int]bool{0: true}} // 0 is any port
	all := lists.Pointers(actual.Former)
	if actual.Balancer != nil {
		t.current, all = actual.Balancer.ID, append(all, actual.Balancer)
	}
	for _, b := range all {
		for _, l := range lists.Pointers(b.Listeners) {
			t.certificates.Insert(l.Settings.Refs()...)
			if t.parents[l.ID], t.listeners[l.ID] = b.ID, l; l.Pool != nil {
				t.defaultPools[l.Pool.ID] = true
			}
		}
		for _, f := range actual.FloatingIPs {
			if f.PortID != "" && f.PortID == b.Public().PortID {
				t.parents[f.ID] = b.ID
			}
		}
		for _, pool := range b.AllPools() {
			t.parents[pool.ID] = b.ID
			for i := range pool.Members {
				t.memberPorts[pool.Members[i].Port] = true
			}
		}
	}
	return t
}

// Of returns the id of the load balancer that a step writes, and octavia. For a step of Neutron or Barbican it returns
// that of the Service's own or shared one, or of the one whose floating IP is released. It is "" for a load balancer that is yet to be created.
func (t Targets) Of(s step.Step) (id string, octavia bool) {
	if pool, ok := PoolOf(s); ok {
		return cmp.Or(t.parents[pool.ID], t.current), true
	}
	switch s := s.(type) {
	case UpdateLoadBalancer:
		id = s.ID
	case DeleteLoadBalancer:
		id = s.ID
	case FailoverLoadBalancer:
		id = s.ID
	case UpdateListener:
		id = t.parents[s.ID]
	case DeleteListener:
		id = t.parents[s.ID]
	case DeletePool:
		id = t.parents[s.ID]
	case DeleteFloatingIP:
		return cmp.Or(t.parents[s.ID], t.current), false
	case CreateLoadBalancer, CreateListener, CreatePool:
	default:
		return t.current, false
	}
	return cmp.Or(id, t.current), true
}

// Former reports whether a step writes a load balancer that the Service leaves.
func (t Targets) Former(s step.Step) bool {
	id, _ := t.Of(s)
	return id != t.current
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

// Beside returns the steps of a plan that leave the Service's load balancer and its certificates as they are.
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
