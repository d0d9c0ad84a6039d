package routes

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
)

var configMaps = schema.GroupResource{Resource: "configmaps"}

func forbidding(verbs ...string) *fake.Clientset {
	kube := kubetest.NewAPI()
	for _, verb := range verbs {
		kube.PrependReactor(verb, "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(configMaps, LedgerName, errors.New("RBAC"))
		})
	}
	return kube
}

func routeKeyFor(prefix, hop string) routeKey {
	return routeKey{netip.MustParsePrefix(prefix), netip.MustParseAddr(hop)}
}

var (
	routeA = routeKeyFor("10.244.1.0/24", "10.0.0.1")
	routeB = routeKeyFor("10.244.2.0/24", "10.0.0.2")
	routeC = routeKeyFor("fd00:244::/64", "fd00:10::3")
)

func read(t *testing.T, l *ConfigMapLedger) []string {
	t.Helper()
	routes, err := l.Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, r := range routes {
		texts = append(texts, r.Destination+" via "+r.NextHop)
	}
	return texts
}

func texts(keys ...routeKey) []string {
	var all []string
	for _, key := range keys {
		all = append(all, key.String())
	}
	return all
}

func TestLedger_Persists(t *testing.T) {
	kube := kubetest.NewAPI()
	first := newLedgerCache(NewConfigMapLedger(kube))
	if err := first.update(t.Context(), []routeKey{routeC, routeA, routeB}, nil); err != nil {
		t.Fatal(err)
	}
	if err := first.update(t.Context(), nil, []routeKey{routeB}); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(texts(routeA, routeC), read(t, NewConfigMapLedger(kube))); diff != "" {
		t.Errorf("after a restart (-want +got):\n%s", diff)
	}
	found := kubetest.Get(t, kube.CoreV1().ConfigMaps("kube-system"), "underlay-routes")
	if want := "10.244.1.0/24 10.0.0.1\nfd00:244::/64 fd00:10::3\n"; found.Data["routes"] != want {
		t.Errorf("got %q, want %q", found.Data["routes"], want)
	}
	if found.Labels["app.kubernetes.io/managed-by"] != "underlay" {
		t.Errorf("got labels %v, want an owner", found.Labels)
	}
}

func TestLedger_SavedOnChange(t *testing.T) {
	kube := kubetest.NewAPI()
	book := newLedgerCache(NewConfigMapLedger(kube))
	for range 5 {
		if err := book.update(t.Context(), []routeKey{routeA, routeB}, []routeKey{routeC}); err != nil {
			t.Fatal(err)
		}
	}
	writes := 0
	for _, action := range kube.Actions() {
		if action.GetVerb() != "get" {
			writes++
		}
	}
	if writes != 1 {
		t.Errorf("wrote %d times, want once", writes)
	}
}

func TestLedger_TwoLeaders(t *testing.T) {
	kube := kubetest.NewAPI()
	old, next := newLedgerCache(NewConfigMapLedger(kube)), newLedgerCache(NewConfigMapLedger(kube))
	for _, b := range []*ledgerCache{old, next} {
		if _, err := b.read(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := old.update(t.Context(), []routeKey{routeA}, nil); err != nil {
		t.Fatal(err)
	}
	if err := next.update(t.Context(), []routeKey{routeB}, nil); err != nil { // both would create it
		t.Fatal(err)
	}
	if err := old.update(t.Context(), []routeKey{routeC}, nil); err != nil { // an old resourceVersion
		t.Fatal(err)
	}
	if diff := cmp.Diff(texts(routeA, routeB, routeC), read(t, NewConfigMapLedger(kube))); diff != "" {
		t.Errorf("ledger (-want +got):\n%s", diff)
	}
}

func TestLedger_Recreated(t *testing.T) {
	kube := kubetest.NewAPI()
	book := newLedgerCache(NewConfigMapLedger(kube))
	if err := book.update(t.Context(), []routeKey{routeA}, nil); err != nil {
		t.Fatal(err)
	}
	if err := kube.CoreV1().ConfigMaps(LedgerNamespace).Delete(t.Context(), LedgerName, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := book.update(t.Context(), []routeKey{routeB}, nil); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(texts(routeA, routeB), read(t, NewConfigMapLedger(kube))); diff != "" {
		t.Errorf("ledger (-want +got):\n%s", diff)
	}
}

func TestLedger_Forbidden(t *testing.T) {
	for name, kube := range map[string]*fake.Clientset{"read": forbidding("get"), "write": forbidding("create", "update")} {
		t.Run(name, func(t *testing.T) {
			ledger := NewConfigMapLedger(kube)
			book := newLedgerCache(ledger)
			if err := book.update(t.Context(), []routeKey{routeA}, nil); err != nil {
				t.Fatal(err)
			}
			if err := book.update(t.Context(), []routeKey{routeB}, nil); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(texts(routeA, routeB), read(t, ledger)); diff != "" {
				t.Errorf("ledger (-want +got):\n%s", diff)
			}
			if got := len(kube.Actions()); got > 2 {
				t.Errorf("asked the API server %d times, want no more after it forbade", got)
			}
		})
	}
}

// TestLedger_AllowedLater: the rights came after the
// controller manager, and so did another's entry.
func TestLedger_AllowedLater(t *testing.T) {
	for name, theirs := range map[string][]routeKey{"a new one": nil, "one that is there": {routeC}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kube := kubetest.NewAPI()
				if err := newLedgerCache(NewConfigMapLedger(kube)).update(t.Context(), theirs, nil); err != nil {
					t.Fatal(err)
				}
				allowed := false
				kube.PrependReactor("*", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
					return !allowed, nil, apierrors.NewForbidden(configMaps, LedgerName, errors.New("RBAC"))
				})
				book := newLedgerCache(NewConfigMapLedger(kube))
				if err := book.update(t.Context(), []routeKey{routeA}, nil); err != nil {
					t.Fatal(err)
				}
				allowed = true
				time.Sleep(10 * time.Minute)
				if err := book.update(t.Context(), []routeKey{routeB}, nil); err != nil {
					t.Fatal(err)
				}
				want := texts(append([]routeKey{routeA, routeB}, theirs...)...)
				if diff := cmp.Diff(want, read(t, NewConfigMapLedger(kube))); diff != "" {
					t.Errorf("after a restart (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestLedger_Unreadable(t *testing.T) {
	kube := kubetest.NewAPI()
	kube.PrependReactor("get", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewInternalError(errors.New("etcd is down"))
	})
	err := newLedgerCache(NewConfigMapLedger(kube)).update(t.Context(), []routeKey{routeA}, nil)
	if err == nil || !strings.Contains(err.Error(), "etcd is down") {
		t.Errorf("got %v, want the API server's error", err)
	}
}

func TestLedger_InvalidLines(t *testing.T) {
	kube := kubetest.NewAPI(&v1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: LedgerNamespace, Name: LedgerName},
		Data:       map[string]string{"routes": "# a note\n\n10.244.1.0/24 10.0.0.1\nnonsense\nten.ten 1.2.3.4\n"},
	})
	pairs, err := newLedgerCache(NewConfigMapLedger(kube)).read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]bool{routeA.String(): true}, names(pairs.routes)); diff != "" {
		t.Errorf("entries (-want +got):\n%s", diff)
	}
}

func names(pairs map[routeKey]bool) map[string]bool {
	all := map[string]bool{}
	for key := range pairs {
		all[key.String()] = true
	}
	return all
}

// TestLedger_NamesRouter: what another process wrote meanwhile stays, and so does the name when routes change.
func TestLedger_NamesRouter(t *testing.T) {
	kube := kubetest.NewAPI()
	first := newLedgerCache(NewConfigMapLedger(kube))
	note := func(book *ledgerCache, id, want string) {
		t.Helper()
		if before, err := book.setRouter(t.Context(), id); err != nil || before != want {
			t.Errorf("%s: got %q, %v, want %q", id, before, err, want)
		}
	}
	note(first, "a", "") // with the first route
	if err := first.update(t.Context(), []routeKey{routeA}, nil); err != nil {
		t.Fatal(err)
	}
	second := newLedgerCache(NewConfigMapLedger(kube))
	note(second, "b", "a")
	if err := second.update(t.Context(), []routeKey{routeB}, nil); err != nil {
		t.Fatal(err)
	}
	note(first, "c", "b")
	note(newLedgerCache(NewConfigMapLedger(kube)), "c", "c")
	if diff := cmp.Diff(texts(routeA, routeB), read(t, NewConfigMapLedger(kube))); diff != "" {
		t.Errorf("routes (-want +got):\n%s", diff)
	}
}
