package migrate

import (
	"bytes"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"underlay/cli/connect"
	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
)

const newManager = "registry.test/underlay/openstack-cloud-controller-manager:v1"

// living is the shared fixture, with methods that run a migration.
type living struct {
	*tooltest.Living
	// broken is the image whose Pods fail, in place of brokenManager.
	broken string
}

func newLiving(t *testing.T) *living { return &living{Living: tooltest.NewLiving(t)} }

// runMigrate runs the command; the account of the controller manager may not read namespaces.
func (w *living) runMigrate(change ...func(*Options)) (code int, out string) {
	w.T.Helper()
	o := Options{Target: connect.Options{Dial: w.Target().Dial, Transport: w.Target().Transport}, ManagerImage: newManager, Timeout: time.Minute}
	for _, c := range change {
		c(&o)
	}
	w.Kube.PrependReactor("create", "subjectaccessreviews", func(action k8stesting.Action) (bool, runtime.Object, error) {
		review := action.(k8stesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview).DeepCopy()
		review.Status.Allowed = review.Spec.ResourceAttributes.Resource != "namespaces"
		return true, review, nil
	})
	var text bytes.Buffer
	err := Run(w.T.Context(), o, &text)
	if !o.JSON {
		w.checkWidth(text.String())
	}
	if err != nil {
		text.WriteString("\nError: " + err.Error())
	}
	if o.JSON {
		return report.ExitCode(err), text.String()
	}
	return report.ExitCode(err), foldedLine.ReplaceAllString(text.String(), " ")
}

// foldedLine matches what an indented line begins with, so that tests find a sentence wherever it was folded.
var foldedLine = regexp.MustCompile(`( \\)?\n +`)

// checkWidth fails the test for a line that is too wide, and could have been folded.
func (w *living) checkWidth(out string) {
	w.T.Helper()
	for line := range strings.Lines(out) {
		if words := strings.Fields(strings.Trim(line, " +-\\\n")); report.Length(strings.TrimSuffix(line, "\n")) > report.NarrowWidth && len(words) > 1 {
			w.T.Errorf("a line is too wide:\n%s", line)
		}
	}
}

// migrate looks, which must not write anything anywhere.
func (w *living) migrate(change ...func(*Options)) (code int, out string) {
	w.T.Helper()
	w.Cloud.ResetCalls()
	w.Kube.ClearActions()
	code, out = w.runMigrate(change...)
	for _, call := range w.Cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" {
			w.T.Errorf("a look wrote: %s %s", call.Method, call.Path)
		}
	}
	for _, action := range w.Kube.Actions() {
		if !slices.Contains([]string{"get", "list"}, action.GetVerb()) && action.GetResource().Resource != "subjectaccessreviews" {
			w.T.Errorf("a look wrote: %s %s", action.GetVerb(), action.GetResource().Resource)
		}
	}
	return code, out
}

func TestMigrate_Preview(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	conf := w.ConfText()
	w.DeployOld(conf, "--experimental=1")
	code, out := w.migrate()
	for _, want := range []string{
		"DaemonSet cloud/occm", "-   " + tooltest.OldManager, "+ image: " + newManager, "- --experimental=1", "Nothing was changed.", "cloud.conf of Secret cloud/occm, conf: can be used",
		"as cluster blue", "Service shop/web: load balancer " + w.Cloud.LoadBalancers()[0].ID + " is taken over in place", "ServiceAccount cloud/occm may get namespaces kube-system",
		"CSI driver: not found",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if code != exitChanges {
		t.Errorf("got exit code %d, want %d", code, exitChanges)
	}
	if secret := tooltest.Setting(conf, "password"); secret == "" || strings.Contains(out, secret) {
		t.Errorf("the password %q is shown, or there is none", secret)
	}
	code, out = w.migrate(func(o *Options) { o.JSON = true })
	var got struct {
		Parts []struct {
			Program, State string
			Objects        []struct {
				Object  string
				Changes []struct{ New []string }
			}
		}
	}
	if err := json.Unmarshal([]byte(out[:strings.LastIndexByte(out, '}')+1]), &got); err != nil || code != exitChanges || len(got.Parts) != 2 ||
		got.Parts[0].State != stateOld || got.Parts[0].Objects[0].Object != "cloud/occm" || got.Parts[0].Objects[0].Changes[0].New[0] != "image: "+newManager {
		t.Errorf("got exit code %d, %v and\n%s", code, err, out)
	}
}

func TestMigrate_Corrections(t *testing.T) {
	for name, tc := range map[string]struct {
		conf   func(string) string
		args   []string
		change func(*Options)
		want   string
	}{
		"no image":         {nil, nil, func(o *Options) { o.ManagerImage = "" }, "--ccm-image IMAGE"},
		"a bad cloud.conf": {func(text string) string { return text + "\n[LoadBalancer]\nmonitor-delay=soon\n" }, nil, nil, "Correct Secret cloud/occm, conf"},
		"a bad flag":       {nil, []string{"--kube-api-qps=many"}, nil, "does not accept the flags"},
		"an empty [Route]": {func(text string) string { return text + "\n[Route]\n" }, []string{"--cluster-cidr=10.244.0.0/16"}, nil, "+ - --configure-cloud-routes=false"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLiving(t)
			conf := w.ConfText()
			if tc.conf != nil {
				conf = tc.conf(conf)
			}
			w.DeployOld(conf, tc.args...)
			code, out := w.migrate(func(o *Options) {
				if tc.change != nil {
					tc.change(o)
				}
			})
			if code != exitChanges || !strings.Contains(out, tc.want) {
				t.Errorf("got exit code %d, want %d and %q:\n%s", code, exitChanges, tc.want, out)
			}
		})
	}
}

func TestMigrate_NothingToMigrate(t *testing.T) {
	w := newLiving(t)
	if code, out := w.migrate(); code != 1 || strings.Count(out, "not found") != 2 {
		t.Errorf("an empty cluster: got exit code %d and\n%s", code, out)
	}
	w.DeployOld(w.ConfText(), "--node-deletion-brake=30")
	if code, out := w.migrate(); code != 0 || !strings.Contains(out, "It runs Underlay.") {
		t.Errorf("flags of Underlay's own: got exit code %d and\n%s", code, out)
	}
}

func TestMigrate_RefusedVolumes(t *testing.T) {
	w := newLiving(t)
	create := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := w.Kube.AppsV1().Deployments("cloud").Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "csi"},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{}, Template: v1.PodTemplateSpec{Spec: v1.PodSpec{Containers: []v1.Container{{
			Name: "driver", Image: "registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0", Args: []string{"/bin/cinder-csi-plugin", "--endpoint=unix://csi/csi.sock", "--cloud-config=/etc/config/cloud.conf"},
			VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/etc/config"}},
		}}, Volumes: []v1.Volume{{Name: "c", VolumeSource: v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/etc/config"}}}}}}},
	}, metav1.CreateOptions{})
	create(err)
	_, err = w.Kube.CoreV1().PersistentVolumes().Create(t.Context(), &v1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: "shared"},
		Spec: v1.PersistentVolumeSpec{
			AccessModes:            []v1.PersistentVolumeAccessMode{v1.ReadWriteMany},
			PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "cinder.csi.openstack.org", VolumeHandle: "x"}},
		},
	}, metav1.CreateOptions{})
	create(err)
	_, err = w.Kube.CoreV1().Pods("team").Create(t.Context(), &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "scratch"},
		Spec:       v1.PodSpec{Volumes: []v1.Volume{{Name: "space", VolumeSource: v1.VolumeSource{CSI: &v1.CSIVolumeSource{Driver: "cinder.csi.openstack.org"}}}}},
	}, metav1.CreateOptions{})
	create(err)
	_, err = w.Kube.StorageV1().CSIDrivers().Create(t.Context(), &storagev1.CSIDriver{
		ObjectMeta: metav1.ObjectMeta{Name: "cinder.csi.openstack.org"},
		Spec:       storagev1.CSIDriverSpec{VolumeLifecycleModes: []storagev1.VolumeLifecycleMode{storagev1.VolumeLifecycleEphemeral}},
	}, metav1.CreateOptions{})
	create(err)
	code, out := w.migrate(func(o *Options) { o.Only, o.DriverImage = []string{"csi"}, "registry.test/csi:v1" })
	for _, want := range []string{"would not be mounted again. PersistentVolume shared", "Pod team/scratch", "it is stored on the nodes, at /etc/config/cloud.conf", "the mode Ephemeral", "Needs --force"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if code != exitChanges || strings.Contains(out, "Controller manager") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

// TestMigrate_RollbackTagsPorts: openstack-cloud-controller-manager finds the ports of a group by them.
func TestMigrate_RollbackTagsPorts(t *testing.T) {
	w := newLiving(t)
	w.Conf = w.WriteFile("cloud.conf", w.ConfText()+"\n[LoadBalancer]\nmanage-security-groups=true\n")
	w.Serve()
	w.DeployOld(w.ConfText())
	found, err := migration.Search(t.Context(), w.Kube)
	if err != nil {
		t.Fatal(err)
	}
	running, err := found.Workloads[0].Open(t.Context(), w.Kube)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"2 tags written", "0 tags written"} {
		var out bytes.Buffer
		s := report.NewScreen(&out, true)
		err := tagPorts(t.Context(), s, nil, running)
		s.Close()
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %v and %q, want %q", err, out.String(), want)
		}
	}
}

func TestMigrate_LifecycleOnly(t *testing.T) {
	w := newLiving(t)
	w.DeployOld(w.ConfText(), "--controllers=cloud-node-lifecycle")
	_, out := w.migrate()
	if !strings.Contains(out, "Load balancers: none, --controllers=") || strings.Contains(out, "shop/web") || strings.Contains(out, "configure-cloud-routes") || strings.Contains(out, "Rights to grant") {
		t.Errorf("got\n%s", out)
	}
}

func TestMigrate_ListsVolumesOfDriver(t *testing.T) {
	w := newLiving(t)
	const gone = "99999999-9999-4999-8999-999999999999"
	used := w.Volume("pvc-1", "prod")
	w.Cloud.AttachVolumeOutOfBand(w.Stack.Servers[0].ID, used)
	for name, id := range map[string]string{"a": used, "b": gone} {
		pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}
		pv.Spec.CSI = &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: id}
		pv.Spec.ClaimRef = &v1.ObjectReference{Namespace: "shop", Name: name}
		kubetest.Create(t, w.Kube.CoreV1().PersistentVolumes(), pv)
	}
	kubetest.Create(t, w.Kube.CoreV1().Secrets("cloud"), &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "csi"}, Data: map[string][]byte{"cloud.conf": []byte(w.ConfText())}})
	pod := v1.PodSpec{
		Containers: []v1.Container{{
			Name: "driver", Image: "registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0",
			Args:         []string{"/bin/cinder-csi-plugin", "--endpoint=unix://csi/csi.sock", "--cloud-config=/etc/config/cloud.conf"},
			VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/etc/config"}},
		}},
		Volumes: []v1.Volume{{Name: "c", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "csi"}}}},
	}
	kubetest.Create(t, w.Kube.AppsV1().Deployments("cloud"), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "csi"},
		Spec:       appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{}, Template: v1.PodTemplateSpec{Spec: pod}},
	})
	code, out := w.migrate()
	w.wants(code, out, exitChanges, "It takes over 2 volumes, 1 attached.")
	code, out = w.migrate(func(o *Options) { o.JSON = true })
	w.wants(code, out, exitChanges, `"volume": "`+used, `"claim": "shop/a"`, `"status": "in-use"`, `"status": "gone"`, `"blue-0"`)
}
