package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
)

// setAnswers decides whether the nodes pass the health checks of a NodePort, or with 0 of all.
func (f *fixture) setAnswers(answers bool, port int, nodes ...int) {
	for _, i := range nodes {
		f.cloud.SetBackendAnswers(f.servers[nodeName(i)].Addresses[0], port, answers)
	}
}

// withUnreachableMembers runs a test on a Service with two ports and 3 members among 30 nodes. No node passes its health
// checks. others are the nodes that are not members.
func withUnreachableMembers(t *testing.T, provider string, test func(t *testing.T, w *fixture, p *process, others []int)) {
	t.Helper()
	life(t, 30, []string{provider, limitOfThree, "create-monitor=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		w.setAnswers(false, 0, w.otherNodes(nil)...)
		test(t, w, p, w.otherNodes(w.wantMemberCount("a new Service", 3)))
	}, tcp(80), tcp(443))
}

func TestNodeSearch_FindsReachableNode(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		withUnreachableMembers(t, provider, func(t *testing.T, w *fixture, p *process, others []int) {
			w.placePods("web", readyOn(others[0]))
			w.setAnswers(true, 0, others[5])
			pass(8 * time.Minute)
			if members := w.wantMemberCount("after the search", 3); !slices.Contains(members, others[5]) {
				t.Fatalf("got the members %v, want %d among them", members, others[5])
			}
			said := strings.Join(p.said(), "\n")
			if !strings.Contains(said, spec.TryingOtherNodes) || strings.Contains(said, "Repaired") {
				t.Errorf("got the events:\n%s\nwant %s, and no repair", said, spec.TryingOtherNodes)
			}
			w.cloud.ResetCalls()
			pass(30 * time.Minute)
			w.wantWrites("at rest", 0)

			w.setAnswers(true, 0, others[9])
			w.setTaints(others[5], "ToBeDeletedByClusterAutoscaler")
			pass(8 * time.Minute)
			if members := w.wantMemberCount("the reachable node is being removed", 3); !slices.Contains(members, others[9]) {
				t.Errorf("got the members %v, want %d among them", members, others[9])
			}
		})
	})
}

// An ingress gateway often has ports on which its pods do not listen yet.
func TestNodeSearch_NotForOneFailingPort(t *testing.T) {
	withUnreachableMembers(t, "", func(_ *testing.T, w *fixture, _ *process, _ []int) {
		w.setAnswers(true, 0, w.otherNodes(nil)...)
		w.setAnswers(false, 30443, w.otherNodes(nil)...)
		w.placePods("web", readyOn(0))
		pass(20 * time.Minute)
		w.wantWrites("one port fails on all nodes", 0)
	})
}

func TestNodeSearch_LeavingMemberDoesNotCount(t *testing.T) {
	withUnreachableMembers(t, "", func(t *testing.T, w *fixture, p *process, others []int) {
		only := w.otherNodes(others)[0]
		w.setAnswers(true, 0, only, others[0])
		w.placePods("web", readyOn(others[0]))
		pass(5 * time.Minute)
		w.setTaints(only, "ToBeDeletedByClusterAutoscaler")
		if pass(5 * time.Second); !slices.Contains(w.wantMemberCount("the only healthy member is drained", 12), others[0]) {
			t.Error("the node with the pod is not a member")
		}

		pass(10 * time.Minute)
		w.setAnswers(false, 0, only, others[0])
		pass(10 * time.Minute)
		if w.wantMemberCount("the next one fails", 29); p.heard("LoadBalancerRepaired") {
			t.Error("the search was reported as a repair")
		}
	})
}

func TestNodeSearch_NeedsReadyEndpoints(t *testing.T) {
	withUnreachableMembers(t, "", func(_ *testing.T, w *fixture, _ *process, _ []int) {
		w.placePods("web", startingOn(0))
		pass(10 * time.Minute)
		// The members pass again only some time after the pod has become ready.
		w.placePods("web", readyOn(0))
		w.change("web", annotate("hostname", "web.example.com"))
		pass(5 * time.Second)
		w.setAnswers(true, 0, w.otherNodes(nil)...)
		pass(10 * time.Minute)
		w.wantWrites("the only pod started slowly", 0)
	})
}

func TestNodeSearch_Ends(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"all nodes pass":         func(w *fixture) { w.setAnswers(true, 0, w.otherNodes(nil)...) },
		"the pods are gone":      func(w *fixture) { w.placePods("web") },
		"the monitor is removed": func(w *fixture) { w.change("web", annotate("enable-health-monitor", "false")) },
	} {
		t.Run(name, func(t *testing.T) {
			withUnreachableMembers(t, "", func(t *testing.T, w *fixture, p *process, others []int) {
				w.placePods("web", readyOn(0))
				pass(8 * time.Minute)
				w.wantMemberCount("no node passes", 30)
				p.end()
				defer w.start().end()
				end(w)
				pass(4 * time.Minute)
				if got, want := w.wantMemberCount("afterwards", 3), w.otherNodes(others); !slices.Equal(got, want) {
					t.Errorf("got the members %v, want the original %v", got, want)
				}
				if m := w.balancer("web").Pools[0].Members[0]; owner.IsTrialMemberName(m.Name) {
					t.Errorf("got a member named %s", m.Name)
				}
			})
		})
	}
}

func TestNodeSearch_UnreadableEndpointSlices(t *testing.T) {
	forbidden := apierrors.NewForbidden(discovery.Resource("endpointslices"), "", nil)
	for name, tt := range map[string]struct {
		err error
		// addresses are the ready ones of the Endpoints object, which is missing if they are nil.
		addresses []v1.EndpointAddress
		want      int
	}{
		"unavailable":             {apierrors.NewServiceUnavailable("down"), nil, 3},
		"forbidden":               {forbidden, nil, 30},
		"forbidden, with a pod":   {forbidden, []v1.EndpointAddress{{IP: "10.244.0.2"}}, 30},
		"forbidden, without pods": {forbidden, []v1.EndpointAddress{}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withUnreachableMembers(t, "", func(t *testing.T, w *fixture, p *process, _ []int) {
				p.end() // the fake API server takes a reactor only while it has no clients
				w.failEndpointLists(tt.err)
				defer w.start().end()
				if tt.addresses != nil {
					//nolint:staticcheck // the deprecated kind is all that some ClusterRoles allow
					w.noError(w.kube.Tracker().Add(&v1.Endpoints{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Subsets: []v1.EndpointSubset{{Addresses: tt.addresses}}}))
				}
				pass(8 * time.Minute)
				w.wantMemberCount(name, tt.want)
			})
		})
	}
}

// A member that kept its name from the trial would make the pool shrink to its limit whenever a node joins it.
func TestNodeSearch_RenamesMembersThatStay(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 3, configured(provider, limitOfThree, "create-monitor=true"))
			if provider == "lb-provider=ovn" {
				w.service("web", nil)
			} else {
				w.upstreamService("web", true)
			}
			defer w.start().end()
			pass(2 * time.Minute)
			for i := 3; i < 12; i++ {
				w.join(i)
			}
			pass(2 * time.Minute)
			first := w.nodesInPool(w.inUse("web").Pools[0])
			w.placePods("web", readyOn(0))
			w.setAnswers(false, 0, first...)
			pass(10 * time.Minute)
			for _, m := range w.inUse("web").Pools[0].Members {
				if owner.IsTrialMemberName(m.Name) {
					t.Errorf("got a member named %s", m.Name)
				}
			}
		})
	})
}
