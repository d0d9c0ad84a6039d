package cleanup

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
)

func TestRunningManager_Lease(t *testing.T) {
	for name, c := range map[string]struct {
		suffix, holder string
		renewals       int
		skew, within   time.Duration
		want           bool
	}{
		"running":             {holder: "a", renewals: 9, within: 5 * time.Second, want: true},
		"of another region":   {suffix: "-two", holder: "a", renewals: 9, within: 5 * time.Second, want: true},
		"its clock is behind": {holder: "a", renewals: 9, skew: -time.Hour, within: 5 * time.Second, want: true},
		"released":            {},
		"killed":              {holder: "a", within: 15 * time.Second},
		"killed, clock ahead": {holder: "a", skew: time.Hour, within: 15 * time.Second},
		"stopping":            {holder: "a", renewals: 1, within: 18 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				renew := func(l *coordinationv1.Lease) { l.Spec.RenewTime = new(metav1.NewMicroTime(time.Now().Add(c.skew))) }
				lease := &coordinationv1.Lease{
					ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager" + c.suffix},
					Spec:       coordinationv1.LeaseSpec{HolderIdentity: &c.holder, LeaseDurationSeconds: new(int32(15))},
				}
				renew(lease)
				api, began := kubetest.NewAPI(lease), time.Now()
				go func() {
					for range c.renewals {
						time.Sleep(2 * time.Second)
						kubetest.Update(t, api.CoordinationV1().Leases("kube-system"), lease.Name, renew)
					}
				}()
				sign, err := runningManager(t.Context(), api)
				if took := time.Since(began); err != nil || (sign != "") != c.want || took > c.within {
					t.Errorf("got %q, %v after %s", sign, err, took)
				}
				time.Sleep(time.Minute)
			})
		})
	}
}

func TestRunningManager_Workload(t *testing.T) {
	for replicas, want := range map[int32]string{0: "", 1: "Deployment cloud/manager is ready"} {
		manager := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "manager"}}
		manager.Spec.Replicas, manager.Status.ReadyReplicas = &replicas, 1
		manager.Spec.Template.Spec.Containers = []v1.Container{{Command: []string{"/bin/openstack-cloud-controller-manager", "--leader-elect=false"}}}
		if got, err := runningManager(t.Context(), kubetest.NewAPI(manager)); got != want || err != nil {
			t.Errorf("%d replicas: got %q, %v", replicas, got, err)
		}
	}
}

func TestRunningManager_Unreadable(t *testing.T) {
	api := kubetest.NewAPI()
	api.PrependReactor("*", "*", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("forbidden") })
	if got, err := runningManager(t.Context(), api); got != "" || err == nil {
		t.Errorf("got %q, %v", got, err)
	}
}
