package cleanup

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestCleanup_Certificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		_, client := w.Client()
		for _, c := range []owner.Cluster{blue, green} {
			_, err := client.StoreCertificate(t.Context(), tree.Certificate{
				Name: owner.CertificateName(owner.Service{Namespace: "shop", Name: "web"}), Owner: c.Tag(), Secret: "web-tls", Digest: "1", Issued: time.Now(), Expires: time.Now(),
			}, []byte("file"))
			if err != nil {
				t.Fatal(err)
			}
		}
		w.Cloud.AddSecret("somebody's", []byte("key"))
		if code, out := w.cleanup(Options{ClusterID: blue.UID}); code != exitRemaining || !strings.Contains(out, "certificate of Service shop/web, from Secret web-tls") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		left, err := client.StoredCertificates(t.Context(), "")
		if err != nil || len(left) != 1 || left[0].Owner != green.Tag() {
			t.Errorf("left: %v (%v), want that of the other cluster", left, err)
		}
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 0 || !strings.Contains(out, "Nothing is left.") {
			t.Errorf("again: got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_UnreachableBarbican(t *testing.T) {
	for store, want := range map[string]struct{ code, balancers int }{"barbican": {exitFailed, 3}, "external": {0, 1}} {
		t.Run(store, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _ := withOrphans(t)
				w.Conf = w.WriteFile("cloud.conf", w.ReadFile(w.Conf)+"\n[LoadBalancer]\ncontainer-store="+store+"\n")
				w.Cloud.AddFault(simulator.Fault{Match: "* /v1/secrets*", Kind: simulator.DropBefore})
				if code, out := w.removeOrphans(); code != want.code {
					t.Errorf("orphans: got exit code %d and\n%s", code, out)
				}
				w.Die(w.Stack)
				w.project().expect(Options{ClusterID: blue.UID}, want.code, "GET /v1/secrets")
				if got := w.BalancerNames(); len(got) != want.balancers {
					t.Errorf("got load balancers %v, want %d", got, want.balancers)
				}
			})
		})
	}
}

func TestCleanup_CertificatesFromBeforeExternalStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := withOrphans(t)
		w.Conf = w.WriteFile("cloud.conf", w.ReadFile(w.Conf)+"\n[LoadBalancer]\ncontainer-store=external\n")
		w.Die(w.Stack)
		w.project().expect(Options{ClusterID: blue.UID}, 0, "delete the Barbican certificate of Service shop/web")
	})
}
