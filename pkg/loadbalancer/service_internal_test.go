package loadbalancer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/testing/balancertest"
	"underlay/pkg/loadbalancer/spec"
)

func TestGetLoadBalancer_Exists(t *testing.T) {
	finalizer := metav1.ObjectMeta{Finalizers: []string{helpers.LoadBalancerCleanupFinalizer}}
	settings := metav1.ObjectMeta{Annotations: map[string]string{spec.LoadBalancerSettings: "{}"}}
	address := metav1.ObjectMeta{Annotations: map[string]string{spec.LoadBalancerAddress: balancertest.FloatingIP}}
	otherClass := v1.ServiceSpec{LoadBalancerClass: new("other")}
	for name, tt := range map[string]struct {
		service v1.Service
		want    bool
	}{
		"never served":                    {v1.Service{}, false},
		"finalizer":                       {v1.Service{ObjectMeta: finalizer}, true},
		"finalizer removed":               {v1.Service{ObjectMeta: address}, true},
		"finalizer of another controller": {v1.Service{ObjectMeta: finalizer, Spec: otherClass}, false},
		"moved to another controller":     {v1.Service{ObjectMeta: settings, Spec: otherClass}, true},
	} {
		if _, got, err := (&serviceControllerAdapter{states: &stateStore{}}).GetLoadBalancer(t.Context(), "", &tt.service); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v, want %t", name, got, err, tt.want)
		}
	}
}

// finishReconcileWith makes the queue appear busy with shop/web, and sends result to the next call that waits for it.
func finishReconcileWith(t *testing.T, c *Controller, result taskResult) {
	e := &queueEntry{busy: true}
	c.queue.workqueues, c.queue.entries["shop/web"] = []workqueue.TypedDelayingInterface[string]{}, e
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	time.AfterFunc(time.Minute, func() {
		defer close(done)
		c.queue.mu.Lock()
		defer c.queue.mu.Unlock()
		if e.next != nil {
			for _, waiter := range e.next.waiters {
				waiter <- result
			}
		}
	})
}

func setOtherClass(f *sharedFixture) { f.owner.Kube.Service.Spec.LoadBalancerClass = new("other") }

func TestEnsureLoadBalancer_ReturnsOnlyOwnStatus(t *testing.T) {
	web, status := newSharedFixture().owner.Kube.Service, &v1.LoadBalancerStatus{}
	recreated, otherClass := web.DeepCopy(), web.DeepCopy()
	recreated.UID, otherClass.Spec.LoadBalancerClass = "recreated", new("other")
	for name, tt := range map[string]struct {
		service *v1.Service
		result  taskResult
		want    error
	}{
		"reconciled":    {web, taskResult{service: web, status: status}, nil},
		"another class": {otherClass, taskResult{service: web, status: status}, cloudprovider.ImplementedElsewhere},
		"recreated":     {web, taskResult{service: recreated, status: status}, cloudprovider.ImplementedElsewhere},
		"no status yet": {web, taskResult{service: web}, cloudprovider.ImplementedElsewhere},
		"in progress":   {web, taskResult{err: errStillInProgress}, cloudprovider.ImplementedElsewhere},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newSharedFixture().newController(t)
			finishReconcileWith(t, c, tt.result)
			if got, err := c.EnsureLoadBalancer(t.Context(), "", tt.service, nil); !errors.Is(err, tt.want) || (got == status) != (tt.want == nil) {
				t.Errorf("%s: got %v, %v, want error %v", name, got, err, tt.want)
			}
		})
	}
}

func TestUpdateLoadBalancer_SkipsOtherClass(t *testing.T) {
	sharedCases[error]{
		"no class":      {nil, nil},
		"another class": {setOtherClass, cloudprovider.ImplementedElsewhere},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) error {
		finishReconcileWith(t, c, taskResult{})
		return c.UpdateLoadBalancer(t.Context(), "", f.owner.Kube.Service, nil)
	})
}

// The service controller removes the finalizer if there is no error.
func TestEnsureLoadBalancerDeleted_ReleasesFinalizer(t *testing.T) {
	for name, tt := range map[string]struct {
		class   *string
		tracked bool
		result  taskResult
		want    error
	}{
		"no class":                            {},
		"another class":                       {class: new("other"), want: cloudprovider.ImplementedElsewhere},
		"moved to another class":              {class: new("other"), tracked: true},
		"cleanup failed":                      {result: taskResult{err: errTest}, want: errTest},
		"new Service of the same name failed": {result: taskResult{err: errTest, needsBalancer: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newSharedFixture()
			c := f.newController(t)
			f.owner.Kube.Service.Spec.LoadBalancerClass = tt.class
			balancertest.SetIngress(f.owner.Kube.Service)
			if tt.tracked {
				c.states.trackService(f.reconcile.state)
			}
			finishReconcileWith(t, c, tt.result)
			if err := c.EnsureLoadBalancerDeleted(t.Context(), "", f.owner.Kube.Service); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", name, err, tt.want)
			}
		})
	}
}

func TestEnsureLoadBalancerDeleted_KeepsFinalizerIfNeededAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSharedFixture()
		c := f.newController(t)
		outdated := f.owner.Kube.Service.DeepCopy()
		outdated.Spec.Type = v1.ServiceTypeClusterIP
		finishReconcileWith(t, c, taskResult{})
		if err := c.EnsureLoadBalancerDeleted(t.Context(), "", outdated); !errors.Is(err, errNeededAgain) {
			t.Errorf("got %v, want %v", err, errNeededAgain)
		}
	})
}
