package loadbalancer

import (
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/nodestate"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
)

// debounce is how long changes of pods, Secrets and nodes are batched: Octavia applies one change to a load balancer
// at a time, and each takes seconds.
const debounce = 500 * time.Millisecond

// EndpointsChanged schedules an update of a Service's members, if they depend on its pods. It does not block.
func (c *Controller) EndpointsChanged(namespace, name string) {
	known := c.states.summary(namespace + "/" + name)
	if known.service == nil {
		return
	}
	local := known.service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal
	if local && !known.ignoresLocalPods || c.observer.NeedsEndpoints(known.service) {
		c.queue.add(keyOf(known.service), priorityPods, debounce)
	}
}

// SecretChanged schedules an update of the load balancers that serve the Secret's certificate. It does not block.
func (c *Controller) SecretChanged(namespace, name string) {
	for _, s := range c.states.summaries() {
		if s.service.Namespace == namespace && spec.NamesSecret(s.service, name) {
			c.queue.add(keyOf(s.service), priorityService, debounce)
		}
	}
}

// ServiceHandler returns a handler for two changes that the service controller ignores: the deletion of a Service
// without the finalizer, and an overwritten status. Without the handler, they would be noticed only at the next resync.
//
// The handler also records whether a Service was deleted or only vanished from the cache, as after an etcd restore. The
// cloud resources of a Service that only vanished are kept.
func (c *Controller) ServiceHandler() cache.ResourceEventHandler {
	changed := func(service *v1.Service) {
		if c.states.summary(keyOf(service)).service != nil {
			c.queue.add(keyOf(service), priorityService, debounce)
		}
	}
	// sawDeleteEvent is false if the informer only found the Service missing when it relisted.
	removed := func(object any, sawDeleteEvent bool) {
		if last, ok := object.(*v1.Service); ok {
			c.states.recordCacheRemoval(last, !assign.Wants(last) || sawDeleteEvent && couldHaveBeenDeleted(last))
			changed(last)
		}
	}
	return cache.ResourceEventHandlerFuncs{
		DeleteFunc: func(object any) {
			if missing, ok := object.(cache.DeletedFinalStateUnknown); ok {
				removed(missing.Obj, false)
			} else {
				removed(object, true)
			}
		},
		UpdateFunc: func(before, after any) {
			old, ok := before.(*v1.Service)
			current, currentOK := after.(*v1.Service)
			switch {
			case !ok || !currentOK:
			case old.UID != current.UID:
				removed(old, false)
			case statusOverwritten(old, current):
				changed(current)
			}
		},
	}
}

// NodeHandler returns a handler that enqueues all Services when a node is added, is deleted, or changes in a way that
// affects pool members.
func (c *Controller) NodeHandler() cache.ResourceEventHandler {
	changed := func(any) {
		select {
		case c.nodesChanged <- struct{}{}:
		default: // a change is already waiting
		}
	}
	deleted := func(object any) {
		if name, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object); err == nil {
			c.observer.NodeDeleted(name)
		}
		changed(object)
	}
	return cache.ResourceEventHandlerFuncs{AddFunc: changed, DeleteFunc: deleted, UpdateFunc: func(before, after any) {
		old, ok := before.(*v1.Node)
		current, currentOK := after.(*v1.Node)
		if !ok || !currentOK {
			return
		}
		c.observer.NodeUpdated(old, current)
		if c.nodeChangeAffectsMembers(old, current) {
			changed(current)
		}
	}}
}

// nodeSelectionChanged reports whether a change of the node's labels changes the result of any Service's node selector.
func (c *Controller) nodeSelectionChanged(old, current *v1.Node) bool {
	return !maps.Equal(old.Labels, current.Labels) && slices.ContainsFunc(c.states.summaries(), func(s serviceSummary) bool {
		return spec.Selects(s.service, c.options.Config, old) != spec.Selects(s.service, c.options.Config, current)
	})
}

// statusOverwritten reports whether the load balancer status has changed on a Service that already had an address.
func statusOverwritten(old, current *v1.Service) bool {
	hadAddress := len(old.Status.LoadBalancer.Ingress) > 0
	return assign.Wants(current) && hadAddress && !helpers.LoadBalancerStatusEqual(&old.Status.LoadBalancer, &current.Status.LoadBalancer)
}

// nodeChangeAffectsMembers reports whether the update of a node can change the pool members of any Service.
func (c *Controller) nodeChangeAffectsMembers(old, current *v1.Node) bool {
	was, is := spec.NodeStatus(old), spec.NodeStatus(current)
	if was.Condition != is.Condition || was.Departure != is.Departure || spec.Excluded(old) != spec.Excluded(current) {
		return true
	}
	if nodestate.NotReady(old) != nodestate.NotReady(current) && c.observer.AnyNodeBeingRemoved() {
		return true
	}
	if old.Labels[v1.LabelTopologyZone] != current.Labels[v1.LabelTopologyZone] {
		return true
	}
	sameServer := old.Spec.ProviderID == current.Spec.ProviderID && slices.Equal(old.Status.Addresses, current.Status.Addresses)
	return !sameServer || c.nodeSelectionChanged(old, current)
}

// anyNodeBecameUnusable reports whether a previously usable node is now deleted, excluded from load balancers, cordoned
// or draining.
func anyNodeBecameUnusable(before, now []*v1.Node) bool {
	serving := func(nodes []*v1.Node) sets.Set[string] {
		names := sets.New[string]()
		for _, n := range nodes {
			if !spec.Excluded(n) && !spec.Draining(n) && !n.Spec.Unschedulable {
				names.Insert(n.Name)
			}
		}
		return names
	}
	return !serving(now).IsSuperset(serving(before))
}
