package migration_test

import (
	"errors"
	"io/fs"
	"net/http"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clienttesting "k8s.io/client-go/testing"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
)

const conf = "[Global]\nauth-url=https://keystone.example.org/v3\nregion=%s\napplication-credential-id=x\napplication-credential-secret=y\n"

func secretOf(name, region string) *v1.Secret {
	return &v1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: name}, Data: map[string][]byte{"cloud.conf": []byte(strings.Replace(conf, "%s", region, 1)), "NAME": []byte("red"), "empty": nil}}
}

func configMapOf(name, region string) *v1.ConfigMap {
	return &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: name}, Data: map[string]string{"cloud.conf": strings.Replace(conf, "%s", region, 1), "NAME": "blue"}, BinaryData: map[string][]byte{"raw": {1}}}
}

func ref(name string) v1.LocalObjectReference { return v1.LocalObjectReference{Name: name} }

// TestFiles_CloudConf wherever it comes from.
func TestFiles_CloudConf(t *testing.T) {
	items := []v1.KeyToPath{{Key: "cloud.conf", Path: "deep/conf"}}
	secret := v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "s"}}
	for name, tc := range map[string]struct {
		volume        v1.VolumeSource
		file          string
		mount         v1.VolumeMount
		region, where string
		err           string
	}{
		"Secret":    {secret, "/etc/config/cloud.conf", v1.VolumeMount{MountPath: "/etc/config/"}, "secret", "Secret cloud/s, cloud.conf", ""},
		"subPath":   {secret, "/etc/cloud", v1.VolumeMount{MountPath: "/etc/cloud", SubPath: "cloud.conf"}, "secret", "Secret cloud/s, cloud.conf", ""},
		"ConfigMap": {v1.VolumeSource{ConfigMap: &v1.ConfigMapVolumeSource{LocalObjectReference: ref("c")}}, "/c/cloud.conf", v1.VolumeMount{MountPath: "/c"}, "map", "ConfigMap cloud/c, cloud.conf", ""},
		"items":     {v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "s", Items: items}}, "/c/deep/conf", v1.VolumeMount{MountPath: "/c"}, "secret", "Secret cloud/s, cloud.conf", ""},
		"projected": {v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{Sources: []v1.VolumeProjection{
			{Secret: &v1.SecretProjection{LocalObjectReference: ref("s"), Items: items}}, {ConfigMap: &v1.ConfigMapProjection{LocalObjectReference: ref("c"), Items: items}},
			{ServiceAccountToken: &v1.ServiceAccountTokenProjection{Path: "token"}},
		}}}, "/c/deep/conf", v1.VolumeMount{MountPath: "/c"}, "map", "ConfigMap cloud/c, cloud.conf", ""},
		"a key that is not among the items": {v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "s", Items: items}}, "/c/cloud.conf", v1.VolumeMount{MountPath: "/c"}, "", "Secret cloud/s, cloud.conf", "file does not exist"},
		"a Secret that is not there":        {v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "x"}}, "/c/cloud.conf", v1.VolumeMount{MountPath: "/c"}, "", "Secret cloud/x, cloud.conf", "file does not exist"},
		"no mount":                          {secret, "/c/cloud.conf", v1.VolumeMount{MountPath: "/other"}, "", "/c/cloud.conf", "file does not exist"},
		"a folder of the nodes":             {v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/etc/kubernetes"}}, "/c/cloud.conf", v1.VolumeMount{MountPath: "/c"}, "", "/etc/kubernetes/cloud.conf on the nodes", "it is stored on the nodes, at /etc/kubernetes/cloud.conf"},
		"a volume that something fills":     {v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}, "/c/cloud.conf", v1.VolumeMount{MountPath: "/c"}, "", "volume conf, cloud.conf", "it is in volume conf, which cannot be read from here"},
	} {
		t.Run(name, func(t *testing.T) {
			tc.mount.Name = "conf"
			client := kubetest.NewAPI(secretOf("s", "secret"), configMapOf("c", "map"), ofKind(migration.DaemonSet, v1.Container{
				Name: "it", Image: oldImage, Command: []string{program, provider, "--cloud-config=$(FILE)"}, Env: []v1.EnvVar{{Name: "FILE", Value: tc.file}},
				VolumeMounts: []v1.VolumeMount{{Name: "x", MountPath: "/"}, tc.mount},
			}, v1.Volume{Name: "conf", VolumeSource: tc.volume}))
			r := only(t, client)
			if got := r.Where(t.Context(), tc.file); got != tc.where && name != "no mount" {
				t.Errorf("it is in %q, want %q", got, tc.where)
			}
			cfg, report, err := r.Config(t.Context())
			if tc.err != "" {
				if err == nil || !strings.Contains(err.Error(), tc.err) || tc.where == "" && !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("got %v, want %q", err, tc.err)
				}
				return
			}
			must(t, err)
			if cfg.Global.Region != tc.region || len(report.Problems) > 0 {
				t.Errorf("got the region %q, want %q; problems %v", cfg.Global.Region, tc.region, report.Problems)
			}
		})
	}
}

// TestFiles_Environment come from all that Kubernetes takes them from.
func TestFiles_Environment(t *testing.T) {
	from := func(source v1.EnvVarSource) *v1.EnvVarSource { return &source }
	container := v1.Container{
		Name: "it", Image: oldImage, Command: []string{program, provider, "--cluster-name=$(BOTH)"},
		EnvFrom: []v1.EnvFromSource{{Prefix: "S_", SecretRef: &v1.SecretEnvSource{LocalObjectReference: ref("s")}}, {ConfigMapRef: &v1.ConfigMapEnvSource{LocalObjectReference: ref("c")}}},
		Env: []v1.EnvVar{
			{Name: "BOTH", Value: "$(S_NAME)-$(NAME)-$(UNKNOWN)-$$(NAME)"},
			{Name: "SECRET", ValueFrom: from(v1.EnvVarSource{SecretKeyRef: &v1.SecretKeySelector{LocalObjectReference: ref("s"), Key: "NAME"}})},
			{Name: "MAP", ValueFrom: from(v1.EnvVarSource{ConfigMapKeyRef: &v1.ConfigMapKeySelector{LocalObjectReference: ref("c"), Key: "NAME"}})},
			{Name: "SPACE", ValueFrom: from(v1.EnvVarSource{FieldRef: &v1.ObjectFieldSelector{FieldPath: "metadata.namespace"}})},
			{Name: "NODE", ValueFrom: from(v1.EnvVarSource{FieldRef: &v1.ObjectFieldSelector{FieldPath: "spec.nodeName"}})},
		},
	}
	client := kubetest.NewAPI(secretOf("s", "x"), configMapOf("c", "x"), ofKind(migration.DaemonSet, container))
	r := only(t, client)
	for name, want := range map[string]string{"BOTH": "red-blue-$(UNKNOWN)-$(NAME)", "SECRET": "red", "MAP": "blue", "SPACE": "cloud", "NODE": "", "S_NAME": "red"} {
		if got := r.Variable(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if got := r.Settings.Get("cluster-name", ""); got != "red-blue-$(UNKNOWN)-$(NAME)" {
		t.Errorf("got the cluster %q", got)
	}
	client.PrependReactor("get", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "s", errors.New("no"))
	})
	if _, err := find(t.Context(), t, client).Workloads[0].Open(t.Context(), client); !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "Secret cloud/s") {
		t.Errorf("without the right to read Secrets: got %v", err)
	}
}

// TestFiles_Certificates, and two that do not belong together are refused.
func TestFiles_Certificates(t *testing.T) {
	ca := certificate(t, "cloud")
	client := kubetest.NewAPI(
		&v1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "s"}, Data: map[string][]byte{"ca": ca}},
		ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}, VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/c"}}},
			v1.Volume{Name: "c", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "s"}}}),
	)
	r := only(t, client)
	created, err := r.Transport(t.Context(), &config.Global{CAFile: "/c/ca"})
	must(t, err)
	if own, isHTTP := created.(*http.Transport); !isHTTP || own.TLSClientConfig.RootCAs == nil || own.TLSClientConfig.InsecureSkipVerify {
		t.Errorf("got %+v", created)
	}
	for want, g := range map[string]*config.Global{
		"read cert-file":         {CertFile: "/c/x", KeyFile: "/c/ca"},
		"read key-file":          {CertFile: "/c/ca", KeyFile: "/c/x"},
		"do not belong together": {CertFile: "/c/ca", KeyFile: "/c/ca"},
	} {
		if _, err := r.Transport(t.Context(), g); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
