package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	networking "k8s.io/api/networking/v1"
	storage "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
)

// ErrNoCluster is the error of the parts of Kubernetes in a snapshot without a cluster.
var ErrNoCluster = errors.New("there is no cluster to read")

// query selects Kubernetes objects. Only lists are used, so that one verb grants every read.
type query struct {
	// what names the resource in errors. namespace is "" for objects without one.
	what, namespace string
	// narrow selects for one object; wide is the field selector for the whole cluster.
	narrow metav1.ListOptions
	wide   string
}

// listObjects returns at least the objects of the query.
func listObjects[T any, L metav1.ListInterface](ctx context.Context, s *Snapshot, q query, call func(context.Context, string, metav1.ListOptions) (L, error), items func(L) []T) listed[T] {
	namespace, options := q.namespace, q.narrow
	if s.Whole {
		options = metav1.ListOptions{FieldSelector: q.wide}
	}
	if s.Whole && s.Namespace == metav1.NamespaceAll {
		namespace = metav1.NamespaceAll
	}
	key := strings.TrimSpace(strings.Join([]string{q.what, namespace, options.LabelSelector, options.FieldSelector}, " "))
	return list(ctx, s, Kubernetes, key, func(ctx context.Context) ([]T, error) {
		if s.Kubernetes == nil {
			return nil, ErrNoCluster
		}
		all, err := listPages(ctx, s.Paged, options, func(ctx context.Context, o metav1.ListOptions) (L, error) { return call(ctx, namespace, o) }, items)
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", q.what, err)
		}
		return all, nil
	})
}

// The size of a page of Kubernetes objects, and how long it may take.
const (
	pageSize    = 500
	pageTimeout = 30 * time.Second
)

// listPages reads a list to its end. If it is not paged, that is one call.
func listPages[T any, L metav1.ListInterface](ctx context.Context, paged bool, o metav1.ListOptions, call func(context.Context, metav1.ListOptions) (L, error), items func(L) []T) ([]T, error) {
	var timeout time.Duration
	if paged {
		o.Limit, timeout = pageSize, pageTimeout
	}
	var pages [][]T
	for {
		page, err := within(ctx, timeout, func(ctx context.Context) (L, error) { return call(ctx, o) })
		if err != nil {
			return nil, err
		}
		if o.Continue = page.GetContinue(); o.Continue == "" && pages == nil {
			return items(page), nil
		}
		if pages = append(pages, items(page)); o.Continue == "" {
			return slices.Concat(pages...), nil
		}
	}
}

// object is a pointer to a Kubernetes object.
type object[T any] interface {
	*T
	metav1.Object
}

func inNamespace[T any, P object[T]](l listed[T], namespace string) Result[[]T] {
	if namespace == metav1.NamespaceAll {
		return l.all()
	}
	return l.find(by("namespace", func(item *T) string { return P(item).GetNamespace() }), namespace)
}

func withName[T any, P object[T]](l listed[T], namespace, name string) Result[*T] {
	return l.one(by("name", func(item *T) string { return P(item).GetNamespace() + "/" + P(item).GetName() }), namespace+"/"+name)
}

// named selects one object by name; "" selects all.
func named(name string) metav1.ListOptions {
	if name == "" {
		return metav1.ListOptions{}
	}
	return metav1.ListOptions{FieldSelector: "metadata.name=" + name}
}

// ClusterUID returns the UID of the kube-system namespace.
func (s *Snapshot) ClusterUID(ctx context.Context) Result[string] {
	return once(ctx, s, Kubernetes, "cluster UID", func(ctx context.Context) (string, error) {
		if s.Kubernetes == nil {
			return "", ErrNoCluster
		}
		found, err := s.Kubernetes.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
		if err != nil {
			return "", fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
		}
		return string(found.UID), nil
	})
}

// Namespaces returns all of them.
func (s *Snapshot) Namespaces(ctx context.Context) Result[[]v1.Namespace] {
	return listObjects(ctx, s, query{what: "namespaces"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*v1.NamespaceList, error) {
		return s.Kubernetes.CoreV1().Namespaces().List(ctx, o)
	}, func(l *v1.NamespaceList) []v1.Namespace { return l.Items }).all()
}

func (s *Snapshot) nodes(ctx context.Context) listed[v1.Node] {
	return listObjects(ctx, s, query{what: "nodes"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*v1.NodeList, error) {
		return s.Kubernetes.CoreV1().Nodes().List(ctx, o)
	}, func(l *v1.NodeList) []v1.Node { return l.Items })
}

// Nodes returns all nodes.
func (s *Snapshot) Nodes(ctx context.Context) Result[[]v1.Node] { return s.nodes(ctx).all() }

// Node returns a node from the list of all, or nil.
func (s *Snapshot) Node(ctx context.Context, name string) Result[*v1.Node] {
	return withName(s.nodes(ctx), "", name)
}

func (s *Snapshot) services(ctx context.Context, namespace, name string) listed[v1.Service] {
	q := query{what: "Services", namespace: namespace, narrow: named(name)}
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.ServiceList, error) {
		return s.Kubernetes.CoreV1().Services(namespace).List(ctx, o)
	}, func(l *v1.ServiceList) []v1.Service { return l.Items })
}

// Services returns those of a namespace, or for "" all.
func (s *Snapshot) Services(ctx context.Context, namespace string) Result[[]v1.Service] {
	return inNamespace(s.services(ctx, namespace, ""), namespace)
}

// Service returns a Service, or nil.
func (s *Snapshot) Service(ctx context.Context, namespace, name string) Result[*v1.Service] {
	return withName(s.services(ctx, namespace, name), namespace, name)
}

func (s *Snapshot) endpoints(ctx context.Context, namespace string, narrow metav1.ListOptions) listed[discovery.EndpointSlice] {
	q := query{what: "EndpointSlices", namespace: namespace, narrow: narrow}
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*discovery.EndpointSliceList, error) {
		return s.Kubernetes.DiscoveryV1().EndpointSlices(namespace).List(ctx, o)
	}, func(l *discovery.EndpointSliceList) []discovery.EndpointSlice { return l.Items })
}

// AllEndpoints returns the EndpointSlices of all namespaces.
func (s *Snapshot) AllEndpoints(ctx context.Context) Result[[]discovery.EndpointSlice] {
	return s.endpoints(ctx, metav1.NamespaceAll, metav1.ListOptions{}).all()
}

// Endpoints returns the EndpointSlices of a Service.
func (s *Snapshot) Endpoints(ctx context.Context, service *v1.Service) Result[[]*discovery.EndpointSlice] {
	all := s.endpoints(ctx, service.Namespace, metav1.ListOptions{LabelSelector: discovery.LabelServiceName + "=" + service.Name})
	byService := by("Service", func(e *discovery.EndpointSlice) string {
		return e.Namespace + "/" + e.Labels[discovery.LabelServiceName]
	})
	found := all.find(byService, service.Namespace+"/"+service.Name)
	return Result[[]*discovery.EndpointSlice]{Value: lists.Pointers(found.Value), Err: found.Err}
}

func (s *Snapshot) pods(ctx context.Context, namespace string, narrow metav1.ListOptions) listed[v1.Pod] {
	q := query{what: "pods", namespace: namespace, narrow: narrow}
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.PodList, error) {
		return s.Kubernetes.CoreV1().Pods(namespace).List(ctx, o)
	}, func(l *v1.PodList) []v1.Pod { return l.Items })
}

// labelsOf returns the namespace of an item, and the labels that a selector sees.
type labelsOf[T any] func(*T) (namespace string, all labels.Set)

// withLabels returns the items that have some labels, in a namespace or for "" in all. It looks only at the items with the
// rarest of the labels.
func withLabels[T any](l listed[T], namespace string, having labels.Set, of labelsOf[T]) Result[[]T] {
	byLabel := index[T]{"label", func(item *T) (keys []string) {
		own, all := of(item)
		for key, value := range all {
			keys = append(keys, "/"+key+"="+value, own+"/"+key+"="+value)
		}
		return keys
	}}
	var candidates [][]*T
	for key, value := range having {
		candidates = append(candidates, l.lookUp(byLabel, namespace+"/"+key+"="+value))
	}
	selector := labels.SelectorFromSet(having)
	found := Result[[]T]{Err: l.Err}
	for _, item := range slices.MinFunc(candidates, func(a, b []*T) int { return len(a) - len(b) }) {
		if _, all := of(item); selector.Matches(all) {
			found.Value = append(found.Value, *item)
		}
	}
	return found
}

func labelsOfPod(p *v1.Pod) (string, labels.Set) { return p.Namespace, p.Labels }

// Pods returns the pods that have the labels, in a namespace or for "" in all.
func (s *Snapshot) Pods(ctx context.Context, namespace string, having labels.Set) Result[[]v1.Pod] {
	all := s.pods(ctx, namespace, metav1.ListOptions{LabelSelector: labels.SelectorFromSet(having).String()})
	if len(having) == 0 {
		return inNamespace(all, namespace)
	}
	return withLabels(all, namespace, having, labelsOfPod)
}

// Pod returns a pod, or nil.
func (s *Snapshot) Pod(ctx context.Context, namespace, name string) Result[*v1.Pod] {
	return withName(s.pods(ctx, namespace, named(name)), namespace, name)
}

// PodsWithOneOf is Pods for a label with one of several values. It costs one call.
func (s *Snapshot) PodsWithOneOf(ctx context.Context, namespace, key string, values []string) Result[[]v1.Pod] {
	all := s.pods(ctx, namespace, metav1.ListOptions{LabelSelector: key + " in (" + strings.Join(values, ",") + ")"})
	found := Result[[]v1.Pod]{Err: all.Err}
	for _, value := range values {
		found.Value = append(found.Value, withLabels(all, namespace, labels.Set{key: value}, labelsOfPod).Value...)
	}
	return found
}

// PodsOn returns the pods of a node.
func (s *Snapshot) PodsOn(ctx context.Context, node string) Result[[]v1.Pod] {
	all := s.pods(ctx, metav1.NamespaceAll, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	return all.find(by("node", func(p *v1.Pod) string { return p.Spec.NodeName }), node)
}

// PodsUsing returns the pods that use a claim and have not ended.
func (s *Snapshot) PodsUsing(ctx context.Context, namespace, claim string) Result[[]v1.Pod] {
	return s.pods(ctx, namespace, metav1.ListOptions{}).find(index[v1.Pod]{"claim", claimsInUse}, namespace+"/"+claim)
}

func claimsInUse(p *v1.Pod) []string {
	if p.Status.Phase == v1.PodSucceeded || p.Status.Phase == v1.PodFailed {
		return nil
	}
	return lists.Map(ClaimsOf(p), func(name string) string { return p.Namespace + "/" + name })
}

// ClaimsOf returns the names of the claims of a pod, sorted.
func ClaimsOf(p *v1.Pod) (claims []string) {
	for _, v := range lists.Pointers(p.Spec.Volumes) {
		switch {
		case v.PersistentVolumeClaim != nil:
			claims = append(claims, v.PersistentVolumeClaim.ClaimName)
		case v.Ephemeral != nil:
			claims = append(claims, p.Name+"-"+v.Name)
		}
	}
	return lists.Unique(claims)
}

// Policies returns the NetworkPolicies of a namespace.
func (s *Snapshot) Policies(ctx context.Context, namespace string) Result[[]networking.NetworkPolicy] {
	q := query{what: "NetworkPolicies", namespace: namespace}
	return inNamespace(listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*networking.NetworkPolicyList, error) {
		return s.Kubernetes.NetworkingV1().NetworkPolicies(namespace).List(ctx, o)
	}, func(l *networking.NetworkPolicyList) []networking.NetworkPolicy { return l.Items }), namespace)
}

// Leases returns those of a namespace.
func (s *Snapshot) Leases(ctx context.Context, namespace string) Result[[]coordination.Lease] {
	q := query{what: "leases", namespace: namespace}
	return inNamespace(listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*coordination.LeaseList, error) {
		return s.Kubernetes.CoordinationV1().Leases(namespace).List(ctx, o)
	}, func(l *coordination.LeaseList) []coordination.Lease { return l.Items }), namespace)
}

// ConfigMap returns a ConfigMap, or nil. Even a whole snapshot reads no other.
func (s *Snapshot) ConfigMap(ctx context.Context, namespace, name string) Result[*v1.ConfigMap] {
	q := query{what: "ConfigMaps of " + namespace, narrow: named(name), wide: named(name).FieldSelector}
	return withName(listObjects(ctx, s, q, func(ctx context.Context, _ string, o metav1.ListOptions) (*v1.ConfigMapList, error) {
		return s.Kubernetes.CoreV1().ConfigMaps(namespace).List(ctx, o)
	}, func(l *v1.ConfigMapList) []v1.ConfigMap { return l.Items }), namespace, name)
}

func (s *Snapshot) claims(ctx context.Context, namespace, name string) listed[v1.PersistentVolumeClaim] {
	q := query{what: "PersistentVolumeClaims", namespace: namespace, narrow: named(name)}
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.PersistentVolumeClaimList, error) {
		return s.Kubernetes.CoreV1().PersistentVolumeClaims(namespace).List(ctx, o)
	}, func(l *v1.PersistentVolumeClaimList) []v1.PersistentVolumeClaim { return l.Items })
}

// Claims returns the PersistentVolumeClaims of a namespace, or for "" all.
func (s *Snapshot) Claims(ctx context.Context, namespace string) Result[[]v1.PersistentVolumeClaim] {
	return inNamespace(s.claims(ctx, namespace, ""), namespace)
}

// Claim returns a PersistentVolumeClaim, or nil.
func (s *Snapshot) Claim(ctx context.Context, namespace, name string) Result[*v1.PersistentVolumeClaim] {
	return withName(s.claims(ctx, namespace, name), namespace, name)
}

func (s *Snapshot) persistentVolumes(ctx context.Context, name string) listed[v1.PersistentVolume] {
	q := query{what: "PersistentVolumes", narrow: named(name)}
	return listObjects(ctx, s, q, func(ctx context.Context, _ string, o metav1.ListOptions) (*v1.PersistentVolumeList, error) {
		return s.Kubernetes.CoreV1().PersistentVolumes().List(ctx, o)
	}, func(l *v1.PersistentVolumeList) []v1.PersistentVolume { return l.Items })
}

// PersistentVolumes returns all of them.
func (s *Snapshot) PersistentVolumes(ctx context.Context) Result[[]v1.PersistentVolume] {
	return s.persistentVolumes(ctx, "").all()
}

// PersistentVolume returns one, or nil.
func (s *Snapshot) PersistentVolume(ctx context.Context, name string) Result[*v1.PersistentVolume] {
	return withName(s.persistentVolumes(ctx, name), "", name)
}

// Classes returns the StorageClasses.
func (s *Snapshot) Classes(ctx context.Context) Result[[]storage.StorageClass] {
	return listObjects(ctx, s, query{what: "StorageClasses"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*storage.StorageClassList, error) {
		return s.Kubernetes.StorageV1().StorageClasses().List(ctx, o)
	}, func(l *storage.StorageClassList) []storage.StorageClass { return l.Items }).all()
}

// CSINodes returns the drivers that are registered on each node.
func (s *Snapshot) CSINodes(ctx context.Context) Result[[]storage.CSINode] {
	return listObjects(ctx, s, query{what: "CSINodes"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*storage.CSINodeList, error) {
		return s.Kubernetes.StorageV1().CSINodes().List(ctx, o)
	}, func(l *storage.CSINodeList) []storage.CSINode { return l.Items }).all()
}

// Attachments returns the VolumeAttachments of a PersistentVolume.
func (s *Snapshot) Attachments(ctx context.Context, persistentVolume string) Result[[]storage.VolumeAttachment] {
	all := listObjects(ctx, s, query{what: "VolumeAttachments"}, func(ctx context.Context, _ string, o metav1.ListOptions) (*storage.VolumeAttachmentList, error) {
		return s.Kubernetes.StorageV1().VolumeAttachments().List(ctx, o)
	}, func(l *storage.VolumeAttachmentList) []storage.VolumeAttachment { return l.Items })
	byVolume := by("volume", func(a *storage.VolumeAttachment) string { return ptr.Deref(a.Spec.Source.PersistentVolumeName, "") })
	return all.find(byVolume, persistentVolume)
}
