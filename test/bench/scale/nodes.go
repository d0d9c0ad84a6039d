package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/nodestate"
)

// nodeWatch follows the nodes through a watch. Repeated lists of thousands of nodes would take the CPU from the
// controller manager.
type nodeWatch struct {
	store cache.Store

	mu sync.Mutex
	// usableSince is when each node first accepted pods.
	usableSince map[string]time.Time
	// deleted is when each Node was deleted.
	deleted map[string]time.Time
}

func (c *cluster) watchNodes(ctx context.Context) (*nodeWatch, error) {
	informer := informers.NewSharedInformerFactory(c.Client, 0).Core().V1().Nodes().Informer()
	w := &nodeWatch{store: informer.GetStore(), usableSince: map[string]time.Time{}, deleted: map[string]time.Time{}}
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: w.observe, UpdateFunc: func(_, after any) { w.observe(after) }, DeleteFunc: w.observeDeletion,
	})
	if err != nil {
		return nil, fmt.Errorf("watch nodes: %w", err)
	}
	go informer.RunWithContext(ctx)
	return w, nil
}

func (w *nodeWatch) observe(object any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if node, ok := object.(*corev1.Node); ok && usable(node) && w.usableSince[node.Name].IsZero() {
		w.usableSince[node.Name] = time.Now()
	}
}

func (w *nodeWatch) observeDeletion(object any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if name, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object); err == nil {
		w.deleted[name] = time.Now()
	}
}

// deletedAt returns when a Node was deleted, or the present time if that event is still to come.
func (w *nodeWatch) deletedAt(name string) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at, found := w.deleted[name]; found {
		return at
	}
	return time.Now()
}

// addresses returns the internal address of each node, by name.
func (w *nodeWatch) addresses() map[string]string {
	addresses := map[string]string{}
	for _, object := range w.store.List() {
		node, ok := object.(*corev1.Node)
		if !ok {
			continue
		}
		for _, address := range node.Status.Addresses {
			if address.Type == corev1.NodeInternalIP {
				addresses[node.Name] = address.Address
			}
		}
	}
	return addresses
}

// usable reports whether the scheduler can place an ordinary pod on the node.
func usable(node *corev1.Node) bool { return nodestate.Ready(node) && len(node.Spec.Taints) == 0 }

// registered reports whether a node waits for nothing but the controller manager.
func registered(node *corev1.Node) bool {
	return nodestate.Ready(node) && !slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key != cloudproviderapi.TaintExternalCloudProvider })
}

// await waits until the cluster has this many nodes, and all meet the condition.
func (w *nodeWatch) await(ctx context.Context, count int, state string, meets func(*corev1.Node) bool) error {
	return until(ctx, fmt.Sprintf("%d nodes are %s", count, state), func(context.Context) (bool, error) {
		all := w.store.List()
		return len(all) == count && !slices.ContainsFunc(all, func(object any) bool {
			node, ok := object.(*corev1.Node)
			return !ok || !meets(node)
		}), nil
	})
}

// usableAfter returns the seconds from a time until the first and the last node that became usable since then.
func (w *nodeWatch) usableAfter(began time.Time) (first, last float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var seconds []float64
	for _, at := range w.usableSince {
		if at.After(began) {
			seconds = append(seconds, at.Sub(began).Seconds())
		}
	}
	if len(seconds) == 0 {
		return 0, 0
	}
	return slices.Min(seconds), slices.Max(seconds)
}
