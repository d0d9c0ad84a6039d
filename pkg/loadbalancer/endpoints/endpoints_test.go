package endpoints_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/endpoints"
)

func service(name string) *v1.Service {
	return &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}}
}

func slice(name, service, address string) *discovery.EndpointSlice {
	return &discovery.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: name, Labels: map[string]string{discovery.LabelServiceName: service},
			Annotations: map[string]string{"endpoints.kubernetes.io/last-change-trigger-time": "now"},
		},
		AddressType: discovery.AddressTypeIPv4,
		Endpoints: []discovery.Endpoint{{
			Addresses: []string{address}, NodeName: new("node-1"), TargetRef: &v1.ObjectReference{Kind: "Pod", Name: "pod-of-" + name},
		}},
	}
}

// addresses are "name=first address" of each slice.
func addresses(all []*discovery.EndpointSlice) string {
	var words []string
	for _, s := range all {
		words = append(words, s.Name+"="+s.Endpoints[0].Addresses[0])
	}
	return strings.Join(words, " ")
}

// told collects the notifications of a Watch.
type changeLog struct {
	mu  sync.Mutex
	all []string
}

func (t *changeLog) moved(namespace, service string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, namespace+"/"+service)
}

func (t *changeLog) take() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.all
	t.all = nil
	return all
}

// watching runs a Watch in a bubble, in which time passes when all wait.
func watching(t *testing.T, client *fake.Clientset, then func(t *testing.T, w *endpoints.Watch, changes *changeLog)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		changes := &changeLog{}
		w, err := endpoints.New(client, changes.moved)
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		running.Go(func() { w.Run(ctx) })
		then(t, w, changes)
		cancel()
		running.Wait()
	})
}

func TestWatch(t *testing.T) {
	client := kubetest.NewAPI(slice("web-2", "web", "10.244.0.2"), slice("web-1", "web", "10.244.0.1"), slice("other-1", "other", "10.244.0.9"))
	watching(t, client, func(t *testing.T, w *endpoints.Watch, changes *changeLog) {
		time.Sleep(time.Hour)
		if calls := client.Actions(); len(calls) > 0 {
			t.Errorf("before the first question: got calls %v, want none", calls)
		}
		all, err := w.Of(t.Context(), service("web"))
		if got, want := addresses(all), "web-1=10.244.0.1 web-2=10.244.0.2"; err != nil || got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
		if e := all[0].Endpoints[0]; all[0].Annotations != nil || e.NodeName == nil || e.TargetRef.Name != "pod-of-web-1" {
			t.Errorf("got %+v, want what members need and no more", all[0])
		}
		if services := changes.take(); services != nil {
			t.Errorf("the first list changeLog of %v: who asks for it has it", services)
		}

		slices := client.DiscoveryV1().EndpointSlices("shop")
		if _, err := slices.Update(t.Context(), slice("web-1", "web", "10.244.0.3"), metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := slices.Delete(t.Context(), "other-1", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		wantChanges(t, changes, "shop/web", "shop/other")
		all, err = w.Of(t.Context(), service("web"))
		if got, want := addresses(all), "web-1=10.244.0.3 web-2=10.244.0.2"; err != nil || got != want {
			t.Errorf("after a change: got %q, %v, want %q", got, err, want)
		}
	})
}

func wantChanges(t *testing.T, changes *changeLog, want ...string) {
	t.Helper()
	if got := changes.take(); !slices.Equal(got, want) {
		t.Errorf("changeLog of %v, want %v", got, want)
	}
}

// TestRefused: who asks hears why there is no answer, and has one when there is.
func TestRefused(t *testing.T) {
	client := kubetest.NewAPI(slice("web-1", "web", "10.244.0.1"))
	var mu sync.Mutex
	refuse := true
	client.PrependReactor("list", "endpointslices", func(kubetesting.Action) (bool, runtime.Object, error) {
		mu.Lock()
		defer mu.Unlock()
		return refuse, nil, apierrors.NewForbidden(schema.GroupResource{Group: "discovery.k8s.io", Resource: "endpointslices"}, "", nil)
	})
	if _, err := endpoints.List(t.Context(), client, service("web")); err == nil || !strings.Contains(err.Error(), "list EndpointSlices") {
		t.Errorf("got %v, want that the list failed", err)
	}
	watching(t, client, func(t *testing.T, w *endpoints.Watch, _ *changeLog) {
		if _, err := w.Of(t.Context(), service("web")); err == nil || !strings.Contains(err.Error(), "forbidden") {
			t.Errorf("got %v, want what the API server says", err)
		}
		mu.Lock()
		refuse = false
		mu.Unlock()
		time.Sleep(time.Minute)
		if all, err := w.Of(t.Context(), service("web")); err != nil || len(all) != 1 {
			t.Errorf("with the right to list: got %v, %v, want one slice", all, err)
		}
	})
}

// The cache of a watch that cannot be renewed would show the pods where they no longer are.
func TestWatch_PermissionRevoked(t *testing.T) {
	client := kubetest.NewAPI(slice("web-1", "web", "10.244.0.1"))
	var revoked atomic.Bool
	forbidden := apierrors.NewForbidden(schema.GroupResource{Group: "discovery.k8s.io", Resource: "endpointslices"}, "", nil)
	client.PrependReactor("list", "endpointslices", func(kubetesting.Action) (bool, runtime.Object, error) { return revoked.Load(), nil, forbidden })
	client.PrependWatchReactor("endpointslices", func(kubetesting.Action) (bool, watch.Interface, error) {
		if revoked.Load() {
			return true, nil, forbidden
		}
		events := watch.NewFake()
		time.AfterFunc(time.Minute, events.Stop) // the API server ends each watch after some minutes
		return true, events, nil
	})
	watching(t, client, func(t *testing.T, w *endpoints.Watch, _ *changeLog) {
		for _, want := range []error{nil, endpoints.ErrForbidden, nil} {
			revoked.Store(want != nil)
			time.Sleep(5 * time.Minute)
			if _, err := w.Of(t.Context(), service("web")); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

// TestNobodyAnswers: a question does not wait forever.
func TestNobodyAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, err := endpoints.New(kubetest.NewAPI(), func(string, string) {})
		if err != nil {
			t.Fatal(err)
		}
		if _, err = w.Of(t.Context(), service("web")); err == nil || !strings.Contains(err.Error(), "does not answer") {
			t.Errorf("got %v, want that the API server does not answer", err)
		}
	})
}

func TestList(t *testing.T) {
	client := kubetest.NewAPI(slice("web-1", "web", "10.244.0.1"), slice("other-1", "other", "10.244.0.9"))
	all, err := endpoints.List(t.Context(), client, service("web"))
	if got, want := addresses(all), "web-1=10.244.0.1"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
