package migration_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

const (
	driver   = "/bin/cinder-csi-plugin"
	oldImage = "registry.example.org/openstack-cloud-controller-manager:v1"
	provider = "--cloud-provider=openstack"
)

// ofKind is a workload with one container.
func ofKind(kind string, c v1.Container, volumes ...v1.Volume) runtime.Object {
	meta := metav1.ObjectMeta{Namespace: "cloud", Name: "it", UID: "it", Generation: 2}
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{"app": "it"}}
	template := v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: selector.MatchLabels}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "proxy", Image: "proxy:1"}, c}, Volumes: volumes}}
	two := int32(2)
	switch kind {
	case migration.Deployment:
		return &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: &two, Selector: selector, Template: template}, Status: appsv1.DeploymentStatus{ObservedGeneration: 2}}
	case migration.StatefulSet:
		return &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Replicas: &two, Selector: selector, Template: template}, Status: appsv1.StatefulSetStatus{ObservedGeneration: 2}}
	}
	return &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template}, Status: appsv1.DaemonSetStatus{ObservedGeneration: 2, DesiredNumberScheduled: 2}}
}

// only opens the one workload that a cluster has.
func only(t *testing.T, client *fake.Clientset) *migration.Running {
	t.Helper()
	found := find(t.Context(), t, client).Workloads
	if len(found) != 1 {
		t.Fatalf("got %v, want one workload", found)
	}
	r, err := found[0].Open(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shown are the words in the lines of edits, as a YAML parser reads them.
func shown(t *testing.T, lines []string) []string {
	t.Helper()
	var all []string
	for _, line := range lines {
		if !strings.HasPrefix(line, "- ") {
			continue
		}
		var item []any
		if err := yaml.Unmarshal([]byte(line), &item); err != nil || len(item) != 1 {
			t.Fatalf("%q is no item of a list: %v", line, err)
		}
		word, isText := item[0].(string)
		if !isText {
			t.Errorf("%q reads back as %T", line, item[0])
		}
		all = append(all, word)
	}
	return all
}

// TestChange_ApplyAndRollback: what the operator reads is what the container gets, and
// the way back leaves the object as it was.
func TestChange_ApplyAndRollback(t *testing.T) {
	yes, mode, root := true, int32(0o400), int64(0)
	secret := v1.Volume{Name: "conf", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "openstack", DefaultMode: &mode}}}
	mounts := []v1.VolumeMount{{Name: "conf", MountPath: "/conf"}}
	config := []string{program, provider, "--cloud-config=/conf/cloud.conf"}
	for name, tc := range map[string]struct {
		before        v1.Container
		more          []string
		command, args []string
		user          *int64
		old, new      []string // the words that are shown
		notes         []string
	}{
		"the image alone": {before: v1.Container{Command: []string{program, provider}}, command: []string{program, provider}},
		"an entrypoint": {
			before:  v1.Container{Args: []string{provider, "--cluster-name", "null", "--v", "2"}},
			command: []string{program}, args: []string{provider, "--cluster-name", "null", "--v", "2"},
			old: []string{provider, "--cluster-name", "null", "--v", "2"}, new: []string{program, provider, "--cluster-name", "null", "--v", "2"},
		},
		"flags that are gone": {
			before:  v1.Container{Command: []string{program}, Args: []string{provider, "--experimental", "0", "--v", "0", "--gone=a: b"}},
			command: []string{program}, args: []string{provider, "--v", "0"},
			old: []string{"--experimental", "0", "--gone=a: b"},
		},
		"flags besides": {
			before: v1.Container{Command: []string{program, provider}}, more: []string{"--controllers=*,-route"},
			command: []string{program, provider}, args: []string{"--controllers=*,-route"}, new: []string{"--controllers=*,-route"},
		},
		"a shell script": {
			before: v1.Container{Env: []v1.EnvVar{{Name: "LEVEL", Value: "2"}}, Command: []string{"/bin/sh", "-ec"}, Args: []string{`set -x
[ -x ` + program + ` ] || exit 1
sleep 2 # for the network
exec ` + program + ` ` + provider + ` 2>&1 \
  --cluster-name="$NAME blue" --v=${LEVEL} --leader-elect-resource-name='a  b'\"c > /log | tee /log`}},
			command: []string{program}, args: []string{provider, "--cluster-name=$(NAME) blue", "--v=$(LEVEL)", `--leader-elect-resource-name=a  b"c`},
			new:   []string{program, provider, "--cluster-name=$(NAME) blue", "--v=$(LEVEL)", `--leader-elect-resource-name=a  b"c`},
			notes: []string{"[ -x " + program + " ]", "exit 1", "sleep 2", "tee /log"},
		},
		"files for root": {
			before: v1.Container{Command: config, VolumeMounts: mounts}, command: config, user: &root,
		},
		"files for root in a strict container": {
			before: v1.Container{Command: config, VolumeMounts: mounts, SecurityContext: &v1.SecurityContext{ReadOnlyRootFilesystem: &yes}}, command: config, user: &root,
		},
		"no root where the cluster forbids it": {
			before: v1.Container{Command: config, VolumeMounts: mounts, SecurityContext: &v1.SecurityContext{RunAsNonRoot: &yes}}, command: config,
		},
		"the driver's script stays": {
			before:  v1.Container{Command: []string{"bash", "-c", "export DIR=/csi; exec " + driver + " --endpoint=unix://$DIR/csi.sock"}},
			command: []string{"bash", "-c", "export DIR=/csi; exec " + driver + " --endpoint=unix://$DIR/csi.sock"},
			notes:   []string{"only the image of manifests/image/Containerfile.csi has a shell."},
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc.before.Name, tc.before.Image = "it", "registry.example.org/it@sha256:12"
			client := kubetest.NewAPI(ofKind(migration.DaemonSet, tc.before, secret))
			sets := client.AppsV1().DaemonSets("cloud")
			old, err := sets.Get(t.Context(), "it", metav1.GetOptions{})
			must(t, err)
			r := only(t, client)
			change := r.Change(newImage, tc.more...)
			var before, after []string
			for _, e := range change.Edits[1:] {
				before, after = append(before, shown(t, e.Old)...), append(after, shown(t, e.New)...)
			}
			if name != "a shell script" && !slices.Equal(before, tc.old) || !slices.Equal(after, tc.new) || len(change.Problems) > 0 {
				t.Errorf("shown are %q and %q, want %q and %q; problems %q", before, after, tc.old, tc.new, change.Problems)
			}
			leftOut := slices.DeleteFunc(slices.Clone(change.Unchecked), func(text string) bool { return !strings.Contains(text, "shell script") })
			notes := append(leftOut, change.Notes...)
			if !slices.EqualFunc(notes, tc.notes, func(got, want string) bool { return strings.HasSuffix(got, ": "+want) }) {
				t.Errorf("got the notes %q, want %q", notes, tc.notes)
			}
			must(t, r.Move(t.Context(), client, change))
			moved, err := sets.Get(t.Context(), "it", metav1.GetOptions{})
			must(t, err)
			got := moved.Spec.Template.Spec.Containers[1]
			if got.Image != newImage || !slices.Equal(got.Command, tc.command) || !slices.Equal(got.Args, tc.args) {
				t.Errorf("got %q %q %q, want %q %q", got.Image, got.Command, got.Args, tc.command, tc.args)
			}
			if tc.user != nil && (got.SecurityContext == nil || !reflect.DeepEqual(got.SecurityContext.RunAsUser, tc.user)) || tc.user == nil && got.SecurityContext != nil && got.SecurityContext.RunAsUser != nil {
				t.Errorf("got %v, want the user %v", got.SecurityContext, tc.user)
			}
			must(t, r.Restore(t.Context(), client))
			back, err := sets.Get(t.Context(), "it", metav1.GetOptions{})
			must(t, err)
			if !reflect.DeepEqual(back.Spec, old.Spec) || len(back.Annotations) != 0 {
				t.Errorf("it is not as it was:\n%+v\n%+v, %v", back.Spec.Template.Spec.Containers, old.Spec.Template.Spec.Containers, back.Annotations)
			}
		})
	}
}

func TestChange_Blockers(t *testing.T) {
	for name, tc := range map[string]struct {
		command []string
		want    string
	}{
		"a computed flag":          {[]string{"sh", "-c", "exec " + program + " --cluster-name=$(cat /etc/name)"}, "without a shell"},
		"a variable of the script": {[]string{"sh", "-c", "export NAME=red; exec " + program + " --cluster-name=$NAME"}, "without a shell"},
		"a wrong value":            {[]string{program, "--leader-elect=perhaps"}, "does not accept the flags"},
	} {
		t.Run(name, func(t *testing.T) {
			client := kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: tc.command}))
			r, err := find(t.Context(), t, client).Workloads[0].Open(t.Context(), client)
			if problems := r.Change(newImage).Problems; len(problems) == 0 && err == nil || len(problems) > 0 && !strings.Contains(problems[0], tc.want) {
				t.Errorf("got %q, %v; want %q", problems, err, tc.want)
			}
		})
	}
}

// TestQuote_RoundTrip: whatever an argument is, the YAML that people copy has the same text.
func TestQuote_RoundTrip(t *testing.T) {
	words := []string{
		"", "0", "1e3", "true", "no", "null", "~", "-", "--", "a: b", "a #b", "a:", "*", "&a", "{a}", "[a]", "!a", "%a", "@a", "`a`", "'a'", `"a"`, `a\b`, "a\nb", " a ", "\ta", "ü", "🙂", "\u007f", "<<", "=",
		"--controllers=*,-route", "$(NAME)", "2026-01-02", "12:30:45", "0x1f", "? a", "| a", "> a",
	}
	client := kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: []string{program, provider}}))
	edits := only(t, client).Change(newImage, words...).Edits
	if got := shown(t, edits[len(edits)-1].New); !slices.Equal(got, words) {
		t.Errorf("got  %q\nwant %q", got, words)
	}
}

func TestChange_RoutesDisabled(t *testing.T) {
	for flags, want := range map[string]bool{
		"":                                       false,
		"--configure-cloud-routes=false":         true,
		"--controllers=*,-route":                 true,
		"--controllers=*,-node-route-controller": true,
		"--controllers=cloud-node,service":       true,
		"--controllers=cloud-node,route":         false,
		"--controllers=*,-service":               false,
	} {
		command := append([]string{program, provider, "--cluster-cidr=10.1.2.3/16, fd00::/64"}, strings.Fields(flags)...)
		r := only(t, kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: command})))
		if got := r.Settings.RoutesOff() != ""; got != want {
			t.Errorf("%s: off: %t, want %t", flags, got, want)
		}
		if got := r.Settings.ClusterCIDRs(); len(got) != 2 || got[0].String() != "10.1.0.0/16" || got[1].String() != "fd00::/64" {
			t.Errorf("got %v", got)
		}
	}
}

func TestSettings_AllowClusterCIDR(t *testing.T) {
	for _, flags := range []string{"", "--cluster-cidr=10.9.0.0/16", "--configure-cloud-routes=false", "--controllers=*,-route"} {
		command := append([]string{program, provider, "--allow-cluster-cidr=10.1.2.3/16,fd00::/64"}, strings.Fields(flags)...)
		s := only(t, kubetest.NewAPI(ofKind(migration.DaemonSet, v1.Container{Name: "it", Image: oldImage, Command: command}))).Settings
		allowed := s.AllowedClusterCIDRs()
		if len(allowed) != 2 || allowed[0].String() != "10.1.0.0/16" || !slices.Equal(s.ClusterCIDRs(), allowed) || s.RoutesOff() != "" {
			t.Errorf("%q: allowed %v, cluster CIDRs %v, routes off by %q", flags, allowed, s.ClusterCIDRs(), s.RoutesOff())
		}
	}
}

func TestChange_ManagedByOthers(t *testing.T) {
	object := func(key, value string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: "cloud", Name: "it", Annotations: map[string]string{key: value}}
	}
	controller := true
	for name, tc := range map[string]struct {
		meta         metav1.ObjectMeta
		program      migration.Program
		atOnce       bool
		name, advice string
	}{
		"an operator": {metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{Kind: "Cloud", Name: "red", Controller: &controller}}}, migration.ControllerManager, true, "Cloud red", "in Cloud red"},
		"Argo CD":     {object("argocd.argoproj.io/tracking-id", "occm:apps/DaemonSet:cloud/it"), migration.ControllerManager, true, "Argo CD application occm", "example.org/new@sha256:12"},
		"Helm": {
			object("meta.helm.sh/release-name", "it's"), migration.Driver, false, "Helm release it's",
			`helm upgrade 'it'\''s' charts/openstack-cinder-csi --namespace cloud --reset-then-reuse-values --set csi.plugin.image.repository=example.org/new --set csi.plugin.image.tag=sha256:12`,
		},
		"an addon that may be changed": {object("addonmanager.kubernetes.io/mode", "EnsureExists"), migration.ControllerManager, false, "", ""},
		"a tool that leaves its name":  {metav1.ObjectMeta{Labels: map[string]string{"app.kubernetes.io/managed-by": "pulumi"}}, migration.ControllerManager, false, "pulumi", "where pulumi defines the old one"},
	} {
		got := (&migration.Workload{Program: tc.program, Meta: tc.meta}).Manager("example.org/new@sha256:12")
		if got == nil {
			got = &migration.Manager{}
		}
		if got.Name != tc.name || got.Reconciles != tc.atOnce || !strings.Contains(got.Advice, tc.advice) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
