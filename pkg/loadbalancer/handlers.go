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
	if service := c.states.summary(namespace + "/" + name).service; service != nil && c.needsEndpoints(service) {
		c.queue.add(keyOf(service), forPods, debounce)
	}
}

// needsEndpoints reports whether the Service's members depend on its pods. They do if the pods are the members. With
// externalTrafficPolicy Local they also do while a node is being removed, because its pods keep it in the pool.
func (c *Controller) needsEndpoints(service *v1.Service) bool {
	if spec.UsesPodMembers(service) {
		return true
	}
	return usesLocalNodes(service) && c.anyNodeBeingRemoved()
}

func (c *Controller) anyNodeBeingRemoved() bool {
	return slices.ContainsFunc(c.listNodes(), func(n *v1.Node) bool { return spec.Draining(n) && !spec.Down(n) })
}

// SecretChanged schedules an update of the load balancers that serve the Secret's certificate. It does not block.
func (c *Controller) SecretChanged(namespace, name string) {
	for _, s := range c.states.summaries() {
		if s.service.Namespace == namespace && spec.NamesSecret(s.service, name) {
			c.queue.add(keyOf(s.service), forService, debounce)
		}
	}
}

// ServiceHandler returns a handler for changes that the service controller ignores: the deletion of a Service without
// the finalizer, and an overwritten status. Without the handler, these wait for the next resync. It also records
// whether a Service was really deleted or only vanished from the cache, as after an etcd restore.
func (c *Controller) ServiceHandler() cache.ResourceEventHandler {
	changed := func(service *v1.Service) {
		if c.states.summary(keyOf(service)).service != nil {
			c.queue.add(keyOf(service), forService, debounce)
		}
	}
	// sawDeleteEvent is false if the informer only found the Service missing when it relisted.
	left := func(object any, watched bool) {
		if last, ok := object.(*v1.Service); ok {
			c.states.noteExit(last, !assign.Wants(last) || watched && canLeave(last))
			changed(last)
		}
	}
	return cache.ResourceEventHandlerFuncs{
		DeleteFunc: func(object any) {
			if missing, ok := object.(cache.DeletedFinalStateUnknown); ok {
				left(missing.Obj, false)
			} else {
				left(object, true)
			}
		},
		UpdateFunc: func(before, after any) {
			was, ok := before.(*v1.Service)
			is, also := after.(*v1.Service)
			switch {
			case !ok || !also:
			case was.UID != is.UID:
				left(was, false)
			case statusOverwritten(was, is):
				changed(is)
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
	return cache.ResourceEventHandlerFuncs{AddFunc: changed, DeleteFunc: changed, UpdateFunc: func(before, after any) {
		was, ok := before.(*v1.Node)
		is, also := after.(*v1.Node)
		if ok && also && c.memberChanged(was, is) {
			changed(is)
		}
	}}
}

// selectionChanged reports whether a change of the node's labels changes the result of any Service's node selector.
func (c *Controller) selectionChanged(was, is *v1.Node) bool {
	return !maps.Equal(was.Labels, is.Labels) && slices.ContainsFunc(c.states.summaries(), func(s summary) bool {
		return spec.Selects(s.service, c.options.Config, was) != spec.Selects(s.service, c.options.Config, is)
	})
}

// statusOverwritten reports whether the load balancer status has changed on a Service that already had an address.
func statusOverwritten(was, is *v1.Service) bool {
	showed := len(was.Status.LoadBalancer.Ingress) > 0
	return assign.Wants(is) && showed && !helpers.LoadBalancerStatusEqual(&was.Status.LoadBalancer, &is.Status.LoadBalancer)
}

// nodeChangeAffectsMembers reports whether a node update may require an update of pool members.
func (c *Controller) memberChanged(was, is *v1.Node) bool {
	for _, state := range []func(*v1.Node) bool{spec.Excluded, spec.Draining, spec.Down} {
		if state(was) != state(is) {
			return true
		}
	}
	if nodestate.NotReady(was) != nodestate.NotReady(is) && c.anyNodeBeingRemoved() {
		return true
	}
	sameServer := was.Spec.ProviderID == is.Spec.ProviderID && slices.Equal(was.Status.Addresses, is.Status.Addresses)
	return !sameServer || c.selectionChanged(was, is)
}

// anyNodeLeft reports whether a node that could get new connections before is now deleted, excluded or draining.
func anyNodeLeft(before, now []*v1.Node) bool {
	serving := func(nodes []*v1.Node) sets.Set[string] {
		names := sets.New[string]()
		for _, n := range nodes {
			if !spec.Excluded(n) && !spec.Draining(n) {
				names.Insert(n.Name)
			}
		}
		return names
	}
	return !serving(now).IsSuperset(serving(before))
}
