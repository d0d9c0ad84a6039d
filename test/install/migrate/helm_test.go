package migrate_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/testing/kubetest"
	"underlay/test/internal/helm"
)

// otherChart is a chart of kubernetes/cloud-provider-openstack, as testdata describes it.
type otherChart struct {
	// part is the value of --only, and the name of the release.
	part, folder string
	// image is the path of the image's values; container is also the name of the image.
	image, container string
	values           string
}

var otherCharts = []otherChart{
	{"ccm", "controller-manager", "image", "openstack-cloud-controller-manager", `
secret: {name: openstack, create: false}
controllerExtraArgs: [--leader-elect=false]`},
	{"csi", "csi", "csi.plugin.image", "cinder-csi-plugin", `
secret: {enabled: true, name: openstack}`},
}

// The steps that an operator takes.
const (
	move       = 'M' // underlay migrate --apply
	back       = 'B' // underlay migrate --back, and the rollback that its refusal names
	upgrade    = 'U' // the helm upgrade that the move prints, each time to a later version
	rollback   = 'R' // helm rollback to the first revision
	upgradeOld = 'O' // helm upgrade to a later version of the old program
)

// order has each step after each other one, and those of three steps that a move can spoil: MUU, MUR, MUB, MBO, MRU and
// MOM.
const order = "MUURMUBMBOMOMMRUMUOOUBBURRBROBRMBUMOR"

// release is one that goes through the steps.
type release struct {
	*cluster
	otherChart
	version helm.Version
	// printed is the command that makes the move permanent.
	printed []string
	// moved: the pods run Underlay, and Helm does not know. ownChart: the release has Underlay's chart.
	moved, ownChart bool
	steps           int
}

// TestHelm_AnyOrder: after each step the pods are those of the release, with Underlay's image while they are moved.
func TestHelm_AnyOrder(t *testing.T) {
	w := open(t)
	kubetest.Create(t, w.Client.CoreV1().Namespaces(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "cloud"}})
	kubetest.Create(t, w.Client.CoreV1().Secrets("cloud"), &v1.Secret{ObjectMeta: meta("openstack"), StringData: map[string]string{"cloud.conf": w.CloudConf()}})
	_, err := w.Client.CoreV1().Nodes().Patch(t.Context(), "node-1", types.MergePatchType, []byte(`{"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}`), metav1.PatchOptions{})
	w.must(err)
	t.Setenv("HELM_MAX_HISTORY", "0") // the first revision stays
	t.Chdir("../../..")               // where the printed command finds the charts
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		for _, chart := range otherCharts {
			t.Run(string(version)+" "+chart.part, func(t *testing.T) {
				r := &release{cluster: &cluster{w.In(t), t}, otherChart: chart, version: version}
				r.helm(r.oldChart("install")...)
				defer r.helm("uninstall", r.part, "--namespace=cloud", "--wait")
				for i, step := range order {
					r.steps++
					r.take(step)
					r.checkPods(order[:i+1])
				}
			})
		}
	}
}

func (r *release) helm(args ...string) string {
	r.t.Helper()
	out, err := helm.Exec(r.t, r.version, r.Kubeconfig(), args...)
	r.must(err)
	return out
}

// oldChart returns the arguments that install the other chart, or upgrade to it.
func (r *release) oldChart(command string) []string {
	r.t.Helper()
	values := filepath.Join(r.t.TempDir(), "values.yaml")
	r.must(os.WriteFile(values, []byte(r.values), 0o600))
	chart := filepath.Join("test/install/charts/testdata", r.folder, "before")
	return []string{command, r.part, chart, "--namespace=cloud", "--values", values, fmt.Sprintf("--set=%s.tag=v1.36.%d", r.image, r.steps)}
}

func (r *release) underlay() string { return "registry.test/team/" + r.container + ":v0.3.0" }

func (r *release) take(step rune) {
	r.t.Helper()
	switch step {
	case move:
		r.move()
		return
	case back:
		r.back()
	case upgrade:
		r.helm(append(slices.Clone(r.printed), fmt.Sprintf("--set=%s.tag=v0.3.%d", r.image, r.steps/3))...)
	case rollback:
		r.helm("rollback", r.part, "1", "--namespace=cloud")
	case upgradeOld:
		r.helm(r.oldChart("upgrade")...)
	}
	r.moved, r.ownChart = false, step == upgrade
}

func (r *release) move() {
	r.t.Helper()
	code, out := r.migrate(r.t.Context(), "--only", r.part, "--apply", "--watch=0s", "--"+r.part+"-image", r.underlay())
	if r.moved || r.ownChart {
		r.wants(code, out, 0, "it runs Underlay")
		return
	}
	r.wants(code, out, 0, "Underlay serves")
	r.printed, r.moved = r.command(out), true
}

func (r *release) back() {
	r.t.Helper()
	code, out := r.migrate(r.t.Context(), "--only", r.part, "--back")
	switch {
	case r.moved:
		r.wants(code, out, 0, "restored")
	case r.ownChart && strings.Contains(out, "was changed after the move"):
		r.wants(code, out, 1, "nothing was changed")
		r.checkPods("the refusal")
		r.helm(r.command(out)...)
		if manifest := r.helm("get", "manifest", r.part, "--namespace=cloud"); strings.Contains(manifest, "registry.test/team") {
			r.t.Fatalf("the command does not lead to the old program:\n%s", out)
		}
	default:
		r.wants(code, out, 1, "nothing here was moved", "helm rollback")
		r.checkPods("the refusal")
		if r.ownChart {
			r.helm("rollback", r.part, "1", "--namespace=cloud")
		}
	}
}

var helmCommand = regexp.MustCompile(`(?m)^ +helm (.*)$`)

// command returns the arguments of the first helm command in an output.
func (r *release) command(out string) []string {
	r.t.Helper()
	found := helmCommand.FindStringSubmatch(strings.ReplaceAll(out, "\\\n", ""))
	if found == nil {
		r.t.Fatalf("no helm command in\n%s", out)
	}
	return strings.Fields(found[1])
}

// checkPods compares the workloads with the manifest of the release.
func (r *release) checkPods(after string) {
	r.t.Helper()
	for _, object := range helm.Objects(r.t, r.helm("get", "manifest", r.part, "--namespace=cloud")) {
		var want, got v1.PodSpec
		switch o := object.(type) {
		case *appsv1.DaemonSet:
			live, err := r.Client.AppsV1().DaemonSets("cloud").Get(r.t.Context(), o.Name, metav1.GetOptions{})
			r.must(err)
			want, got = o.Spec.Template.Spec, live.Spec.Template.Spec
		case *appsv1.Deployment:
			live, err := r.Client.AppsV1().Deployments("cloud").Get(r.t.Context(), o.Name, metav1.GetOptions{})
			r.must(err)
			want, got = o.Spec.Template.Spec, live.Spec.Template.Spec
		}
		for i := range want.Containers {
			if c := &want.Containers[i]; r.moved && c.Name == r.container {
				c.Image = r.underlay()
			}
		}
		if diff := cmp.Diff(starts(&want), starts(&got)); diff != "" {
			r.t.Fatalf("after %s (-want +got):\n%s", after, diff)
		}
	}
}

// starts returns what decides whether the programs of a pod start, a line each.
func starts(pod *v1.PodSpec) []string {
	var lines []string
	for i := range pod.Containers {
		c := &pod.Containers[i]
		lines = append(lines, fmt.Sprintf("%s: %s %q %q", c.Name, c.Image, c.Command, c.Args))
		for _, variable := range c.Env {
			lines = append(lines, fmt.Sprintf("%s: %s=%s", c.Name, variable.Name, variable.Value))
		}
		for _, mount := range c.VolumeMounts {
			lines = append(lines, fmt.Sprintf("%s: %s at %s", c.Name, mount.Name, mount.MountPath))
		}
		if c.SecurityContext != nil && c.SecurityContext.RunAsUser != nil {
			lines = append(lines, fmt.Sprintf("%s: as %d", c.Name, *c.SecurityContext.RunAsUser))
		}
	}
	slices.Sort(lines)
	return lines
}
