package secrets_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/secrets"
)

func secret(name, content string) *v1.Secret {
	return &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Annotations: map[string]string{"note": "long"}},
		Type:       v1.SecretTypeTLS, Data: map[string][]byte{v1.TLSCertKey: []byte(content), "ca.crt": []byte("not read")},
	}
}

// watching runs a Watch in a bubble. said returns the Secrets that it reported since the last call.
func watching(t *testing.T, client *fake.Clientset, then func(t *testing.T, w *secrets.Watch, changes func() []string)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var mu sync.Mutex
		var all []string
		w := secrets.New(client, func(namespace, name string) {
			mu.Lock()
			defer mu.Unlock()
			all = append(all, namespace+"/"+name)
		})
		var running sync.WaitGroup
		running.Go(func() { w.Run(ctx) })
		then(t, w, func() []string {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			changed := all
			all = nil
			return changed
		})
		cancel()
		running.Wait()
		if _, err := w.Of(t.Context(), "shop", "late"); err == nil {
			t.Error("a Secret is watched after the end")
		}
	})
}

func read(t *testing.T, w *secrets.Watch, name string) string {
	t.Helper()
	got, err := w.Of(t.Context(), "shop", name)
	if err != nil {
		return err.Error()
	}
	if got == nil {
		return "none"
	}
	if len(got.Data) != 1 || got.Annotations != nil {
		t.Errorf("got %v, want what a certificate needs and no more", got)
	}
	return string(got.Data[v1.TLSCertKey])
}

func TestWatch_ByName(t *testing.T) {
	client := kubetest.NewAPI(secret("web", "1"), secret("other", "x"))
	watching(t, client, func(t *testing.T, w *secrets.Watch, changes func() []string) {
		if got := read(t, w, "web"); got != "1" {
			t.Errorf("got %q, want 1", got)
		}
		for _, call := range client.Actions() {
			if list, ok := call.(k8stesting.ListAction); ok && list.GetListRestrictions().Fields.String() != "metadata.name=web" {
				t.Errorf("listed %s, want one Secret by its name", list.GetListRestrictions().Fields)
			}
		}
		if changed := changes(); changed != nil {
			t.Errorf("told of %v: who asks has it", changed)
		}
		all := client.CoreV1().Secrets("shop")
		for _, next := range []*v1.Secret{secret("web", "2"), secret("other", "y")} {
			if _, err := all.Update(t.Context(), next, metav1.UpdateOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if changed := changes(); !slices.Equal(changed, []string{"shop/web"}) || read(t, w, "web") != "2" {
			t.Errorf("after a change: told of %v, and it is %s", changed, read(t, w, "web"))
		}
		same := secret("web", "2")
		same.Labels = map[string]string{"new": "label"}
		if _, err := all.Update(t.Context(), same, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		if changed := changes(); changed != nil {
			t.Errorf("a label has changed: told of %v", changed)
		}
		if err := all.Delete(t.Context(), "web", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		if changed := changes(); !slices.Equal(changed, []string{"shop/web"}) || read(t, w, "web") != "none" {
			t.Errorf("after its end: told of %v, and it is %s", changed, read(t, w, "web"))
		}
		time.Sleep(2 * time.Hour) // nobody asks any more
		if _, err := all.Create(t.Context(), secret("web", "3"), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		if changed := changes(); changed != nil {
			t.Errorf("told of %v, which nobody has asked for in hours", changed)
		}
		if got := read(t, w, "web"); got != "3" {
			t.Errorf("asked again: got %q, want 3", got)
		}
	})
}

func TestWatch_Forbidden(t *testing.T) {
	client := kubetest.NewAPI(secret("web", "1"))
	var allowed atomic.Bool
	client.PrependReactor("list", "secrets", func(k8stesting.Action) (bool, runtime.Object, error) {
		return !allowed.Load(), nil, apierrors.NewForbidden(v1.Resource("secrets"), "web", errorText(`User "system:serviceaccount:cloud:ccm" cannot list resource "secrets"`))
	})
	watching(t, client, func(t *testing.T, w *secrets.Watch, changes func() []string) {
		const command = "kubectl create role underlay:tls:web -n shop --verb=list,watch --resource=secrets --resource-name=web; "
		if got := read(t, w, "web"); !strings.Contains(got, command) {
			t.Errorf("got %s, want %s", got, command)
		}
		allowed.Store(true)
		time.Sleep(time.Minute)
		if changed := changes(); !slices.Equal(changed, []string{"shop/web"}) || read(t, w, "web") != "1" {
			t.Errorf("with the right: told of %v", changed)
		}
	})
}

type errorText string

func (e errorText) Error() string { return string(e) }

func TestNobodyAnswers(t *testing.T) {
	client := kubetest.NewAPI()
	client.PrependReactor("list", "secrets", func(k8stesting.Action) (bool, runtime.Object, error) {
		time.Sleep(time.Minute)
		return true, &v1.SecretList{}, nil
	})
	watching(t, client, func(t *testing.T, w *secrets.Watch, _ func() []string) {
		if got := read(t, w, "web"); !strings.Contains(got, "does not answer") {
			t.Errorf("got %s", got)
		}
		time.Sleep(time.Minute) // the call ends
	})
}

func TestGet(t *testing.T) {
	client := kubetest.NewAPI(secret("web", "1"))
	if got, err := secrets.Get(t.Context(), client, "shop", "web"); err != nil || got == nil {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := secrets.Get(t.Context(), client, "shop", "none"); err != nil || got != nil {
		t.Errorf("of none: got %v, %v", got, err)
	}
}
