package tooltest

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// InEachOutage runs a test for each OpenStack service and each way in which it fails. The cluster is healthy, and also has
// the pod shop/db with the PVC shop/data on the volume pvc-1. want is how a command describes the outage.
func InEachOutage(t *testing.T, test func(t *testing.T, w *Living, service, want string)) {
	t.Helper()
	for service, paths := range map[string][]string{
		"Keystone": {"POST /v3/auth/tokens"},
		"Nova":     {"GET /servers/*"},
		"Neutron":  {"GET /v2.0/*", "GET /v2.0/*/*"},
		"Octavia":  {"GET /v2/lbaas/*", "GET /v2/lbaas/*/*"},
		"Cinder":   {"GET /volumes/*", "GET /v3/volumes/*", "GET /v3/*/volumes/*"},
	} {
		faults := map[string]simulator.Fault{" is unavailable (HTTP 503)": {Status: 503}, " did not respond in time": {Kind: simulator.Hang}}
		if service == "Keystone" {
			faults[" rejects the credentials (HTTP 401)"] = simulator.Fault{Status: 401}
		} else {
			faults[" denies access (HTTP 403)"] = simulator.Fault{Status: 403}
		}
		for cause, fault := range faults {
			t.Run(service+cause, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := NewBubbleLiving(t)
					w.Monitored()
					w.Healthy()
					w.addPodWithVolume()
					for _, fault.Match = range paths {
						w.Cloud.AddFault(fault)
					}
					test(t, w, service, service+cause)
					time.Sleep(10 * time.Minute) // shared requests outlast their callers
				})
			})
		}
	}
}

func (w *Living) addPodWithVolume() {
	core := w.Kube.CoreV1()
	kubetest.Create(w.T, core.PersistentVolumes(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-1"}, Spec: v1.PersistentVolumeSpec{
		ClaimRef:               &v1.ObjectReference{Namespace: "shop", Name: "data"},
		PersistentVolumeSource: v1.PersistentVolumeSource{Cinder: &v1.CinderPersistentVolumeSource{VolumeID: w.Volume("pvc-1", Blue.Name)}},
	}})
	err := errors.Join(
		w.Kube.Tracker().Add(&v1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"},
			Spec:       v1.PersistentVolumeClaimSpec{VolumeName: "pvc-1"}, Status: v1.PersistentVolumeClaimStatus{Phase: v1.ClaimBound},
		}),
		w.Kube.Tracker().Add(&v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Status: v1.PodStatus{Phase: v1.PodSucceeded},
			Spec: v1.PodSpec{NodeName: "blue-0", Volumes: []v1.Volume{{
				Name: "data", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}},
			}}},
		}))
	if err != nil {
		w.T.Fatal(err)
	}
}
