package observe

import (
	"maps"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec"
)

// nodeFailures remembers the nodes that have failed, so that a flapping node does not change the pools again and again. A
// restart forgets them, which costs one more addition and removal. The zero value is ready to use.
type nodeFailures struct {
	mu sync.Mutex
	// delays holds subset.Node.RejoinDelay by node name.
	delays map[string]time.Duration
}

// observe handles the update of a node. A node that fails again soon after its recovery has to wait longer than after a
// single failure. A cordoned node is expected to fail, and does not wait.
func (f *nodeFailures) observe(old, current *v1.Node) {
	was, is := spec.NodeStatus(old), spec.NodeStatus(current)
	if was.Condition != subset.Working || is.Condition == subset.Working {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.delays == nil {
		f.delays = map[string]time.Duration{}
	}
	switch _, failedBefore := f.delays[current.Name]; {
	case is.Departure != subset.Staying:
		delete(f.delays, current.Name)
	case failedBefore && time.Since(was.Since) < spec.MaxRejoinDelay:
		f.delays[current.Name] = spec.MaxRejoinDelay
	default:
		f.delays[current.Name] = subset.SettlingTime
	}
}

func (f *nodeFailures) forget(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.delays, name)
}

func (f *nodeFailures) rejoinDelays() map[string]time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.delays)
}

// NodeUpdated records the failure of a node, which delays its return to the pools.
func (o *Observer) NodeUpdated(old, current *v1.Node) { o.nodeFailures.observe(old, current) }

// NodeDeleted forgets the failures of a node.
func (o *Observer) NodeDeleted(name string) { o.nodeFailures.forget(name) }
