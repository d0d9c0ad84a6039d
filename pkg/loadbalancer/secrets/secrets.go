// Package secrets returns single Secrets, each from its own watch by name. The right to read these Secrets is therefore
// enough, and no others are held in memory.
package secrets

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/wait"
	informers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"underlay/internal/rights"
)

const (
	// syncTimeout is how long a caller waits for the first answer.
	syncTimeout = 10 * time.Second
	// idleLimit is how long a Secret is watched after the last request for it.
	idleLimit = time.Hour
)

// Get reads one Secret from the API server; nil if there is none.
func Get(ctx context.Context, client kubernetes.Interface, namespace, name string) (*v1.Secret, error) {
	secret, err := client.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return secret, err
}

// Watch watches the Secrets that have been requested.
type Watch struct {
	client  kubernetes.Interface
	changed func(namespace, name string)
	// begin has the Secrets that Run is to watch; ended is closed at its end.
	begin chan *watched
	ended chan struct{}

	mu    sync.Mutex
	byKey map[string]*watched
}

// watched is one Secret.
type watched struct {
	informer cache.SharedIndexInformer
	stop     context.CancelFunc // used only by Run
	asked    time.Time
	// lastError is the error of the last attempt to list or watch. refused is true if a caller got that error and must
	// be notified when it clears.
	lastError atomic.Pointer[error]
	refused   atomic.Bool
}

// New returns a Watch. It calls changed for each Secret that was created, changed or deleted since it was requested,
// and for one that has become readable. changed must not block.
func New(client kubernetes.Interface, changed func(namespace, name string)) *Watch {
	return &Watch{client: client, changed: changed, begin: make(chan *watched), ended: make(chan struct{}), byKey: map[string]*watched{}}
}

// Run watches until ctx ends, each Secret as long as it is needed. It is called once.
func (w *Watch) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	defer close(w.ended)
	ticker := time.NewTicker(idleLimit / 4)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			w.endIdle()
		case one := <-w.begin:
			within, stop := context.WithCancel(ctx)
			one.stop = stop
			running.Go(func() {
				defer stop()
				one.informer.RunWithContext(within)
			})
		}
	}
}

func (w *Watch) endIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, one := range w.byKey {
		if one.stop != nil && time.Since(one.asked) > idleLimit {
			one.stop()
			delete(w.byKey, key)
		}
	}
}

// Of returns a Secret, which must not be modified; nil if there is none. The first call waits for the API server. A
// Forbidden error includes the command that grants the missing rights.
func (w *Watch) Of(ctx context.Context, namespace, name string) (*v1.Secret, error) {
	one, err := w.watch(ctx, namespace, name)
	if err != nil {
		return nil, err
	}
	if !one.informer.HasSynced() {
		if err := one.await(ctx); err != nil {
			one.refused.Store(true)
			return nil, rights.Explain(err, rights.TLSSecret(namespace, name))
		}
	}
	object, exists, err := one.informer.GetStore().GetByKey(namespace + "/" + name)
	secret, ok := object.(*v1.Secret)
	if err != nil || !exists || !ok {
		return nil, err
	}
	return secret, nil
}

// watch returns the watch of a Secret, and starts it if there is none.
func (w *Watch) watch(ctx context.Context, namespace, name string) (*watched, error) {
	key := namespace + "/" + name
	w.mu.Lock()
	if one := w.byKey[key]; one != nil {
		one.asked = time.Now()
		w.mu.Unlock()
		return one, nil
	}
	one, err := w.newWatched(namespace, name)
	if err == nil {
		w.byKey[key] = one
	}
	w.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("prepare to watch Secret %s: %w", key, err)
	}
	select {
	case w.begin <- one:
		return one, nil
	case <-w.ended:
		err = errors.New("the process is shutting down")
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	w.mu.Lock()
	delete(w.byKey, key)
	w.mu.Unlock()
	return nil, err
}

func (w *Watch) newWatched(namespace, name string) (*watched, error) {
	one := &watched{asked: time.Now()}
	one.informer = informers.NewFilteredSecretInformer(w.client, namespace, 0, cache.Indexers{}, func(o *metav1.ListOptions) {
		o.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, name).String()
	})
	notify := func(object any) {
		if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = gone.Obj
		}
		if secret, ok := object.(*v1.Secret); ok && secret.Name == name {
			w.changed(namespace, name)
		}
	}
	_, errHandler := one.informer.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(object any, first bool) {
			if !first || one.refused.Load() { // all callers wait for the initial list
				notify(object)
			}
		},
		UpdateFunc: func(before, now any) {
			was, ok := before.(*v1.Secret)
			if is, also := now.(*v1.Secret); ok && also && was.Type == is.Type && reflect.DeepEqual(was.Data, is.Data) {
				return
			}
			notify(now)
		},
		DeleteFunc: notify,
	})
	errTransform := one.informer.SetTransform(trim)
	errTrouble := one.informer.SetWatchErrorHandlerWithContext(func(_ context.Context, _ *cache.Reflector, err error) { one.lastError.Store(&err) })
	return one, errors.Join(errHandler, errTransform, errTrouble)
}

// await waits for the first answer, or returns the error of the API server.
func (w *watched) await(ctx context.Context) error {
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

// trim removes everything from a Secret that a certificate does not need.
func trim(object any) (any, error) {
	secret, ok := object.(*v1.Secret)
	if !ok {
		return object, nil
	}
	few := &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: secret.Namespace, Name: secret.Name, UID: secret.UID, ResourceVersion: secret.ResourceVersion},
		Type:       secret.Type, Data: map[string][]byte{},
	}
	for _, field := range []string{v1.TLSCertKey, v1.TLSPrivateKeyKey} {
		if value, there := secret.Data[field]; there {
			few.Data[field] = value
		}
	}
	return few, nil
}
