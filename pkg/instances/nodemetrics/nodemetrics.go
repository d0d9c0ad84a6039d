// Package nodemetrics exports the state of Nodes, as an informer reports it.
package nodemetrics

import (
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	cloudproviderapi "k8s.io/cloud-provider/api"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
)

// Uninitialized declares the metric of Nodes that wait for the cloud controller manager.
var Uninitialized = telemetry.Metric{
	Name: "underlay_node_uninitialized", Type: "gauge", Labels: []string{"node"},
	Meaning: "1 for each Node that has the taint node.cloudprovider.kubernetes.io/uninitialized.",
	Advice:  "For more than a few minutes: see the events of the Node.",
}

var (
	uninitialized = Uninitialized.GaugeVec()
	register      = sync.OnceFunc(func() { legacyregistry.MustRegister(uninitialized) })
)

// Handler registers the metrics, and returns the handler for a Node informer that keeps them current.
func Handler() cache.ResourceEventHandler {
	register()
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    observe,
		UpdateFunc: func(_, object any) { observe(object) },
		DeleteFunc: forget,
	}
}

func observe(object any) {
	node, ok := object.(*v1.Node)
	if ok && slices.ContainsFunc(node.Spec.Taints, func(t v1.Taint) bool { return t.Key == cloudproviderapi.TaintExternalCloudProvider }) {
		uninitialized.WithLabelValues(node.Name).Set(1)
		return
	}
	forget(object)
}

func forget(object any) {
	if name, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object); err == nil {
		uninitialized.DeleteLabelValues(name)
	}
}
