package loadbalancer

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/step"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestGetLoadBalancer_Exists(t *testing.T) {
	finalizer := metav1.ObjectMeta{Finalizers: []string{helpers.LoadBalancerCleanupFinalizer}}
	settings := metav1.ObjectMeta{Annotations: map[string]string{spec.LoadBalancerSettings: "{}"}}
	address := metav1.ObjectMeta{Annotations: map[string]string{spec.LoadBalancerAddress: testFloatingIP}}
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
		if _, got, err := new(Controller).GetLoadBalancer(t.Context(), "", &tt.service); got != tt.want || err != nil {
			t.Errorf("%s: got %t, %v, want %t", name, got, err, tt.want)
		}
	}
}

func TestSetStatusAndAnnotations_RecordsOnlyWhatApplies(t *testing.T) {
	type written struct{ id, settings bool }
	sharedCases[written]{
		"valid":                         {nil, written{id: true, settings: true}},
		"refused another load balancer": {func(f *sharedFixture) { f.owner.assigned.Refused = errTest }, written{settings: true}},
		"no address yet":                {func(f *sharedFixture) { f.owner.actual.FloatingIPs = nil }, written{}},
		"invalid":                       {func(f *sharedFixture) { f.owner.invalidErr = errTest }, written{id: true}},
	}.run(t, func(f *sharedFixture) written {
		f.owner.intent, _ = spec.Read(f.owner.kube.Input)
		var patch servicePatch
		new(Controller).setStatusAndAnnotations(t.Context(), &patch, f.reconcile.state, f.owner, nil)
		annotations := patch.Metadata.Annotations
		return written{annotations[spec.LoadBalancerID] != nil, annotations[spec.LoadBalancerSettings] != nil}
	})
}

func TestRemoveConditionsAndAnnotations_KeepsID(t *testing.T) {
	sharedCases[bool]{
		"owner":                             {nil, false},
		"guest":                             {func(f *sharedFixture) { f.owner.actual.Owned = false }, true},
		"recreated, and the cache is stale": {func(f *sharedFixture) { f.owner.kube.Service.UID = "previous" }, true},
		"never served":                      {func(f *sharedFixture) { setIngress(f.owner) }, true},
		"deleted after a failure": {func(f *sharedFixture) {
			f.owner.kube.Service.DeletionTimestamp, f.reconcile.state.reported.failed = new(metav1.Now()), true
			f.owner.kube.Service.Finalizers = []string{helpers.LoadBalancerCleanupFinalizer}
		}, true},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		f.owner.kube.Service.Annotations[spec.LoadBalancerID] = testBalancerID
		current := f.owner.kube.Service.DeepCopy()
		current.UID = "web"
		c.kubernetes = kubetest.NewAPI(current)
		c.queue.entries["shop/web"] = &queueEntry{current: &request{}}
		if err := c.removeConditionsAndAnnotations(t.Context(), f.reconcile.state, f.owner); err != nil {
			t.Fatal(err)
		}
		current, err := c.kubernetes.CoreV1().Services("shop").Get(t.Context(), "web", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return current.Annotations[spec.LoadBalancerID] != ""
	})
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

func setOtherClass(f *sharedFixture) { f.owner.kube.Service.Spec.LoadBalancerClass = new("other") }

func TestEnsureLoadBalancer_ReturnsOnlyOwnStatus(t *testing.T) {
	web, status := newSharedFixture().owner.kube.Service, &v1.LoadBalancerStatus{}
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
			c, _ := newSharedFixture().newController(t)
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
		return c.UpdateLoadBalancer(t.Context(), "", f.owner.kube.Service, nil)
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
			c, _ := f.newController(t)
			f.owner.kube.Service.Spec.LoadBalancerClass = tt.class
			setIngress(f.owner)
			if tt.tracked {
				c.states.trackService(f.reconcile.state)
			}
			finishReconcileWith(t, c, tt.result)
			if err := c.EnsureLoadBalancerDeleted(t.Context(), "", f.owner.kube.Service); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", name, err, tt.want)
			}
		})
	}
}

func TestEnsureLoadBalancerDeleted_KeepsFinalizerIfNeededAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSharedFixture()
		c, _ := f.newController(t)
		outdated := f.owner.kube.Service.DeepCopy()
		outdated.Spec.Type = v1.ServiceTypeClusterIP
		finishReconcileWith(t, c, taskResult{})
		if err := c.EnsureLoadBalancerDeleted(t.Context(), "", outdated); !errors.Is(err, errNeededAgain) {
			t.Errorf("got %v, want %v", err, errNeededAgain)
		}
	})
}

func TestSetStatusAndAnnotations_KeepsOldSettingsUntilComplete(t *testing.T) {
	for name, tt := range map[string]struct {
		failure      error
		certificates []tree.Certificate
		want         bool
	}{
		"complete":                {},
		"failed":                  {failure: errTest, want: true},
		"old certificate remains": {certificates: []tree.Certificate{{Ref: "old"}}, want: true},
	} {
		f := newSharedFixture()
		f.owner.kube.Settings, f.owner.actual.Certificates = `{"manage-security-groups":"true"}`, tt.certificates
		f.owner.intent, _ = spec.Read(f.owner.kube.Input)
		new(Controller).setStatusAndAnnotations(t.Context(), &servicePatch{}, f.reconcile.state, f.owner, tt.failure)
		if got := f.reconcile.state.settings; strings.Contains(got, "manage-security-groups") != tt.want {
			t.Errorf("%s: got %s, want the old entry: %t", name, got, tt.want)
		}
	}
}

func TestPatchStatusEarly_PublishesOnlyWhenMoving(t *testing.T) {
	moving := func(f *sharedFixture) {
		f.owner.actual.Balancer, f.owner.actual.FloatingIPs[0].PortID = f.next, f.next.VIP.PortID
	}
	sharedCases[bool]{
		"moving":                       {moving, true},
		"new load balancer is pending": {func(f *sharedFixture) { moving(f); f.next.Provisioning = tree.PendingUpdate }, false},
		"staying":                      {nil, false},
		"no status yet":                {func(f *sharedFixture) { setIngress(f.owner) }, false},
		"leaving, has a status":        {func(f *sharedFixture) { f.owner.desired.Gone = true }, false},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		c.kubernetes = kubetest.NewAPI(f.owner.kube.Service)
		f.owner.intent, _ = spec.Read(f.owner.kube.Input)
		c.patchStatusEarly(t.Context(), f.reconcile.state, f.owner, []step.Step{plan.UpdateLoadBalancer{ID: f.old.ID}})
		return f.reconcile.state.service != f.owner.kube.Service
	})
}

func TestPatchService_RemembersOwnWrite(t *testing.T) {
	edited := func(s *v1.Service) { s.Spec.Ports[0].Port++ }
	for name, tt := range map[string]struct {
		concurrently func(*v1.Service)
		annotation   string // empty to patch the status
		want         bool
	}{
		"settings":                   {func(*v1.Service) {}, spec.LoadBalancerSettings, true},
		"settings, edited":           {edited, spec.LoadBalancerSettings, false},
		"ID, edited":                 {edited, spec.LoadBalancerID, true},
		"address, edited":            {edited, spec.LoadBalancerAddress, true},
		"status, edited":             {edited, "", true},
		"ID, moved to another class": {func(s *v1.Service) { s.Spec.LoadBalancerClass = new("other") }, spec.LoadBalancerID, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newSharedFixture()
			c, _ := f.newController(t)
			known, err := kubetest.NewAPI().CoreV1().Services("shop").Create(t.Context(), f.owner.kube.Service, metav1.CreateOptions{}) // sets the defaults
			if err != nil {
				t.Fatal(err)
			}
			state, current := c.newServiceState(known), known.DeepCopy()
			tt.concurrently(current)
			c.kubernetes = kubetest.NewAPI(current)
			var patch servicePatch
			if tt.annotation == "" {
				patch.Status.LoadBalancer = &ingressPatch{}
			} else {
				patch.annotate(state.service, tt.annotation, new("value"))
			}
			err = c.patchService(t.Context(), state, &patch)
			if got := state.service != known; got != tt.want || err != nil {
				t.Errorf("%s: got %t, %v, want %t", name, got, err, tt.want)
			}
		})
	}
}

func TestPatchService_ReportsConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSharedFixture()
		c, _ := f.newController(t)
		c.kubernetes = kubetest.NewAPI(f.owner.kube.Service)
		var patch servicePatch
		patch.Metadata.ResourceVersion, patch.Status.LoadBalancer = "999", &ingressPatch{}
		if err := c.patchService(t.Context(), f.reconcile.state, &patch); !apierrors.IsConflict(err) {
			t.Errorf("got %v, want a conflict", err)
		}
	})
}
