package report

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/step"
	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestSetStatusAndAnnotations_RecordsOnlyWhatApplies(t *testing.T) {
	type written struct{ id, settings bool }
	sharedCases[written]{
		"valid":                         {nil, written{id: true, settings: true}},
		"refused another load balancer": {func(f *sharedFixture) { f.owner.Assigned.Refused = errTest }, written{settings: true}},
		"no address yet":                {func(f *sharedFixture) { f.owner.Actual.FloatingIPs = nil }, written{}},
		"invalid":                       {func(f *sharedFixture) { f.owner.InvalidErr = errTest }, written{id: true}},
	}.run(t, func(f *sharedFixture) written {
		f.owner.Intent, _ = spec.Read(f.owner.Kube.Input)
		var patch servicePatch
		newReporter(f.owner.Kube.Service).setStatusAndAnnotations(t.Context(), &patch, f.owner, nil)
		annotations := patch.Metadata.Annotations
		return written{annotations[spec.LoadBalancerID] != nil, annotations[spec.LoadBalancerSettings] != nil}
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
		f.owner.Kube.Settings, f.owner.Actual.Certificates = `{"manage-security-groups":"true"}`, tt.certificates
		f.owner.Intent, _ = spec.Read(f.owner.Kube.Input)
		r := newReporter(f.owner.Kube.Service)
		r.setStatusAndAnnotations(t.Context(), &servicePatch{}, f.owner, tt.failure)
		if got := r.settings; strings.Contains(got, "manage-security-groups") != tt.want {
			t.Errorf("%s: got %s, want the old entry: %t", name, got, tt.want)
		}
	}
}

func TestRemoveConditionsAndAnnotations_KeepsID(t *testing.T) {
	sharedCases[bool]{
		"owner":                             {nil, false},
		"guest":                             {func(f *sharedFixture) { f.owner.Actual.Owned = false }, true},
		"recreated, and the cache is stale": {func(f *sharedFixture) { f.owner.Kube.Service.UID = "previous" }, true},
		"never served":                      {func(f *sharedFixture) { balancertest.SetIngress(f.owner.Kube.Service) }, true},
		"deleted after a failure": {func(f *sharedFixture) {
			f.owner.Kube.Service.DeletionTimestamp = new(metav1.Now())
			f.owner.Kube.Service.Finalizers = []string{helpers.LoadBalancerCleanupFinalizer}
		}, true},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Kube.Service.Annotations[spec.LoadBalancerID] = balancertest.BalancerID
		current := f.owner.Kube.Service.DeepCopy()
		current.UID = "web"
		r := newReporter(f.owner.Kube.Service, current)
		r.reported.failed = true
		if err := r.PublishCleanup(t.Context(), f.owner, f.owner.Kube.Service, Waiters{}); err != nil {
			t.Error(err)
		}
		current, err := r.options.Kubernetes.CoreV1().Services("shop").Get(t.Context(), "web", metav1.GetOptions{})
		return err == nil && current.Annotations[spec.LoadBalancerID] != ""
	})
}

func TestPatchStatusEarly_PublishesOnlyWhenMoving(t *testing.T) {
	moving := func(f *sharedFixture) {
		f.owner.Actual.Balancer, f.owner.Actual.FloatingIPs[0].PortID = f.next, f.next.VIP.PortID
	}
	sharedCases[bool]{
		"moving":                       {moving, true},
		"new load balancer is pending": {func(f *sharedFixture) { moving(f); f.next.Provisioning = tree.PendingUpdate }, false},
		"staying":                      {nil, false},
		"no status yet":                {func(f *sharedFixture) { balancertest.SetIngress(f.owner.Kube.Service) }, false},
		"leaving, has a status":        {func(f *sharedFixture) { f.owner.Desired.Gone = true }, false},
	}.run(t, func(f *sharedFixture) bool {
		r := newReporter(f.owner.Kube.Service, f.owner.Kube.Service)
		f.owner.Intent, _ = spec.Read(f.owner.Kube.Input)
		r.PublishEarly(t.Context(), f.owner, []step.Step{plan.UpdateLoadBalancer{ID: f.old.ID}})
		return r.service != f.owner.Kube.Service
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
			known, err := kubetest.NewAPI().CoreV1().Services("shop").Create(t.Context(), f.owner.Kube.Service, metav1.CreateOptions{}) // sets the defaults
			if err != nil {
				t.Fatal(err)
			}
			current := known.DeepCopy()
			tt.concurrently(current)
			r := newReporter(known, current)
			var patch servicePatch
			if tt.annotation == "" {
				patch.Status.LoadBalancer = &ingressPatch{}
			} else {
				patch.annotate(r.service, tt.annotation, new("value"))
			}
			err = r.patchService(t.Context(), &patch)
			if got := r.service != known; got != tt.want || err != nil {
				t.Errorf("%s: got %t, %v, want %t", name, got, err, tt.want)
			}
		})
	}
}

func TestPatchService_ReportsConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSharedFixture()
		r := newReporter(f.owner.Kube.Service, f.owner.Kube.Service)
		var patch servicePatch
		patch.Metadata.ResourceVersion, patch.Status.LoadBalancer = "999", &ingressPatch{}
		if err := r.patchService(t.Context(), &patch); !apierrors.IsConflict(err) {
			t.Errorf("got %v, want a conflict", err)
		}
	})
}
