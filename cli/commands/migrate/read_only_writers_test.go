package migrate

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestMigrate_WritersOfReadOnlyManyWouldStop(t *testing.T) {
	w := newLiving(t)
	created := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	created(w.Kube.AppsV1().Deployments("cloud").Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "csi"},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{}, Template: v1.PodTemplateSpec{Spec: v1.PodSpec{Containers: []v1.Container{{
			Name: "driver", Image: "registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0", Args: []string{"/bin/cinder-csi-plugin", "--endpoint=unix://csi/csi.sock"},
		}}}}},
	}, metav1.CreateOptions{}))
	for claim, change := range map[string]func(*v1.PersistentVolumeSpec){
		"models":     func(*v1.PersistentVolumeSpec) {},
		"inline-own": func(*v1.PersistentVolumeSpec) {},
		"once":       func(s *v1.PersistentVolumeSpec) { s.AccessModes[0] = v1.ReadWriteOnce },
		"protected":  func(s *v1.PersistentVolumeSpec) { s.CSI.ReadOnly = true },
		"nfs":        func(s *v1.PersistentVolumeSpec) { s.CSI.Driver = "nfs.csi.k8s.io" },
	} {
		pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: claim}, Spec: v1.PersistentVolumeSpec{
			AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadOnlyMany}, ClaimRef: &v1.ObjectReference{Namespace: "team", Name: claim},
			PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "cinder.csi.openstack.org", VolumeHandle: claim}},
		}}
		change(&pv.Spec)
		created(w.Kube.CoreV1().PersistentVolumes().Create(t.Context(), pv, metav1.CreateOptions{}))
	}
	writer := func() v1.PodSpec {
		return v1.PodSpec{
			Containers: []v1.Container{{Name: "c", VolumeMounts: []v1.VolumeMount{{Name: "own"}}}},
			Volumes:    []v1.Volume{{Name: "own", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "models"}}}},
		}
	}
	claim := func(name string) func(*v1.Pod) {
		return func(p *v1.Pod) { p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = name }
	}
	pods := map[string]struct {
		change func(*v1.Pod)
		stops  bool
	}{
		"writer": {func(*v1.Pod) {}, true},
		"init": {func(p *v1.Pod) {
			p.Spec.InitContainers = writer().Containers
			p.Spec.Containers[0].VolumeMounts[0].ReadOnly = true
		}, true},
		"raw": {func(p *v1.Pod) {
			p.Spec.Containers[0] = v1.Container{Name: "c", VolumeDevices: []v1.VolumeDevice{{Name: "own"}}}
		}, true},
		"inline": {func(p *v1.Pod) {
			p.Spec.Volumes[0].VolumeSource = v1.VolumeSource{Ephemeral: &v1.EphemeralVolumeSource{}}
		}, true},
		"read-only-volume": {func(p *v1.Pod) { p.Spec.Volumes[0].PersistentVolumeClaim.ReadOnly = true }, false},
		"read-only-mount":  {func(p *v1.Pod) { p.Spec.Containers[0].VolumeMounts[0].ReadOnly = true }, false},
		"finished":         {func(p *v1.Pod) { p.Status.Phase = v1.PodSucceeded }, false},
		"namesake":         {func(p *v1.Pod) { p.Namespace = "other" }, false},
		"single-node":      {claim("once"), false},
		"never-could":      {claim("protected"), false},
		"other-driver":     {claim("nfs"), false},
	}
	for name, tc := range pods {
		pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: name}, Spec: writer()}
		tc.change(pod)
		pods := w.Kube.CoreV1().Pods(pod.Namespace)
		stored, err := pods.Create(t.Context(), pod, metav1.CreateOptions{})
		created(stored, err)
		stored.Status = pod.Status
		created(pods.UpdateStatus(t.Context(), stored, metav1.UpdateOptions{}))
	}
	nightly := &batchv1.CronJob{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "nightly"}}
	nightly.Spec.JobTemplate.Spec.Template.Spec = writer()
	created(w.Kube.BatchV1().CronJobs("team").Create(t.Context(), nightly, metav1.CreateOptions{}))

	_, out := w.migrate(func(o *Options) { o.Only, o.DriverImage = []string{"csi"}, "registry.test/csi:v1" })
	for name, tc := range pods {
		if got := strings.Contains(out, "/"+name+" could no longer write"); got != tc.stops {
			t.Errorf("Pod %s: got listed %t in\n%s", name, got, out)
		}
	}
	for _, want := range []string{"would stop", "CronJob team/nightly could no longer write", "ReadOnlyMany PVCs are read-only afterwards"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
}
