package kubetest

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
)

// object is an object of one of Kubernetes' own kinds.
type object interface {
	metav1.Object
	runtime.Object
	Marshal() ([]byte, error)
	Unmarshal(data []byte) error
}

func clone(o object) object { return o.DeepCopyObject().(object) }

func empty(like object) object { return reflect.New(reflect.TypeOf(like).Elem()).Interface().(object) }

func keyOf(o object) string { return o.GetNamespace() + "/" + o.GetName() }

// uids counts over all fake API servers, since two clusters share no UID.
var uids atomic.Uint32

// identify gives an object the UID and the creation time that it lacks.
func identify(o object) {
	if o.GetUID() == "" {
		o.SetUID(types.UID(fmt.Sprintf("%08x-0000-4000-8000-%012[1]x", uids.Add(1))))
	}
	if o.GetCreationTimestamp().Time.IsZero() {
		o.SetCreationTimestamp(metav1.Now())
	}
}

// store is the etcd of a fake API server. Its exported methods are those of client-go's ObjectTracker.
type store struct {
	mu      sync.Mutex
	version int // of the last write
	tables  map[schema.GroupResource]*table
}

var _ clienttesting.ObjectTracker = (*store)(nil)

// table has the objects of one resource, which are replaced and never changed. Its methods need the store's lock.
type table struct {
	store    *store
	resource schema.GroupResource
	objects  map[string]object
	watchers []*watcher
	history  []change
	forgot   int // the version of the last change that history has no more
	// allocated counts the node ports that were tried for Services.
	allocated int32
}

func newStore() *store { return &store{version: 1, tables: map[schema.GroupResource]*table{}} }

func (s *store) table(gvr schema.GroupVersionResource) *table {
	resource := gvr.GroupResource()
	if s.tables[resource] == nil {
		s.tables[resource] = &table{store: s, resource: resource, objects: map[string]object{}}
	}
	return s.tables[resource]
}

func (t *table) get(namespace, name string) (object, error) {
	if o := t.objects[namespace+"/"+name]; o != nil {
		return o, nil
	}
	return nil, apierrors.NewNotFound(t.resource, name)
}

// selected returns objects in the order of their keys.
func (t *table) selected(namespace string, options metav1.ListOptions) ([]object, error) {
	selects, err := selector(t.resource, namespace, options)
	if err != nil {
		return nil, err
	}
	var keys []string
	for key, o := range t.objects {
		if selects(o) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	all := make([]object, len(keys))
	for i, key := range keys {
		all[i] = t.objects[key]
	}
	return all, nil
}

func (t *table) list(kind schema.GroupVersionKind, namespace string, options metav1.ListOptions) (runtime.Object, error) {
	all, err := t.selected(namespace, options)
	if err != nil {
		return nil, err
	}
	list, err := scheme.Scheme.New(kind.GroupVersion().WithKind(strings.TrimSuffix(kind.Kind, "List") + "List"))
	if err != nil {
		return nil, err
	}
	items := make([]runtime.Object, len(all))
	for i, o := range all {
		items[i] = o
	}
	list.(metav1.ListInterface).SetResourceVersion(strconv.Itoa(t.store.version))
	return list, meta.SetList(list, items)
}

// put stores an object as it comes back from its encoding: with times in whole seconds, and nil for what is empty.
// A write that changes nothing gets no version and no watch event.
func (t *table) put(o object) object {
	old := t.objects[keyOf(o)]
	if old != nil {
		o.SetResourceVersion(old.GetResourceVersion())
	}
	data := encode(o)
	if old != nil && bytes.Equal(data, encode(old)) {
		return old
	}
	stored := empty(o)
	utilruntime.Must(stored.Unmarshal(data))
	t.store.version++
	stored.SetResourceVersion(strconv.Itoa(t.store.version))
	t.objects[keyOf(o)] = stored
	t.announce(change{t.store.version, old, stored})
	return stored
}

func (t *table) remove(old object) {
	t.store.version++
	delete(t.objects, keyOf(old))
	t.announce(change{t.store.version, old, nil})
}

func encode(o object) []byte {
	data, err := o.Marshal()
	utilruntime.Must(err)
	return data
}

// Add stores a new object under the resource of its kind.
func (s *store) Add(o runtime.Object) error {
	kinds, _, err := scheme.Scheme.ObjectKinds(o)
	if err != nil {
		return err
	}
	gvr, _ := meta.UnsafeGuessKindToResource(kinds[0])
	return s.Create(gvr, o, o.(object).GetNamespace())
}

// Create stores a new object with its status.
func (s *store) Create(gvr schema.GroupVersionResource, o runtime.Object, namespace string, _ ...metav1.CreateOptions) error {
	return s.write(gvr, clone(o.(object)), namespace, false)
}

// Update replaces an object, whatever its resource version.
func (s *store) Update(gvr schema.GroupVersionResource, o runtime.Object, namespace string, _ ...metav1.UpdateOptions) error {
	return s.write(gvr, clone(o.(object)), namespace, true)
}

// Patch replaces an object with the patched one.
func (s *store) Patch(gvr schema.GroupVersionResource, o runtime.Object, namespace string, _ ...metav1.PatchOptions) error {
	return s.Update(gvr, o, namespace)
}

// Apply is not supported.
func (s *store) Apply(schema.GroupVersionResource, runtime.Object, string, ...metav1.PatchOptions) error {
	return errors.ErrUnsupported
}

func (s *store) write(gvr schema.GroupVersionResource, o object, namespace string, replaces bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := place(o, namespace); err != nil {
		return err
	}
	t := s.table(gvr)
	switch _, err := t.get(namespace, o.GetName()); {
	case replaces && err != nil:
		return err
	case !replaces && err == nil:
		return apierrors.NewAlreadyExists(t.resource, o.GetName())
	}
	identify(o)
	setDefaults(o)
	t.put(o)
	return nil
}

// Get returns a copy of an object.
func (s *store) Get(gvr schema.GroupVersionResource, namespace, name string, _ ...metav1.GetOptions) (runtime.Object, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o, err := s.table(gvr).get(namespace, name)
	if err != nil {
		return nil, err
	}
	return clone(o), nil
}

// List returns copies of the selected objects.
func (s *store) List(gvr schema.GroupVersionResource, kind schema.GroupVersionKind, namespace string, options ...metav1.ListOptions) (runtime.Object, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list, err := s.table(gvr).list(kind, namespace, optional(options))
	if err != nil {
		return nil, err
	}
	return list.DeepCopyObject(), nil
}

// Delete removes an object, whatever its finalizers.
func (s *store) Delete(gvr schema.GroupVersionResource, namespace, name string, _ ...metav1.DeleteOptions) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.table(gvr)
	old, err := t.get(namespace, name)
	if err == nil {
		t.remove(old)
	}
	return err
}

func optional(options []metav1.ListOptions) metav1.ListOptions {
	if len(options) == 0 {
		return metav1.ListOptions{}
	}
	return options[0]
}
