package kubetest

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// NewAPI returns a fake API server that has the objects as they are given, with their status. It answers as the real
// one does in UIDs, times, resource versions, conflicts, finalizers, the status subresource, selectors and watches, and
// in the defaults and the validation that the product can meet. Package contract holds both to the same cases.
//
// Its Tracker is etcd: what is written there passes no check and no finalizer, and watches see it.
//
// It differs from the real one in this:
//   - A new object keeps the UID and the creation time that it is given.
//   - An Event whose name is taken gets another: recorders name events by the time, which stands still in a bubble.
//   - Namespaces need not exist, most of a spec is not validated, Services may share a node port and get no cluster IP.
//   - There is no admission, no garbage collection, and no paging.
//   - Server-side apply knows no owners of fields: it creates an object, or patches it.
func NewAPI(objects ...runtime.Object) *fake.Clientset {
	a := api{newStore()}
	for _, o := range objects {
		utilruntime.Must(a.store.Add(o))
	}
	client := fake.NewSimpleClientset()
	client.ReactionChain, client.WatchReactionChain = nil, nil
	client.AddReactor("*", "*", func(action clienttesting.Action) (bool, runtime.Object, error) {
		answer, err := a.answer(action)
		if err != nil || answer == nil {
			return true, nil, err
		}
		return true, answer.DeepCopyObject(), nil
	})
	client.AddWatchReactor("*", func(action clienttesting.Action) (bool, watch.Interface, error) {
		w, err := a.store.Watch(action.GetResource(), action.GetNamespace(), action.(clienttesting.WatchActionImpl).ListOptions)
		return true, w, err
	})
	// client-go has no way to give a Clientset another tracker.
	tracker := reflect.ValueOf(client).Elem().FieldByName("tracker")
	reflect.NewAt(tracker.Type(), tracker.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(a.store))
	return client
}

// api answers requests, one at a time.
type api struct{ store *store }

// answer may return an object of the store, which must not be changed.
func (a api) answer(action clienttesting.Action) (runtime.Object, error) {
	a.store.mu.Lock()
	defer a.store.mu.Unlock()
	t, namespace, subresource := a.store.table(action.GetResource()), action.GetNamespace(), action.GetSubresource()
	switch action := action.(type) {
	case clienttesting.GetActionImpl:
		return t.get(namespace, action.Name)
	case clienttesting.ListActionImpl:
		return t.list(action.Kind, namespace, action.ListOptions)
	case clienttesting.CreateActionImpl:
		if subresource != "" || strings.HasSuffix(t.resource.Resource, "reviews") { // questions, which are not stored
			return action.Object, nil
		}
		return t.create(namespace, action.Object.(object), action.CreateOptions.DryRun)
	case clienttesting.UpdateActionImpl:
		return t.update(namespace, action.Object.(object), subresource, action.UpdateOptions.DryRun)
	case clienttesting.PatchActionImpl:
		return t.patch(action)
	case clienttesting.GenericActionImpl:
		if subresource == "log" {
			return &runtime.Unknown{Raw: []byte("fake logs")}, nil
		}
	case clienttesting.DeleteActionImpl:
		old, err := t.get(namespace, action.Name)
		if err != nil {
			return nil, err
		}
		return nil, t.delete(old, action.DeleteOptions)
	case clienttesting.DeleteCollectionActionImpl:
		all, err := t.selected(namespace, action.ListOptions)
		for _, old := range all {
			err = errors.Join(err, t.delete(old, action.DeleteOptions))
		}
		return nil, err
	}
	return nil, apierrors.NewMethodNotSupported(t.resource, action.GetVerb())
}

func (t *table) create(namespace string, o object, dryRun []string) (object, error) {
	if err := place(o, namespace); err != nil {
		return nil, err
	}
	if o.GetResourceVersion() != "" {
		return nil, apierrors.NewInternalError(errors.New("resourceVersion should not be set on objects to be created"))
	}
	if o.GetName() == "" && o.GetGenerateName() != "" {
		o.SetName(fmt.Sprintf("%s%05d", o.GetGenerateName(), t.store.version))
	}
	if _, isEvent := o.(*v1.Event); isEvent && t.objects[keyOf(o)] != nil {
		o.SetName(fmt.Sprintf("%s.%08d", o.GetName(), t.store.version))
	}
	identify(o)
	o.SetDeletionTimestamp(nil)
	o.SetDeletionGracePeriodSeconds(nil)
	setDefaults(o)
	t.prepareCreate(o)
	if err := validateCreate(o); err != nil {
		return nil, err
	}
	if t.objects[keyOf(o)] != nil {
		return nil, apierrors.NewAlreadyExists(t.resource, o.GetName())
	}
	if len(dryRun) > 0 {
		return o, nil
	}
	return t.put(o), nil
}

// update takes the object's UID as a precondition, which a patch does not: so it answers another UID with 409, and a
// patch with 422.
func (t *table) update(namespace string, next object, subresource string, dryRun []string) (object, error) {
	if err := place(next, namespace); err != nil {
		return nil, err
	}
	old, err := t.get(namespace, next.GetName())
	switch {
	case err != nil && !slices.Contains([]string{"services", "leases", "events"}, t.resource.Resource):
		return nil, err
	case next.GetUID() != "" && (err != nil || next.GetUID() != old.GetUID()):
		return nil, apierrors.NewConflict(t.resource, next.GetName(), fmt.Errorf("the precondition of UID %s failed", next.GetUID()))
	case err != nil:
		next.SetResourceVersion("")
		return t.create(namespace, next, dryRun)
	}
	return t.replace(old, next, subresource, dryRun)
}

var errModified = errors.New("the object has been modified; please apply your changes to the latest version and try again")

// replace is what updates and patches have in common.
func (t *table) replace(old, next object, subresource string, dryRun []string) (object, error) {
	if next.GetResourceVersion() == "" && t.resource.Resource != "leases" {
		next.SetResourceVersion(old.GetResourceVersion())
	}
	if version := next.GetResourceVersion(); version != "" && version != old.GetResourceVersion() {
		return nil, apierrors.NewConflict(t.resource, old.GetName(), errModified)
	}
	if next.GetUID() == "" {
		next.SetUID(old.GetUID())
	}
	next.SetCreationTimestamp(old.GetCreationTimestamp())
	next.SetGeneration(old.GetGeneration())
	setDefaults(next)
	switch subresource {
	case "":
		t.prepareUpdate(old, next)
	case "status":
		prepareStatusUpdate(old, next)
	default:
		return nil, apierrors.NewMethodNotSupported(t.resource, "update of "+subresource)
	}
	if old.GetDeletionTimestamp() != nil {
		next.SetDeletionTimestamp(old.GetDeletionTimestamp())
	}
	if next.GetDeletionGracePeriodSeconds() == nil {
		next.SetDeletionGracePeriodSeconds(old.GetDeletionGracePeriodSeconds())
	}
	if err := validateUpdate(old, next); err != nil {
		return nil, err
	}
	switch {
	case len(dryRun) > 0:
		return next, nil
	case finalized(next):
		t.remove(old)
		return next, nil
	}
	return t.put(next), nil
}

// delete removes an object, or marks it while it has a finalizer or a grace period.
func (t *table) delete(old object, options metav1.DeleteOptions) error {
	if p := options.Preconditions; p != nil &&
		(p.UID != nil && *p.UID != old.GetUID() || p.ResourceVersion != nil && *p.ResourceVersion != old.GetResourceVersion()) {
		return apierrors.NewConflict(t.resource, old.GetName(), errors.New("the precondition does not match the record"))
	}
	if len(options.DryRun) > 0 {
		return nil
	}
	next, grace := clone(old), gracePeriod(old, options)
	if at := metav1.NewTime(time.Now().Add(time.Duration(grace) * time.Second)); old.GetDeletionTimestamp() == nil || at.Before(old.GetDeletionTimestamp()) {
		next.SetDeletionTimestamp(&at)
	}
	if before := old.GetDeletionGracePeriodSeconds(); before == nil || grace < *before {
		next.SetDeletionGracePeriodSeconds(&grace)
	}
	if finalized(next) {
		t.remove(old)
	} else {
		t.put(next)
	}
	return nil
}

// finalized reports whether an object is deleted and nothing holds it any more.
func finalized(o object) bool {
	grace := o.GetDeletionGracePeriodSeconds()
	return o.GetDeletionTimestamp() != nil && len(o.GetFinalizers()) == 0 && (grace == nil || *grace == 0)
}

// place puts an object into the namespace of its request.
func place(o object, namespace string) error {
	if namespace != "" && o.GetNamespace() != "" && o.GetNamespace() != namespace {
		return apierrors.NewBadRequest("the namespace of the provided object does not match the namespace sent on the request")
	}
	o.SetNamespace(namespace)
	return nil
}
