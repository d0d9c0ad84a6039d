package contract

import (
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"underlay/internal/testing/kubetest"
)

func listSelectors(c *Cluster) {
	c.web()
	c.patch(`{"metadata":{"labels":{"a":"1"}},"spec":{"type":"NodePort"}}`, ok)
	kubetest.Create(c, c.services, newService("api"))
	names := func(options metav1.ListOptions, want int32) (names []string) {
		c.Helper()
		list, err := c.services.List(c.Context(), options)
		if c.answers("list "+options.String(), err, want); err == nil {
			for _, s := range list.Items {
				names = append(names, s.Name)
			}
		}
		return names
	}
	same(c, "all", names(metav1.ListOptions{}, ok), []string{"api", "web"})
	same(c, "by label", names(metav1.ListOptions{LabelSelector: "a=1"}, ok), []string{"web"})
	same(c, "by name", names(metav1.ListOptions{FieldSelector: "metadata.name=api"}, ok), []string{"api"})
	names(metav1.ListOptions{FieldSelector: "spec.sessionAffinity=None"}, badRequest)

	events := c.client.CoreV1().Events(c.namespace)
	for _, name := range []string{"api", "web"} {
		kubetest.Create(c, events, &v1.Event{ObjectMeta: named(name), InvolvedObject: v1.ObjectReference{Kind: "Service", Namespace: c.namespace, Name: name}})
	}
	selected := metav1.ListOptions{FieldSelector: "involvedObject.kind=Service,involvedObject.name=web"}
	for _, want := range []int{1, 0} {
		list, err := events.List(c.Context(), selected)
		c.answers("list events", err, ok)
		same(c, "events", len(list.Items), want)
		c.answers("delete events", events.DeleteCollection(c.Context(), metav1.DeleteOptions{}, selected), ok)
	}
	kubetest.Get(c, events, "api")
}

func watchSelectors(c *Cluster) {
	version := kubetest.Create(c, c.services, newService("api")).ResourceVersion
	byName := c.watch(metav1.ListOptions{ResourceVersion: version, FieldSelector: "metadata.name=api"})
	byLabel := c.watch(metav1.ListOptions{ResourceVersion: version, LabelSelector: "a"})
	c.web()
	for _, step := range []struct {
		value string
		want  watch.EventType
	}{{`"1"`, watch.Added}, {`"2"`, watch.Modified}, {`null`, watch.Deleted}} {
		s := c.patch(`{"metadata":{"labels":{"a":`+step.value+`}}}`, ok)
		same(c, "version of the event", c.next(byLabel, step.want, "web").ResourceVersion, s.ResourceVersion)
	}
	c.answers("delete", c.services.Delete(c.Context(), "api", metav1.DeleteOptions{}), ok)
	c.next(byName, watch.Deleted, "api")
}

func watchStart(c *Cluster) {
	c.web()
	list, err := c.services.List(c.Context(), metav1.ListOptions{})
	c.answers("list", err, ok)
	c.patch(address, ok, "status")
	c.delete(metav1.DeleteOptions{}, ok)
	kubetest.Create(c, c.services, newService("api"))

	behindList := c.watch(metav1.ListOptions{ResourceVersion: list.ResourceVersion})
	c.next(behindList, watch.Modified, "web")
	c.next(behindList, watch.Deleted, "web")
	c.next(behindList, watch.Added, "api")
	c.next(c.watch(metav1.ListOptions{}), watch.Added, "api")
}
