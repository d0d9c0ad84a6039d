package routes

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	coreinformers "k8s.io/client-go/informers/core/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/nodeidentity"
)

// hasServerProviderID reports whether the node's provider ID names a server in the region. Any other node is managed only
// if a port of the project belongs to it.
func hasServerProviderID(node *v1.Node, region string) bool {
	id, err := nodeidentity.ParseProviderID(node.Spec.ProviderID)
	return err == nil && (id.Region == "" || region == "" || id.Region == region)
}

// Informer wraps the node informer for the framework's route controller. That controller sets NetworkUnavailable on
// every node with a pod CIDR, so a node that is not known to run in this project is listed without its pod CIDRs. A
// NetworkUnavailable condition that a network plugin has set is masked; see maskPluginCondition. With
// allow-cluster-cidr, no node is listed.
func (c *Controller) Informer(nodes coreinformers.NodeInformer) coreinformers.NodeInformer {
	return ownNodesInformer{nodes, c}
}

type ownNodesInformer struct {
	coreinformers.NodeInformer
	controller *Controller
}

// Lister implements coreinformers.NodeInformer.
func (i ownNodesInformer) Lister() corelisters.NodeLister {
	return ownNodesLister{i.NodeInformer.Lister(), i.controller}
}

type ownNodesLister struct {
	corelisters.NodeLister
	controller *Controller
}

// List implements corelisters.NodeLister.
func (l ownNodesLister) List(selector labels.Selector) ([]*v1.Node, error) {
	if l.controller.allowClusterCIDRs {
		return nil, nil
	}
	nodes, err := l.NodeLister.List(selector)
	obs := l.controller.lastObservation.Load()
	for i, node := range nodes {
		switch {
		case !hasServerProviderID(node, l.controller.region) && !obs.maySetCondition(node):
			hidden := *node
			hidden.Spec.PodCIDR, hidden.Spec.PodCIDRs = "", nil
			nodes[i] = &hidden
		case conditionSetByPlugin(node):
			nodes[i] = l.controller.maskPluginCondition(node, obs)
		}
	}
	return nodes, err
}

// maySetCondition reports whether the framework may set NetworkUnavailable on a node whose provider ID names no server.
// It may if the node has a port in the project. It also may for a foreign node that a route controller has marked
// unavailable, so that the mark is cleared. obs may be nil.
func (obs *observation) maySetCondition(node *v1.Node) bool {
	if obs == nil || obs.nodes[node.Name] == nil || obs.nodes[node.Name].UID != node.UID {
		return false
	}
	if !obs.desired.Foreign[node.Name] {
		return !obs.desired.unidentified[node.Name]
	}
	return obs.desired.nodesWithPorts > 0 && slices.ContainsFunc(node.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeNetworkUnavailable && c.Status == v1.ConditionTrue && c.Reason == reasonNoRouteCreated
	})
}

// logForeignNodes logs the nodes that do not run on a server of this project. It skips those that the previous
// observation already found to be foreign.
func logForeignNodes(ctx context.Context, before, obs *observation) {
	for name := range obs.desired.Foreign {
		if before == nil || !before.desired.Foreign[name] {
			klog.FromContext(ctx).Info("Leaving the pod routes of a node alone: it is not on a server of this project", "node", name)
		}
	}
}
