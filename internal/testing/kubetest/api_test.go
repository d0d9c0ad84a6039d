package kubetest_test

import (
	"strconv"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"underlay/internal/testing/kubetest"
)

// These tests are of what only the fake server does. Package contract has the rest.

func TestAPI_KeepsGivenUID(t *testing.T) {
	if node := kubetest.Create(t, kubetest.NewAPI().CoreV1().Nodes(), kubetest.NewNode("a")); node.UID != "uid-of-a" {
		t.Errorf("got the UID %q, want the given one", node.UID)
	}
}

func TestAPI_EventsOfOneInstant(t *testing.T) {
	events, event := kubetest.NewAPI().CoreV1().Events("shop"), &v1.Event{ObjectMeta: metav1.ObjectMeta{Name: "web.1"}}
	if first, second := kubetest.Create(t, events, event), kubetest.Create(t, events, event); first.Name == second.Name {
		t.Errorf("two events have the name %s", first.Name)
	}
}

func TestTracker_PassesFinalizers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := kubetest.NewNode("a")
		node.Finalizers = []string{"example.org/hold"}
		client := kubetest.NewAPI(node)
		w, err := client.CoreV1().Nodes().Watch(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Stop()
		if err := client.Tracker().Delete(v1.SchemeGroupVersion.WithResource("nodes"), "", "a"); err != nil {
			t.Fatal(err)
		}
		for _, want := range []watch.EventType{watch.Added, watch.Deleted} {
			if got := (<-w.ResultChan()).Type; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}

// A watch that is open loses nothing. One that starts too far behind is refused, so that its informer lists again.
func TestWatch_FarBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 2000
		nodes := kubetest.NewAPI().CoreV1().Nodes()
		from := metav1.ListOptions{ResourceVersion: kubetest.Create(t, nodes, kubetest.NewNode("first")).ResourceVersion}
		w, err := nodes.Watch(t.Context(), from)
		if err != nil {
			t.Fatal(err)
		}
		for i := range count + 10 {
			kubetest.Create(t, nodes, kubetest.NewNode(strconv.Itoa(i)))
		}
		for i := range count {
			if got := (<-w.ResultChan()).Object.(*v1.Node).Name; got != strconv.Itoa(i) {
				t.Fatalf("event %d is of Node %s", i, got)
			}
		}
		w.Stop()
		synctest.Wait()
		if event, open := <-w.ResultChan(); open {
			t.Errorf("a stopped watch delivers %v", event)
		}
		if _, err := nodes.Watch(t.Context(), from); !apierrors.IsResourceExpired(err) {
			t.Errorf("got %v, want that the version has expired", err)
		}
	})
}
