package loadbalancer_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// forbidden is the fixture uid of a cluster whose UID nobody may read.
const forbidden = ""

func (f *fixture) identity(context.Context) (string, error) {
	uid, _ := f.uid.Load().(string)
	if uid == forbidden {
		return "", apierrors.NewForbidden(schema.GroupResource{Resource: "namespaces"}, "kube-system", errors.New("RBAC"))
	}
	return uid, nil
}

// kubernetes makes the Service that every cluster has; one that was there is deleted before.
func (f *fixture) kubernetes(uid types.UID) {
	f.t.Helper()
	services := f.kube.CoreV1().Services("default")
	_ = services.Delete(f.t.Context(), "kubernetes", metav1.DeleteOptions{})
	_, err := services.Create(f.t.Context(), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "kubernetes", Namespace: "default", UID: uid},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeClusterIP},
	}, metav1.CreateOptions{})
	if err != nil {
		f.t.Fatal(err)
	}
}

const (
	aliasUID  = types.UID("aaaaaaaa-0000-4000-8000-000000000001")
	otherUID  = types.UID("aaaaaaaa-0000-4000-8000-000000000002")
	ownTag    = "underlay_cluster_" + clusterUID
	anonymous = "underlay_kubernetes_" + string(aliasUID)
)

// nothingLeft deletes web, and fails where anything of it stays in the cloud.
func (f *fixture) nothingLeft() {
	f.t.Helper()
	f.delete("web")
	f.settle(2 * time.Minute)
	if balancers, addresses, groups := f.cloud.LoadBalancers(), f.cloud.FloatingIPs(), f.managedGroups(); len(balancers)+len(addresses)+groups > 0 {
		f.t.Errorf("left: load balancers %+v, floating IPs %+v, %d security groups", balancers, addresses, groups)
	}
}

func (f *fixture) managedGroups() int {
	count := 0
	for _, group := range f.cloud.SecurityGroups() {
		if strings.HasPrefix(group.Name, "lb-sg-") {
			count++
		}
	}
	return count
}

// wantTag checks that web has the load balancer that it had, with the tag.
func (f *fixture) wantTag(when, id, tag string) {
	f.t.Helper()
	b := f.balancer("web")
	if b.ID != id || !slices.Contains(b.Tags, tag) || f.get("web").Annotations[idKey] != id {
		f.t.Errorf("%s: got load balancer %s with tags %v and annotations %v, want %s with %s", when, b.ID, b.Tags, f.get("web").Annotations, id, tag)
	}
}

// The right to read kube-system is missing from the start, comes while the process runs, and goes again: the Service
// keeps its load balancer, and all its objects are deleted with it.
func TestIdentity_Intermittent(t *testing.T) {
	for name, until := range map[string]func(w *fixture, p *process) *process{
		"missing": func(w *fixture, p *process) *process { return p },
		"missing, after a restart": func(w *fixture, p *process) *process {
			p.end()
			return w.start()
		},
		"granted": func(w *fixture, p *process) *process {
			w.uid.Store(clusterUID)
			pass(30 * time.Minute)
			w.wantTag("the right is there", w.balancer("web").ID, ownTag)
			return p
		},
		"granted while nobody leads": func(w *fixture, p *process) *process {
			p.end()
			w.uid.Store(clusterUID)
			p = w.start()
			pass(30 * time.Minute)
			w.wantTag("the right is there", w.balancer("web").ID, ownTag)
			return p
		},
		"granted and taken away": func(w *fixture, p *process) *process {
			w.uid.Store(clusterUID)
			pass(30 * time.Minute)
			p.end()
			w.uid.Store(forbidden)
			return w.start()
		},
		// People delete all Services of the namespace "default".
		"another Service default/kubernetes": func(w *fixture, p *process) *process {
			p.end()
			w.kubernetes(otherUID)
			return w.start()
		},
		"another one, and granted": func(w *fixture, p *process) *process {
			p.end()
			w.kubernetes(otherUID)
			w.uid.Store(clusterUID)
			return w.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("manage-security-groups=true"))
				w.uid.Store(forbidden)
				w.kubernetes(aliasUID)
				p := w.start()
				w.service("web", nil)
				w.settle(2 * time.Minute)
				id := w.balancer("web").ID
				w.wantTag("at first", id, anonymous)
				p = until(w, p)
				w.change("web", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(8443)} })
				pass(10 * time.Minute)
				if b := w.balancer("web"); b.ID != id || len(b.Listeners) != 1 || b.Listeners[0].Port != 8443 {
					t.Errorf("got %+v, want load balancer %s with port 8443", b, id)
				}
				w.nothingLeft()
				p.end()
			})
		})
	}
}

// Load balancers carry the UID of kube-system, and a distribution takes the right to read it away:
// they are known by the Services that have them, and so is what has no annotation.
func TestIdentity_FromLoadBalancers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.kubernetes(aliasUID)
		p := w.start()
		w.service("web", nil)
		w.service("api", nil)
		w.settle(2 * time.Minute)
		p.end()
		id, api := w.balancer("web").ID, w.balancer("api").ID
		// As after a crash between the create and the annotation.
		w.change("api", func(s *v1.Service) { s.Annotations, s.Status = nil, v1.ServiceStatus{} })
		w.uid.Store(forbidden)
		p = w.start()
		w.service("new", nil)
		w.settle(2 * time.Minute)
		pass(10 * time.Minute)
		w.wantTag("the right is gone", id, ownTag)
		if got := w.get("api").Annotations[idKey]; got != api || !slices.Contains(w.balancer("new").Tags, ownTag) {
			t.Errorf("got load balancer %s for api and tags %v of a new one, want %s and %s", got, w.balancer("new").Tags, api, ownTag)
		}
		w.delete("api")
		w.delete("new")
		w.settle(2 * time.Minute)
		w.nothingLeft()
		p.end()
	})
}

// Two clusters of one project have the same --cluster-name and a Service of the same name, which
// may even be a copy: neither touches what the other has, whoever of them knows its identity.
func TestIdentity_MissingInTwoClusters(t *testing.T) {
	for name, uids := range map[string][2]string{
		"neither":   {forbidden, forbidden},
		"the first": {clusterUID, forbidden}, "the second": {forbidden, "99999999-5f0a-4f0b-9f52-3f4a6f6f2f11"},
	} {
		for _, copied := range []bool{false, true} {
			t.Run(name+map[bool]string{true: ", copied"}[copied], func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 2)
					w.uid.Store(uids[0])
					w.kubernetes(aliasUID)
					p := w.start()
					w.service("web", nil)
					w.settle(2 * time.Minute)
					first := w.balancer("web")
					w2 := w.second(uids[1])
					w2.join(5)
					w2.kubernetes(otherUID)
					p2 := w2.start()
					w2.service("web", func(s *v1.Service) {
						if s.UID = "77777777-8f1e-4a39-9a56-000000000001"; copied {
							s.Annotations = maps.Clone(w.get("web").Annotations)
						}
					})
					w2.settle(2 * time.Minute)
					pass(10 * time.Minute)
					if got := w2.get("web").Annotations[idKey]; got == first.ID || got == "" {
						t.Errorf("the second cluster has load balancer %q", got)
					}
					p2.end()
					p2 = w2.start()
					pass(time.Minute)
					w2.delete("web")
					w2.settle(2 * time.Minute)
					if diff := cmp.Diff(first, w.cloud.LoadBalancer(first.ID)); diff != "" {
						t.Errorf("the load balancer of the first cluster (-before +after):\n%s", diff)
					}
					p2.end()
					w.nothingLeft()
					p.end()
				})
			})
		}
	}
}

// A crash between the create and the annotation causes no second load balancer, even if its members no longer identify
// its owner.
func TestIdentity_CrashWithout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.uid.Store(forbidden)
		w.kubernetes(aliasUID)
		p := w.start()
		w.service("web", nil)
		for range 100 {
			if len(w.cloud.LoadBalancers()) == 0 {
				pass(100 * time.Millisecond)
			}
		}
		p.end()
		w.leave(0)
		w.join(1)
		w.change("web", func(s *v1.Service) { s.Annotations, s.Status = nil, v1.ServiceStatus{} })
		id := w.balancer("web").ID
		p = w.start()
		w.settle(2 * time.Minute)
		w.wantTag("after the crash", id, anonymous)
		w.nothingLeft()
		p.end()
	})
}
