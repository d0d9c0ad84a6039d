// Package terminal is an operator's shell for tests: it has underlay, kubectl and openstack.
package terminal

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/testcluster"
)

// Terminal reaches only one test's cluster and cloud.
type Terminal struct {
	t       *testing.T
	cluster *testcluster.World
	env     []string
}

// Require ends a test on a machine without the openstack command.
func Require(t *testing.T) {
	t.Helper()
	if skip.Meant("openstackclient") || exec.CommandContext(t.Context(), "openstack", "help", "loadbalancer", "list").Run() != nil {
		skip.Missing(t, "openstackclient", "it needs python3-openstackclient and python3-octaviaclient")
	}
}

// New builds the programs. credentials are the environment variables of the openstack command.
func New(t *testing.T, cluster *testcluster.World, credentials ...string) *Terminal {
	t.Helper()
	dir := t.TempDir()
	tool, err := sandbox.BuildCommand(t.Context(), dir, "underlay")
	if err != nil {
		t.Fatal(err)
	}
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Kubectl)
	if err != nil {
		t.Fatal(err)
	}
	return &Terminal{t, cluster, append([]string{
		"PATH=" + filepath.Dir(tool) + ":" + filepath.Dir(binaries[kube.Kubectl]) + ":" + os.Getenv("PATH"), "HOME=" + dir, "LANG=C.UTF-8", "PYTHONWARNINGS=ignore",
		"KUBECONFIG=" + cluster.Kubeconfig(),
	}, credentials...)}
}

// In returns the terminal for a subtest.
func (te *Terminal) In(t *testing.T) *Terminal { return &Terminal{t, te.cluster, te.env} }

// Run returns the output of a command line, and fails the test if that fails.
func (te *Terminal) Run(line string) string {
	te.t.Helper()
	var problems strings.Builder
	command := exec.CommandContext(te.t.Context(), "sh", "-ec", line)
	command.Env, command.Stderr = te.env, &problems
	out, err := command.Output()
	if err != nil {
		te.t.Fatalf("%s: %v\n%s%s", line, err, out, problems.String())
	}
	return string(out)
}

// Repair runs every fix that explain prints until only the controller manager is at fault, and returns the hops that
// were. pause is how long the cloud takes to show the effect of a fix.
func (te *Terminal) Repair(pause time.Duration) (hops []string) {
	te.t.Helper()
	for range 6 {
		var overview struct {
			Findings []struct {
				Hop string
				Fix []string
			}
		}
		out := te.Run("underlay explain -o json")
		if err := json.Unmarshal([]byte(out), &overview); err != nil {
			te.t.Fatal(err)
		}
		var ran []string
		for _, f := range overview.Findings {
			hops = append(hops, f.Hop)
			for _, line := range f.Fix {
				if !slices.Contains(ran, line) {
					te.t.Log(line)
					te.Run(line)
					ran = append(ran, line)
				}
			}
		}
		if len(overview.Findings) == 1 && overview.Findings[0].Hop == "controller manager" {
			return hops
		}
		time.Sleep(pause)
	}
	te.t.Fatalf("the fixes do not repair the cluster:\n%s", te.Run("underlay explain"))
	return nil
}

// AddDeployment adds a controller manager without pods, with names that no manifest of this project has.
func (te *Terminal) AddDeployment() {
	conf, err := os.ReadFile(te.cluster.CloudConfPath())
	if err != nil {
		te.t.Fatal(err)
	}
	kubetest.Create(te.t, te.cluster.Client.CoreV1().Secrets("kube-system"), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "cloud-config"}, Data: map[string][]byte{"cloud.conf": conf}})
	labels := map[string]string{"run": "ccm"}
	kubetest.Create(te.t, te.cluster.Client.AppsV1().Deployments("kube-system"), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "ccm"},
		Spec: appsv1.DeploymentSpec{Replicas: new(int32(0)), Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec: corev1.PodSpec{
				Containers: []corev1.Container{{
					Name: "main", Image: "example.org/openstack-cloud-controller-manager", VolumeMounts: []corev1.VolumeMount{{Name: "conf", MountPath: "/etc/config"}},
					Args: []string{"/bin/openstack-cloud-controller-manager", "--cloud-provider=openstack", "--cloud-config=/etc/config/cloud.conf", "--cluster-cidr=10.244.0.0/16"},
				}},
				Volumes: []corev1.Volume{{Name: "conf", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "cloud-config"}}}},
			},
		}},
	})
}
