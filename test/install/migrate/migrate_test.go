// Package migrate moves a controller manager and a driver that others deployed to Underlay and back, on a
// real API server with the simulated cloud, by the command that a user types.
package migrate_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/migration"
	cli "underlay/cmd/underlay/app"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/testcluster"
)

// cluster is one that runs what others deployed.
type cluster struct {
	*testcluster.World
	t *testing.T
}

func open(t *testing.T) *cluster {
	t.Helper()
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	controller, err := sandbox.BuildController(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := &cluster{testcluster.Start(t, sandbox.Options{Binaries: binaries, Controller: controller, NodeGrace: time.Minute, Heartbeat: 2 * time.Second}), t}
	w.ExpectRefusals()
	working, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var kubelet sync.WaitGroup
	t.Cleanup(func() {
		stop()
		kubelet.Wait()
	})
	(&kubelets{t: t, cluster: w.Cluster}).work(working, &kubelet)
	w.JoinAll(1, 2)
	return w
}

func (cl *cluster) must(err error) {
	cl.t.Helper()
	if err != nil {
		cl.t.Fatal(err)
	}
}

// migrate types the command.
func (cl *cluster) migrate(ctx context.Context, args ...string) (code int, out string) {
	var text bytes.Buffer
	args = append([]string{"migrate", "--kubeconfig", cl.Kubeconfig(), "--watch=2s", "--timeout=1m"}, args...)
	code = cli.Run(ctx, args, &text, &text)
	return code, text.String()
}

func (cl *cluster) wants(code int, out string, want int, parts ...string) {
	cl.t.Helper()
	if code != want {
		cl.t.Errorf("got exit code %d, want %d:\n%s", code, want, out)
	}
	for _, part := range parts {
		if !strings.Contains(out, part) {
			cl.t.Errorf("no %q in\n%s", part, out)
		}
	}
}

func meta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "cloud", Name: name} }

// secretPod is a Pod with the cloud.conf of the world.
func secretPod(name string, containers ...v1.Container) (*metav1.LabelSelector, v1.PodTemplateSpec) {
	labels := map[string]string{"app": name}
	for i := range containers {
		containers[i].VolumeMounts = []v1.VolumeMount{{Name: "conf", MountPath: "/etc/config"}}
	}
	return &metav1.LabelSelector{MatchLabels: labels}, v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: v1.PodSpec{
		ServiceAccountName: name, Containers: containers, Tolerations: []v1.Toleration{{Operator: v1.TolerationOpExists}},
		Volumes: []v1.Volume{{Name: "conf", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "openstack"}}}},
	}}
}

// deploy makes what a distribution does: a DaemonSet in a namespace of its own, with the rights that most
// distributions give, and a Service that has its load balancer.
func (cl *cluster) deploy() {
	cl.t.Helper()
	kubetest.Create(cl.t, cl.Client.CoreV1().Namespaces(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "cloud"}})
	kubetest.Create(cl.t, cl.Client.CoreV1().Secrets("cloud"), &v1.Secret{ObjectMeta: meta("openstack"), StringData: map[string]string{"cloud.conf": cl.CloudConf()}})
	for _, name := range []string{"occm", "csi", "csi-node"} {
		kubetest.Create(cl.t, cl.Client.CoreV1().ServiceAccounts("cloud"), &v1.ServiceAccount{ObjectMeta: meta(name)})
	}
	rule := func(group, resources, verbs string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: strings.Fields(resources), Verbs: strings.Fields(verbs)}
	}
	role := metav1.ObjectMeta{Name: "system:cloud-controller-manager"}
	kubetest.Create(cl.t, cl.Client.RbacV1().ClusterRoles(), &rbacv1.ClusterRole{ObjectMeta: role, Rules: []rbacv1.PolicyRule{
		rule("coordination.k8s.io", "leases", "get create update"), rule("", "events", "create patch update"), rule("", "nodes", "*"),
		rule("", "nodes/status services/status", "patch"), rule("", "services", "list patch update watch"), rule("", "configmaps secrets", "get list watch"),
	}})
	kubetest.Create(cl.t, cl.Client.RbacV1().ClusterRoleBindings(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: role, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: "cloud", Name: "occm"}},
	})
	selector, pod := secretPod("occm", v1.Container{Name: "occm", Image: oldManager, Args: []string{
		"/bin/openstack-cloud-controller-manager", "--cloud-config=/etc/config/cloud.conf", "--cluster-name=blue", "--cloud-provider=openstack", "--experimental=1", "--cluster-cidr=10.244.0.0/16",
	}})
	kubetest.Create(cl.t, cl.Client.AppsV1().DaemonSets("cloud"), &appsv1.DaemonSet{ObjectMeta: meta("occm"), Spec: appsv1.DaemonSetSpec{Selector: selector, Template: pod}})
	kubetest.Create(cl.t, cl.Client.CoreV1().Services("default"), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "web"}, Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Port: 80}}},
	})
	cl.Address("web")
}

// manager is the container of the controller manager as it is now, with what is remembered.
func (cl *cluster) manager(ctx context.Context) (v1.Container, *migration.Previous) {
	cl.t.Helper()
	found, err := migration.Search(ctx, cl.Client)
	cl.must(err)
	all := found.Of(migration.ControllerManager)
	if len(all) != 1 {
		cl.t.Fatalf("got %v", all)
	}
	return *all[0].Container(), all[0].Previous()
}

// isOld checks that nothing is left of a move.
func (cl *cluster) isOld() {
	cl.t.Helper()
	c, previous := cl.manager(cl.t.Context())
	if c.Image != oldManager || previous != nil || c.Args[len(c.Args)-2] != "--experimental=1" || c.SecurityContext != nil && c.SecurityContext.RunAsUser != nil {
		cl.t.Errorf("it is not as it was: %+v, %+v", c, previous)
	}
}

// TestMigrate_ControllerManager through all that may happen to it on the way.
func TestMigrate_ControllerManager(t *testing.T) {
	w := open(t)
	w.deploy()
	address := w.Address("web")
	apply := []string{"--only=ccm", "--apply", "--ccm-image"}

	code, out := w.migrate(t.Context(), "--only=ccm", "--ccm-image", newManager)
	w.wants(code, out, 2, "Not checked:", "DaemonSet cloud/occm", "- --experimental=1", "Service default/web: load balancer", "may get namespaces kube-system")
	w.isOld()

	code, out = w.migrate(t.Context(), append(apply, broken)...)
	w.wants(code, out, 1, "CrashLoopBackOff", "exit code 2", "is restored")
	w.isOld()

	interrupted, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	go func() {
		for interrupted.Err() == nil {
			set, err := w.Client.AppsV1().DaemonSets("cloud").Get(t.Context(), "occm", metav1.GetOptions{})
			if err == nil && set.Spec.Template.Spec.Containers[0].Image == newManager {
				interrupt()
			}
			time.Sleep(50 * time.Millisecond)
		}
	}()
	code, out = w.migrate(interrupted, append(apply, newManager)...)
	w.wants(code, out, 1, "it was interrupted", "is restored")
	w.isOld()

	// Killed after the first write: nobody watches, and nothing goes back.
	found, err := migration.Search(t.Context(), w.Client)
	w.must(err)
	running, err := found.Of(migration.ControllerManager)[0].Open(t.Context(), w.Client)
	w.must(err)
	w.must(running.Move(t.Context(), w.Client, running.Change(newManager)))
	code, out = w.migrate(t.Context(), "--only=ccm", "--ccm-image", newManager)
	w.wants(code, out, 2, "was interrupted.")
	code, out = w.migrate(t.Context(), append(apply, newManager)...)
	w.wants(code, out, 0, "Underlay serves 2 nodes and 1 load balancer")
	if c, previous := w.manager(t.Context()); c.Image != newManager || previous == nil || previous.InProgress {
		t.Errorf("it has not moved: %+v, %+v", c, previous)
	}
	if got := w.Address("web"); got != address {
		t.Errorf("the Service has the address %s instead of %s", got, address)
	}
	code, out = w.migrate(t.Context(), append(apply, newManager)...)
	w.wants(code, out, 0, "It runs Underlay.")

	code, out = w.migrate(t.Context(), "--back")
	w.wants(code, out, 0, "is restored")
	w.isOld()
}

// TestMigrate_Driver: its controller and its nodes, one after the other, and both back where the nodes fail.
func TestMigrate_Driver(t *testing.T) {
	w := open(t)
	w.deploy()
	ctx := t.Context()
	const oldDriver = "registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0"
	driver := func(more ...string) v1.Container {
		return v1.Container{Name: "driver", Image: oldDriver, Args: append([]string{"/bin/cinder-csi-plugin", "--endpoint=unix://csi/csi.sock", "--cloud-config=/etc/config/cloud.conf"}, more...)}
	}
	selector, pod := secretPod("csi", driver())
	kubetest.Create(w.t, w.Client.AppsV1().Deployments("cloud"), &appsv1.Deployment{ObjectMeta: meta("csi"), Spec: appsv1.DeploymentSpec{Selector: selector, Template: pod}})
	selector, pod = secretPod("csi-node", driver("--provide-controller-service=false"))
	kubetest.Create(w.t, w.Client.AppsV1().DaemonSets("cloud"), &appsv1.DaemonSet{ObjectMeta: meta("csi-node"), Spec: appsv1.DaemonSetSpec{Selector: selector, Template: pod}})
	for _, node := range []string{"node-1", "node-2"} {
		kubetest.Create(w.t, w.Client.StorageV1().CSINodes(), &storagev1.CSINode{
			ObjectMeta: metav1.ObjectMeta{Name: node}, Spec: storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{{Name: "cinder.csi.openstack.org", NodeID: node}}},
		})
	}
	images := func() string {
		var all []string
		found, err := migration.Search(ctx, w.Client)
		w.must(err)
		for _, one := range found.Of(migration.Driver) {
			all = append(all, fmt.Sprintf("%s %s", one, one.Images()[0]))
		}
		return strings.Join(all, ", ")
	}
	before := images()
	code, out := w.migrate(ctx, "--only=csi", "--csi-image", broken, "--apply")
	w.wants(code, out, 1, "CrashLoopBackOff", "is restored")
	if got := images(); got != before {
		t.Errorf("got %s, want %s", got, before)
	}
	code, out = w.migrate(ctx, "--only=csi", "--csi-image", "registry.test/csi:v1", "--apply")
	w.wants(code, out, 0, "Underlay serves 0 attached volumes")
	if got, want := images(), strings.ReplaceAll(before, oldDriver, "registry.test/csi:v1"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
