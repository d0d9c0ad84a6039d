package readiness

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"

	"underlay/internal/telemetry"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// cluster has Services in front of the pod "web-a", and what their load balancers have.
type cluster struct {
	t      *testing.T
	client *fake.Clientset
	events *record.FakeRecorder
	gates  *Gates

	mu       sync.Mutex
	services []*v1.Service
	members  map[string][]tree.Member // by Service
	failure  error
	changed  []string
}

func web(name string) *v1.Service {
	return &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID("uid-of-" + name)},
		Spec:       v1.ServiceSpec{Selector: map[string]string{"app": "web"}, Ports: []v1.ServicePort{{Port: 80}}},
	}
}

// inCluster runs a test in fake time.
func inCluster(t *testing.T, test func(c *cluster), services ...*v1.Service) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, client: kubetest.NewAPI(), events: record.NewFakeRecorder(100), services: services, members: map[string][]tree.Member{}}
		began := time.Now()
		c.gates = New(Options{
			Omitted:    func(*v1.Service, string) bool { return false },
			Config:     config.LoadBalancer{MonitorDelay: 5 * time.Second, MonitorTimeout: 3 * time.Second, MonitorMaxRetriesDown: 3},
			Kubernetes: c.client, Events: telemetry.NewDedupRecorder(c.events, time.Hour),
			Endpoints: func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error) {
				return []*discovery.EndpointSlice{{
					AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Port: new(int32(8080))}},
					Endpoints: []discovery.Endpoint{{
						Addresses: []string{"10.244.0.2"}, TargetRef: &v1.ObjectReference{Name: "web-a"},
						Conditions: discovery.EndpointConditions{Ready: new(false), Serving: new(false)},
					}},
				}}, nil
			},
			ServicesSynced: func() bool { return time.Since(began) > 0 }, // lets a test add reactors first
			Services: func() []*v1.Service {
				c.mu.Lock()
				defer c.mu.Unlock()
				return slices.Clone(c.services)
			},
			Members: func(_ context.Context, service *v1.Service) (map[string][]tree.Member, error) {
				c.mu.Lock()
				defer c.mu.Unlock()
				return map[string][]tree.Member{"pool": c.members[service.Name]}, c.failure
			},
			Changed: func(namespace, service string) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.changed = append(c.changed, namespace+"/"+service)
			},
		})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.gates.Run(ctx) })
		test(c)
		stop()
		running.Wait()
	})
}

func (c *cluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// addPod adds the pod, which waits.
func (c *cluster) addPod() {
	c.t.Helper()
	p := gatedPod("web-a", v1.PodCondition{Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"}, func(p *v1.Pod) {
		p.Status.Conditions[0].LastTransitionTime = metav1.Now()
	})
	kubetest.Create(c.t, c.client.CoreV1().Pods("shop"), p)
}

// watch has somebody ask for the pods of a Service, and returns whether they are ready.
func (c *cluster) watch() bool {
	c.t.Helper()
	all, err := c.gates.Endpoints(c.t.Context(), web("web"))
	if err != nil {
		c.t.Fatal(err)
	}
	return *all[0].Endpoints[0].Conditions.Ready
}

// want checks why the gate is open, "" for closed, after some time.
func (c *cluster) want(when string, after time.Duration, reason string) {
	c.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	p, err := c.client.CoreV1().Pods("shop").Get(c.t.Context(), "web-a", metav1.GetOptions{})
	if err != nil {
		c.t.Fatal(err)
	}
	if got := conditionOf(p, Gate).Reason; got != reason {
		c.t.Errorf("%s: the gate is open because of %q, want %q", when, got, reason)
	}
}

func (c *cluster) wantEvent(parts ...string) {
	c.t.Helper()
	select {
	case got := <-c.events.Events:
		for _, part := range parts {
			if !strings.Contains(got, part) {
				c.t.Errorf("got event %q, want %q in it", got, part)
			}
		}
	default:
		c.t.Errorf("got no event, want one with %q", parts)
	}
}

func TestGateOfTwoServices(t *testing.T) {
	member := []tree.Member{{Target: tree.Target{Address: "10.244.0.2", Port: 8080}, Provisioning: tree.Active}}
	inCluster(t, func(c *cluster) {
		c.addPod()
		time.Sleep(time.Second)
		if !c.watch() {
			t.Error("a pod that waits is to be a member")
		}
		c.set(func() {
			if !slices.Equal(c.changed, []string{"shop/web", "shop/api"}) {
				t.Errorf("other members are for %v, want both Services", c.changed)
			}
			c.members["web"] = member
		})
		c.gates.Synced("shop", "web", nil)
		c.want("one of two load balancers has it", time.Second, "")
		c.gates.Synced("shop", "api", errors.New("quota of members"))
		c.want("the other one fails", 2*time.Minute, "")
		c.wantEvent("PodsWaitForLoadBalancer", "web-a", "quota of members")
		c.set(func() { c.members["api"] = member })
		c.gates.Synced("shop", "api", nil)
		c.want("both have it", time.Second, "Member")
	}, web("web"), web("api"))
}

// TestGate_ServiceDeleted: the pod does not wait for one that is gone.
func TestGate_ServiceDeleted(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.set(func() { c.failure = errors.New("503") })
		c.addPod()
		c.want("the cloud does not answer", 2*time.Minute, "")
		c.wantEvent("503")
		c.set(func() { c.services = nil })
		c.want("the Service is deleted", time.Minute, "NoLoadBalancer")
	}, web("web"))
}

func TestGate_OpensWithoutServices(t *testing.T) {
	inCluster(t, func(c *cluster) {
		time.Sleep(time.Hour)
		c.addPod()
		c.want("its Service might still be created", serviceGracePeriod-time.Second, "")
		c.want("no Service selects it", 2*time.Second, "NoLoadBalancer")
	})
}

func TestGate_RetriesSoonerForService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.forbid("list")
		time.Sleep(time.Minute)
		if got := len(c.client.Actions()); got != 1 {
			c.t.Errorf("without a Service: got %d requests in a minute, want 1", got)
		}
		c.set(func() { c.services = []*v1.Service{web("web")} })
		time.Sleep(15 * time.Second)
		if got := len(c.client.Actions()); got < 2 {
			c.t.Error("with a Service: got no further request")
		}
	})
}

func forbid(verb string) (string, string, kubetesting.ReactionFunc) {
	return verb, "pods", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "web-a",
			errors.New(`User "ccm" cannot `+verb+` resource "pods" in API group ""`))
	}
}

func TestGateWithoutRights(t *testing.T) {
	t.Run("to read", func(t *testing.T) {
		inCluster(t, func(c *cluster) {
			c.forbid("list")
			c.addPod()
			if c.watch() {
				t.Error("the pod is ready, and nobody can know")
			}
			c.want("nobody sees it", time.Minute, "")
		}, web("web"))
	})
	t.Run("to write", func(t *testing.T) {
		inCluster(t, func(c *cluster) {
			c.forbid("patch")
			c.members["web"] = []tree.Member{{Target: tree.Target{Address: "10.244.0.2", Port: 8080}}}
			c.addPod()
			c.want("it is a member", time.Minute, "")
			c.wantEvent("web-a", "Allow it with: kubectl create clusterrole underlay:gated-pods", "underlay:pod-status")
		}, web("web"))
	})
}

// A pod is replaced under its name while its gate is opened. That is no error, and the new pod stays closed.
func TestGate_ReplacedPod(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.addPod()
		old := &pod{}
		old.Namespace, old.Name, old.UID = "shop", "web-a", "uid-of-the-old-pod"
		c.gates.openGate(t.Context(), old, web("web"), "Member", "it is a member")
		c.want("the old pod was a member", 0, "")
		if len(c.events.Events) > 0 {
			c.t.Errorf("got the event %q", <-c.events.Events)
		}
	}, web("web"))
}

func TestNoGates(t *testing.T) {
	var none *Gates
	none.Synced("shop", "web", nil)
	none.Run(t.Context())
}

// forbid refuses the verb on pods. The fake client does not lock its reactors, and the controller is already running.
func (c *cluster) forbid(verb string) {
	c.client.Lock()
	defer c.client.Unlock()
	c.client.PrependReactor(forbid(verb))
}
