package explain

import (
	"context"
	"fmt"
	"sync"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	networking "k8s.io/api/networking/v1"
	storage "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// snapshot makes each read of one diagnosis once, for all who need it. Its methods wait for the answer or the end of
// the diagnosis, and are safe for concurrent use. Their results must not be modified.
type snapshot struct {
	*Reader
	now time.Time
	// whole: the diagnosis is of the whole cluster, so one list replaces the reads of single objects.
	whole bool
	// namespace narrows a whole diagnosis, whose user may have no rights elsewhere; "" does not.
	namespace string

	mu sync.Mutex
	// reads has a *future for each key.
	reads map[string]any
}

func (r *Reader) snapshot(whole bool) *snapshot {
	return &snapshot{Reader: r, now: time.Now(), whole: whole, reads: map[string]any{}}
}

// once returns the result of the first read with that key.
func once[T any](ctx context.Context, s *snapshot, key string, read func(context.Context) (T, error)) result[T] {
	s.mu.Lock()
	f, begun := s.reads[key].(*future[T])
	if !begun {
		f = begin(ctx, read)
		s.reads[key] = f
	}
	s.mu.Unlock()
	return f.await(ctx)
}

// together runs functions at once, and waits for them.
func together(all ...func()) {
	var running sync.WaitGroup
	for _, one := range all {
		running.Go(one)
	}
	running.Wait()
}

// query selects Kubernetes objects. Only lists are used, which need no rights beyond those of status.
type query struct {
	// what names the resource in errors. namespace is "" for objects without one.
	what, namespace string
	// narrow selects for one object; wide is the field selector for the whole cluster.
	narrow metav1.ListOptions
	wide   string
}

// list returns at least the objects of the query, and none of another namespace.
func list[T any, P interface {
	*T
	GetNamespace() string
}, L any](ctx context.Context, s *snapshot, q query, call func(context.Context, string, metav1.ListOptions) (L, error), items func(L) []T) result[[]T] {
	namespace, options := q.namespace, q.narrow
	if s.whole {
		if options = (metav1.ListOptions{FieldSelector: q.wide}); s.namespace == metav1.NamespaceAll {
			namespace = metav1.NamespaceAll
		}
	}
	key := fmt.Sprintln(q.what, namespace, options.LabelSelector, options.FieldSelector)
	found := once(ctx, s, key, func(ctx context.Context) (map[string][]T, error) {
		answer, err := call(ctx, namespace, options)
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", q.what, err)
		}
		all := items(answer)
		byNamespace := map[string][]T{metav1.NamespaceAll: all}
		for i := range all {
			if own := P(&all[i]).GetNamespace(); own != "" {
				byNamespace[own] = append(byNamespace[own], all[i])
			}
		}
		return byNamespace, nil
	})
	return result[[]T]{found.value[q.namespace], found.err}
}

// where returns the entries of a list that fit.
func where[T any](all result[[]T], fits func(*T) bool) result[[]T] {
	found := result[[]T]{err: all.err}
	for i := range all.value {
		if fits(&all.value[i]) {
			found.value = append(found.value, all.value[i])
		}
	}
	return found
}

// first returns the first entry that fits, or nil.
func first[T any](all []T, fits func(*T) bool) *T {
	for i := range all {
		if fits(&all[i]) {
			return &all[i]
		}
	}
	return nil
}

// named selects one object by name; "" selects all.
func named(name string) metav1.ListOptions {
	if name == "" {
		return metav1.ListOptions{}
	}
	return metav1.ListOptions{FieldSelector: "metadata.name=" + name}
}

func (s *snapshot) nodes(ctx context.Context) result[[]v1.Node] {
	return list(ctx, s, query{what: "nodes"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*v1.NodeList, error) {
		return s.Kubernetes.CoreV1().Nodes().List(ctx, o)
	}, func(l *v1.NodeList) []v1.Node { return l.Items })
}

func (s *snapshot) services(ctx context.Context, namespace, name string) result[[]v1.Service] {
	return list(ctx, s, query{what: "Services", namespace: namespace, narrow: named(name)}, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.ServiceList, error) {
		return s.Kubernetes.CoreV1().Services(namespace).List(ctx, o)
	}, func(l *v1.ServiceList) []v1.Service { return l.Items })
}

func (s *snapshot) endpoints(ctx context.Context, service *v1.Service) result[[]*discovery.EndpointSlice] {
	q := query{what: "EndpointSlices", namespace: service.Namespace, narrow: metav1.ListOptions{LabelSelector: discovery.LabelServiceName + "=" + service.Name}}
	found := where(list(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*discovery.EndpointSliceList, error) {
		return s.Kubernetes.DiscoveryV1().EndpointSlices(namespace).List(ctx, o)
	}, func(l *discovery.EndpointSliceList) []discovery.EndpointSlice { return l.Items }), func(e *discovery.EndpointSlice) bool {
		return e.Labels[discovery.LabelServiceName] == service.Name
	})
	return result[[]*discovery.EndpointSlice]{Pointers(found.value), found.err}
}

// pods returns those of a namespace that have the labels.
func (s *snapshot) pods(ctx context.Context, namespace string, having labels.Set) result[[]v1.Pod] {
	selector := labels.SelectorFromSet(having)
	q := query{what: "pods", namespace: namespace, narrow: metav1.ListOptions{LabelSelector: selector.String()}}
	return where(list(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.PodList, error) {
		return s.Kubernetes.CoreV1().Pods(namespace).List(ctx, o)
	}, func(l *v1.PodList) []v1.Pod { return l.Items }), func(p *v1.Pod) bool { return selector.Matches(labels.Set(p.Labels)) })
}

func (s *snapshot) policies(ctx context.Context, namespace string) result[[]networking.NetworkPolicy] {
	return list(ctx, s, query{what: "NetworkPolicies", namespace: namespace}, func(ctx context.Context, namespace string, o metav1.ListOptions) (*networking.NetworkPolicyList, error) {
		return s.Kubernetes.NetworkingV1().NetworkPolicies(namespace).List(ctx, o)
	}, func(l *networking.NetworkPolicyList) []networking.NetworkPolicy { return l.Items })
}

func (s *snapshot) leases(ctx context.Context, namespace string) result[[]coordination.Lease] {
	return list(ctx, s, query{what: "leases", namespace: namespace}, func(ctx context.Context, namespace string, o metav1.ListOptions) (*coordination.LeaseList, error) {
		return s.Kubernetes.CoordinationV1().Leases(namespace).List(ctx, o)
	}, func(l *coordination.LeaseList) []coordination.Lease { return l.Items })
}

// warnings returns the warnings about an object, the latest first; name "" is any of the kind.
func (s *snapshot) warnings(ctx context.Context, namespace, kind, name string) result[[]v1.Event] {
	q := query{what: "events", namespace: namespace, wide: "type=Warning"}
	q.narrow.FieldSelector = q.wide + ",involvedObject.kind=" + kind
	if name != "" {
		q.narrow.FieldSelector += ",involvedObject.name=" + name
	}
	found := where(list(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.EventList, error) {
		return s.Kubernetes.CoreV1().Events(namespace).List(ctx, o)
	}, func(l *v1.EventList) []v1.Event { return l.Items }), func(e *v1.Event) bool {
		return e.Type == v1.EventTypeWarning && e.InvolvedObject.Kind == kind && (name == "" || e.InvolvedObject.Name == name)
	})
	latestFirst(found.value)
	return found
}

func (s *snapshot) claims(ctx context.Context, namespace, name string) result[[]v1.PersistentVolumeClaim] {
	q := query{what: "PersistentVolumeClaims", namespace: namespace, narrow: named(name)}
	return list(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.PersistentVolumeClaimList, error) {
		return s.Kubernetes.CoreV1().PersistentVolumeClaims(namespace).List(ctx, o)
	}, func(l *v1.PersistentVolumeClaimList) []v1.PersistentVolumeClaim { return l.Items })
}

func (s *snapshot) persistentVolumes(ctx context.Context, name string) result[[]v1.PersistentVolume] {
	return list(ctx, s, query{what: "PersistentVolumes", narrow: named(name)}, func(ctx context.Context, _ string, o metav1.ListOptions) (*v1.PersistentVolumeList, error) {
		return s.Kubernetes.CoreV1().PersistentVolumes().List(ctx, o)
	}, func(l *v1.PersistentVolumeList) []v1.PersistentVolume { return l.Items })
}

func (s *snapshot) classes(ctx context.Context) result[[]storage.StorageClass] {
	return list(ctx, s, query{what: "StorageClasses"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*storage.StorageClassList, error) {
		return s.Kubernetes.StorageV1().StorageClasses().List(ctx, o)
	}, func(l *storage.StorageClassList) []storage.StorageClass { return l.Items })
}

func (s *snapshot) attachments(ctx context.Context) result[[]storage.VolumeAttachment] {
	return list(ctx, s, query{what: "VolumeAttachments"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*storage.VolumeAttachmentList, error) {
		return s.Kubernetes.StorageV1().VolumeAttachments().List(ctx, o)
	}, func(l *storage.VolumeAttachmentList) []storage.VolumeAttachment { return l.Items })
}

// clusterUID is the UID of the kube-system namespace.
func (s *snapshot) clusterUID(ctx context.Context) result[string] {
	return once(ctx, s, "cluster UID", func(ctx context.Context) (string, error) {
		found, err := s.Kubernetes.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
		if err != nil {
			return "", fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
		}
		return string(found.UID), nil
	})
}
