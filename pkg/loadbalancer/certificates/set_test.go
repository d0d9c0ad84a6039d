package certificates_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

var blue = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}

// shop is the Set of a Service with the Secret tls, whose certificate is stored at first.
type shop struct {
	certificates.Set

	t      *testing.T
	client *openstack.Client
	cloud  *cloudtest.Cloud
	secret *v1.Secret
	first  string
}

func withShop(t *testing.T, test func(*testing.T, *shop)) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{t: t, cloud: cloudtest.New(simulator.Options{})}
		s.client = cloudtest.Client(t, s.cloud, openstack.New, openstack.Options{})
		s.Set = certificates.Set{
			Barbican: s.client, Service: owner.Service{Namespace: "shop", Name: "web"}, Memory: &retry.Memory{}, Census: &certificates.Census{},
			Secrets: func(context.Context, string, string) (*v1.Secret, error) { return s.secret, nil },
		}
		if err := s.renew(); err != nil {
			t.Fatal(err)
		}
		s.first = s.choose().Ref
		test(t, s)
	})
}

func (s *shop) choose() spec.Certificate {
	_, err := s.Stored(s.t.Context(), blue, true)
	return s.Choose(s.t.Context(), blue, []string{"tls"}, nil, err)["tls"]
}

// renew gives the Secret a new certificate, and stores it.
func (s *shop) renew() error {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.secret = issue(s.t, key)
	return s.Store(s.t.Context(), s.client, s.choose().Ref)
}

func (s *shop) stored(cluster owner.Cluster) int {
	all, err := s.Stored(s.t.Context(), cluster, true)
	if err != nil {
		s.t.Fatal(err)
	}
	return len(all)
}

func TestSet_StoresOnce(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.cloud.ResetCalls()
		if got := s.choose(); got.Problem != "" || tree.IsPendingRef(got.Ref) || s.cloud.Count("*") > 0 {
			t.Errorf("at rest: got %+v with %d calls", got, s.cloud.Count("*"))
		}
		if s.Forget(); s.choose().Ref != s.first {
			t.Error("a new list does not find the certificate")
		}
		if s.Forget(); s.stored(owner.Cluster{Name: "blue", UID: "another"}) > 0 {
			t.Error("another cluster takes it for its own")
		}
	})
}

func TestSet_KeepsLastGood(t *testing.T) {
	for problem, spoil := range map[string]func(*shop){
		"there is no Secret": func(s *shop) { s.secret = nil },
		"is empty":           func(s *shop) { s.secret.Data = nil },
		"expired":            func(*shop) { time.Sleep(2 * time.Hour) },
		"list certificates": func(s *shop) {
			s.Forget()
			s.cloud.AddFault(simulator.Fault{Match: "GET *secrets", Status: 403})
		},
		"store it in Barbican": func(s *shop) {
			s.cloud.AddFault(simulator.Fault{Match: "POST *secrets", Status: 403})
			s.renew()
		},
		"HAProxy refuses": func(s *shop) {
			s.renew()
			s.Blame([]string{s.choose().Ref}, errors.New("HAProxy refuses"), retry.Harmful)
		},
	} {
		withShop(t, func(t *testing.T, s *shop) {
			spoil(s)
			if got := s.choose(); got.Ref != s.first || !strings.Contains(got.Problem, problem) {
				t.Errorf("got %+v, want the first certificate and %q", got, problem)
			}
		})
	}
}

func TestSet_BlamesTheOnlyOneByName(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		refs := []string{s.first}
		if s.Blame(refs, errors.New("bad cipher"), retry.Invalid) || !s.Blame(refs, errors.New("cannot read "+s.first), retry.Invalid) {
			t.Error("want it blamed only for the error that names it")
		}
	})
}

func TestSet_LostAnswer(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.cloud.AddFault(simulator.Fault{Match: "POST *secrets", Kind: simulator.DropAfter, Times: 1})
		err := s.renew()
		if got := s.choose(); err == nil || got.Ref == s.first || tree.IsPendingRef(got.Ref) || s.stored(blue) != 2 {
			t.Errorf("got %+v after %v, want the new certificate found", got, err)
		}
	})
}

func TestSet_Delete(t *testing.T) {
	for status, want := range map[int]struct {
		fails, forGood bool
		left           int
	}{404: {}, 403: {true, true, 0}, 503: {true, false, 1}} {
		withShop(t, func(t *testing.T, s *shop) {
			s.cloud.AddFault(simulator.Fault{Match: "DELETE *", Status: status})
			err := s.Delete(t.Context(), s.client, s.first)
			if (err != nil) != want.fails || errors.Is(err, certificates.ErrNotDeletable) != want.forGood || s.stored(blue) != want.left {
				t.Errorf("%d: got %v and %d left, want %+v", status, err, s.stored(blue), want)
			}
		})
	}
}

// The Secret gets its previous certificate back while Barbican is still deleting that.
func TestSet_DoesNotChooseCertificateThatIsBeingDeleted(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.cloud.SetLatency(simulator.LatencyProfile{Calls: map[string]time.Duration{"DELETE /v1/secrets/*": 20 * time.Second}})
		if err := s.Delete(t.Context(), s.client, s.first); err == nil {
			t.Fatal("the deletion has ended before Barbican answered")
		}
		if got := s.choose().Ref; got == s.first {
			t.Error("chose the certificate that is being deleted")
		}
		s.secret = nil
		if got := s.choose().Ref; got != "" {
			t.Errorf("fell back to %s, which is being deleted", got)
		}
		if err := s.Delete(t.Context(), s.client, s.first); err != nil || s.stored(blue) != 0 || s.cloud.Count("DELETE /v1/secrets/*") != 1 {
			t.Errorf("got %v, %d certificates and %d requests, want one request that succeeds", err, s.stored(blue), s.cloud.Count("DELETE /v1/secrets/*"))
		}
	})
}

func TestSet_CheckForeign(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		listeners := []tree.Listener{{Settings: tree.ListenerSettings{SNIContainerRefs: []string{s.first}}}}
		check := func(namespace string, b *tree.Balancer) error {
			other := certificates.Set{Barbican: s.Barbican, Service: owner.Service{Namespace: namespace, Name: "api"}}
			return other.CheckForeign(t.Context(), listeners, b)
		}
		if check("other", nil) == nil {
			t.Error("another namespace may use the certificate")
		}
		if err := errors.Join(check("shop", nil), check("other", &tree.Balancer{Listeners: listeners})); err != nil {
			t.Errorf("in the same namespace, or served already: %v", err)
		}
		listeners = []tree.Listener{{Pool: &tree.Pool{Settings: tree.PoolSettings{TLSContainerRef: &s.first}}}}
		if check("other", nil) == nil {
			t.Error("a pool of another namespace may present the certificate")
		}
	})
}

func TestSet_CheckForeignWithUnreachableBarbican(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.cloud.AddFault(simulator.Fault{Match: "GET /v1/secrets", Kind: simulator.DropBefore})
		listeners := []tree.Listener{{Settings: tree.ListenerSettings{DefaultTLSContainerRef: &s.first}}}
		for name, c := range map[string]struct {
			set   certificates.Set
			waits bool
		}{
			"the default":       {certificates.Set{DefaultRef: s.first}, false},
			"an external store": {certificates.Set{ExternalStore: true}, false},
			"another reference": {certificates.Set{DefaultRef: "wildcard"}, true},
		} {
			c.set.Barbican = s.Barbican
			if err := c.set.CheckForeign(t.Context(), listeners, nil); (err != nil) != c.waits {
				t.Errorf("%s: got %v", name, err)
			}
		}
	})
}

func TestSet_FallsBackToServedCertificateOfSameSecret(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		time.Sleep(time.Minute)
		if err := s.renew(); err != nil {
			t.Fatal(err)
		}
		s.secret = nil
		b := &tree.Balancer{Listeners: []tree.Listener{{Settings: tree.ListenerSettings{DefaultTLSContainerRef: &s.first}}}}
		if got := s.Choose(t.Context(), blue, []string{"tls", "other"}, b, nil); got["tls"].Ref != s.first || got["other"].Ref != "" {
			t.Errorf("got %+v, want the first certificate for tls and none for other", got)
		}
	})
}

func TestSet_CheckForeignWithOwnCertificate(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.Service.Namespace = "other"
		s.Forget()
		if err := s.renew(); err != nil {
			t.Fatal(err)
		}
		listeners := []tree.Listener{{Settings: tree.ListenerSettings{SNIContainerRefs: []string{s.first}}}}
		if s.CheckForeign(t.Context(), listeners, nil) == nil {
			t.Error("another namespace may use the certificate")
		}
	})
}
