package readiness

import (
	"context"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
)

// listPageSize is how many pods one request lists.
const listPageSize = 500

// newGatedPodSource returns an informer source that has only the pods with the gate, so that other pods take no memory.
// The API server has no selector for readiness gates, so the client drops those pods. A pod cannot gain or lose the
// gate, because spec.readinessGates is immutable.
func newGatedPodSource(client kubernetes.Interface) cache.ListerWatcher {
	pods := client.CoreV1().Pods(metav1.NamespaceAll)
	return cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			return listGatedPods(ctx, pods)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			all, err := pods.Watch(ctx, options)
			if err != nil {
				return nil, err
			}
			return withoutUngatedPods(all), nil
		},
	}, client)
}

// listGatedPods lists the pods with the gate, and holds one page of all pods in memory at a time. It does not use the
// informer's options, because the API server can ignore the limit for resourceVersion=0 and return all pods at once.
func listGatedPods(ctx context.Context, pods corev1.PodInterface) (*v1.PodList, error) {
	gated := &v1.PodList{}
	for {
		page, err := pods.List(ctx, metav1.ListOptions{Limit: listPageSize, Continue: gated.Continue})
		if err != nil {
			return nil, err
		}
		for i := range page.Items {
			if hasGate(&page.Items[i]) {
				gated.Items = append(gated.Items, page.Items[i])
			}
		}
		if gated.ListMeta = page.ListMeta; page.Continue == "" {
			return gated, nil
		}
	}
}

// withoutUngatedPods returns a watch without the changes of pods that lack the gate. It passes on bookmarks and errors.
// Unlike watch.Filter, it does not leak a goroutine if it is stopped while an event is waiting to be read.
func withoutUngatedPods(all watch.Interface) watch.Interface {
	events := make(chan watch.Event)
	filtered := watch.NewProxyWatcher(events)
	go func() {
		defer close(events)
		defer all.Stop()
		for {
			select {
			case event, open := <-all.ResultChan():
				if !open {
					return
				}
				if p, isPod := event.Object.(*v1.Pod); isPod && event.Type != watch.Bookmark && !hasGate(p) {
					continue
				}
				select {
				case events <- event:
				case <-filtered.StopChan():
					return
				}
			case <-filtered.StopChan():
				return
			}
		}
	}()
	return filtered
}
