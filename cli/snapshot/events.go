package snapshot

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const onlyWarnings = "type=Warning"

func (s *Snapshot) events(ctx context.Context, q query) listed[v1.Event] {
	return listObjects(ctx, s, q, func(ctx context.Context, namespace string, o metav1.ListOptions) (*v1.EventList, error) {
		return s.Kubernetes.CoreV1().Events(namespace).List(ctx, o)
	}, func(l *v1.EventList) []v1.Event { return l.Items })
}

// Events returns the events of any type in a namespace about one object, the latest first. Even a whole snapshot reads no
// other.
func (s *Snapshot) Events(ctx context.Context, kind, namespace, name string) Result[[]v1.Event] {
	about := "involvedObject.kind=" + kind + ",involvedObject.name=" + name
	return latestIn(s.events(ctx, query{what: "events", namespace: namespace, narrow: metav1.ListOptions{FieldSelector: about}, wide: about}), namespace)
}

// AllWarnings returns the warnings of a namespace, or for "" all, the latest first.
func (s *Snapshot) AllWarnings(ctx context.Context, namespace string) Result[[]v1.Event] {
	return latestIn(s.events(ctx, query{what: "events", namespace: namespace, narrow: metav1.ListOptions{FieldSelector: onlyWarnings}, wide: onlyWarnings}), namespace)
}

func latestIn(all listed[v1.Event], namespace string) Result[[]v1.Event] {
	found := inNamespace(all, namespace)
	found.Value = slices.Clone(found.Value)
	LatestFirst(found.Value)
	return found
}

// Warnings returns the warnings about an object of a kind, the latest first. Those about an earlier object of its name
// are left out.
func (s *Snapshot) Warnings(ctx context.Context, kind string, about metav1.Object) Result[[]v1.Event] {
	q := query{what: "events", namespace: about.GetNamespace(), wide: onlyWarnings}
	if q.namespace == "" { // events about an object without a namespace are in the default one
		q.namespace = metav1.NamespaceDefault
	}
	q.narrow.FieldSelector = q.wide + ",involvedObject.kind=" + kind
	if kind != "Node" && kind != "Pod" { // one path passes many of these
		q.narrow.FieldSelector += ",involvedObject.name=" + about.GetName()
	}
	all := s.events(ctx, q)
	byObject := by("object", func(e *v1.Event) string {
		return e.InvolvedObject.Kind + "/" + e.Namespace + "/" + e.InvolvedObject.Name
	})
	found := all.find(byObject, kind+"/"+q.namespace+"/"+about.GetName())
	found.Value = slices.DeleteFunc(found.Value, func(e v1.Event) bool { return e.Type != v1.EventTypeWarning || ofPredecessor(&e, about) })
	LatestFirst(found.Value)
	return found
}

// ofPredecessor reports whether an event names another UID than the object has. The kubelet and the route controller
// give the name of a node as its UID.
func ofPredecessor(e *v1.Event, of metav1.Object) bool {
	named := string(e.InvolvedObject.UID)
	return of.GetUID() != "" && !slices.Contains([]string{"", string(of.GetUID()), of.GetName()}, named)
}

// LatestFirst sorts events by the time at which they were last seen.
func LatestFirst(events []v1.Event) {
	slices.SortStableFunc(events, func(a, b v1.Event) int { return SeenAt(&b).Compare(SeenAt(&a)) })
}

// SeenAt returns when an event was last seen.
func SeenAt(e *v1.Event) time.Time {
	at := e.LastTimestamp.Time
	if e.Series != nil && e.Series.LastObservedTime.After(at) {
		at = e.Series.LastObservedTime.Time
	}
	if e.EventTime.After(at) {
		at = e.EventTime.Time
	}
	return at
}
