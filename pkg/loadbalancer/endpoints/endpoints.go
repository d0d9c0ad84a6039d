package endpoints

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"underlay/internal/rights"
)

// List reads the EndpointSlices of one Service from the API server.
func List(ctx context.Context, client kubernetes.Interface, service *v1.Service) ([]*discovery.EndpointSlice, error) {
	list, err := client.DiscoveryV1().EndpointSlices(service.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: discovery.LabelServiceName + "=" + service.Name,
	})
	if err != nil {
		return nil, fmt.Errorf("list EndpointSlices: %w", err)
	}
	all := make([]*discovery.EndpointSlice, len(list.Items))
	for i := range list.Items {
		all[i] = &list.Items[i]
	}
	return all, nil
}

const (
	// syncTimeout is how long a caller waits for the initial list.
	syncTimeout = 10 * time.Second
	// byService is the index of slices by "namespace/service".
	byService = "service"
)

// ErrForbidden is wrapped by the error of Watch.Of while the controller has no permission to list EndpointSlices.
var ErrForbidden = errors.New("permission denied")

// Watch caches the EndpointSlices of all Services. It starts with the first call of Of: a cluster
// that does not need it spends no memory on it, and needs no right to list them.
type Watch struct {
	informer cache.SharedIndexInformer
	start    func() // starts the watch
	started  chan struct{}
	// lastError is the error of the last attempt to list or watch.
	lastError atomic.Pointer[error]
	// forbidden is the error of a forbidden list, until a list or a watch succeeds. The cache is not updated meanwhile.
	forbidden atomic.Pointer[error]
}

// New returns a Watch. It calls changed for each Service whose slices were added, changed or
// deleted. changed must not block.
func New(client kubernetes.Interface, changed func(namespace, service string)) (*Watch, error) {
	w := &Watch{started: make(chan struct{})}
	w.start = sync.OnceFunc(func() { close(w.started) })
	w.informer = cache.NewSharedIndexInformer(w.newListWatch(client), &discovery.EndpointSlice{}, 0, cache.Indexers{
		byService: func(object any) ([]string, error) {
			if slice, ok := object.(*discovery.EndpointSlice); ok {
				return []string{slice.Namespace + "/" + slice.Labels[discovery.LabelServiceName]}, nil
			}
			return nil, nil
		},
	})
	notify := func(object any) {
		if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = gone.Obj
		}
		if slice, ok := object.(*discovery.EndpointSlice); ok {
			changed(slice.Namespace, slice.Labels[discovery.LabelServiceName])
		}
	}
	_, errHandler := w.informer.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(object any, first bool) {
			if !first { // all callers wait for the initial list
				notify(object)
			}
		},
		UpdateFunc: func(_, now any) { notify(now) }, DeleteFunc: notify,
	})
	errTransform := w.informer.SetTransform(trim)
	errTrouble := w.informer.SetWatchErrorHandlerWithContext(func(_ context.Context, _ *cache.Reflector, err error) {
		w.lastError.Store(&err)
	})
	if err := errors.Join(errHandler, errTransform, errTrouble); err != nil {
		return nil, fmt.Errorf("prepare to watch EndpointSlices: %w", err)
	}
	return w, nil
}

// newListWatch returns the informer's source, which keeps w.forbidden up to date.
func (w *Watch) newListWatch(client kubernetes.Interface) cache.ListerWatcher {
	all := client.DiscoveryV1().EndpointSlices(metav1.NamespaceAll)
	return cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			list, err := all.List(ctx, options)
			if err == nil {
				w.forbidden.Store(nil)
			} else if apierrors.IsForbidden(err) {
				w.forbidden.Store(&err)
			}
			return list, err
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			events, err := all.Watch(ctx, options)
			if err == nil {
				w.forbidden.Store(nil)
			}
			return events, err
		},
	}, client)
}

// Run watches from the first call of Of until ctx ends.
func (w *Watch) Run(ctx context.Context) {
	select {
	case <-w.started:
		w.informer.RunWithContext(ctx)
	case <-ctx.Done():
	}
}

// Of returns the EndpointSlices of a Service, which must not be modified. The first call waits for
// the initial list.
func (w *Watch) Of(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
	w.start()
	err := w.await(ctx)
	if forbidden := w.forbidden.Load(); forbidden != nil {
		err = fmt.Errorf("%w: %w", ErrForbidden, *forbidden)
	}
	if err != nil {
		return nil, fmt.Errorf("list EndpointSlices: %w", rights.Explain(err, rights.EndpointSlices))
	}
	objects, err := w.informer.GetIndexer().ByIndex(byService, service.Namespace+"/"+service.Name)
	if err != nil {
		return nil, fmt.Errorf("look up EndpointSlices: %w", err)
	}
	all := make([]*discovery.EndpointSlice, 0, len(objects))
	for _, object := range objects {
		if slice, ok := object.(*discovery.EndpointSlice); ok {
			all = append(all, slice)
		}
	}
	slices.SortFunc(all, func(a, b *discovery.EndpointSlice) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// await waits for the initial list, or returns the error of the API server.
func (w *Watch) await(ctx context.Context) error {
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, syncTimeout, true, func(context.Context) (bool, error) {
		if w.informer.HasSynced() {
			return true, nil
		}
		if err := w.lastError.Load(); err != nil {
			return false, *err
		}
		return false, nil
	})
	if wait.Interrupted(err) {
		return errors.New("the API server does not answer")
	}
	return err
}

// trim removes the fields of a slice that are not used here, since a cluster has many slices.
func trim(object any) (any, error) {
	slice, ok := object.(*discovery.EndpointSlice)
	if !ok {
		return object, nil
	}
	few := &discovery.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: slice.Namespace, Name: slice.Name, UID: slice.UID, ResourceVersion: slice.ResourceVersion,
			Labels: map[string]string{discovery.LabelServiceName: slice.Labels[discovery.LabelServiceName]},
		},
		AddressType: slice.AddressType, Ports: slice.Ports,
	}
	for _, e := range slice.Endpoints {
		one := discovery.Endpoint{Addresses: e.Addresses, Conditions: e.Conditions, NodeName: e.NodeName}
		if e.TargetRef != nil {
			one.TargetRef = &v1.ObjectReference{Name: e.TargetRef.Name}
		}
		few.Endpoints = append(few.Endpoints, one)
	}
	return few, nil
}
