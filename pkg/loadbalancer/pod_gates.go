package loadbalancer

import (
	"context"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// newGates connects the readiness gates of pods, where pods can be members. From then on Options.Endpoints reports pods
// as ready if they wait only for their load balancers.
func (c *Controller) newGates() *readiness.Gates {
	if c.options.Endpoints == nil || c.options.Pods == nil {
		return nil
	}
	gates := readiness.New(readiness.Options{
		Kubernetes: c.options.Pods,
		Endpoints:  c.options.Endpoints,
		Services: func() []*v1.Service {
			var all []*v1.Service
			for _, service := range c.listServices() {
				if wantsBalancer(service) && spec.UsesPodMembers(service) {
					all = append(all, service)
				}
			}
			return all
		},
		Members: c.podMembers,
		Changed: c.EndpointsChanged,
		Events:  c.events,
	})
	c.options.Endpoints = gates.Endpoints
	return gates
}

// podMembers reads the members of a Service's load balancer by pool, with their statuses; none while
// there is no load balancer.
func (c *Controller) podMembers(ctx context.Context, service *v1.Service) (map[string][]tree.Member, error) {
	cluster, err := c.cluster(ctx, c.options.ClusterName)
	if err != nil {
		return nil, err
	}
	actual, known := c.states.actual(newServiceInfo(cluster, service, nil))
	if !known {
		return nil, nil
	}
	return c.cloud.StatusMembers(ctx, actual.Balancer.ID)
}

// setMembersSynced notes that the load balancer has the members that the Service is to have.
func (c *Controller) setMembersSynced(s *serviceInfo) {
	c.states.setMembersSynced(s, new(fingerprint(s)))
	c.gates.Synced(s.owner.Namespace, s.owner.Name, nil)
}
