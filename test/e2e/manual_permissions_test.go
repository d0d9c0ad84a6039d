package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientapi "k8s.io/client-go/tools/clientcmd/api"

	cli "underlay/cmd/underlay/app"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/manual"
)

// TestManual_PermissionsOfCLI runs status and explain as a user who has only the roles of docs/reference/security.md.
func TestManual_PermissionsOfCLI(t *testing.T) {
	skip.Lab(t) // needs kubectl to apply the manifests over the existing roles
	w := newCluster(t, sandbox.Options{NodeGrace: 10 * time.Minute, Heartbeat: 10 * time.Second})
	w.installWithWorkload()
	api := w.anyKind()
	for _, m := range manual.Manifests(t, "../..") {
		if strings.HasPrefix(m.Place, "docs/reference/security.md") {
			if err := api.createIn(m.GetNamespace(), m.Unstructured); err != nil {
				t.Fatalf("%s: %v", m, err)
			}
		}
	}
	viewer := w.userOfGroup("underlay-viewers")
	w.untilSecretReadable(viewer, true)

	run := func(command string) (code int, output string) {
		var out strings.Builder
		code = cli.RunAs(t.Context(), "underlay", append(strings.Fields(command), "--kubeconfig", viewer.kubeconfig, "--timeout=2m"), &out, &out)
		return code, out.String()
	}
	for _, command := range []string{"status", "explain", "explain web", "explain node node-1", "explain pod/data", "explain pvc/data"} {
		code, out := run(command)
		if forbidden := viewer.takeForbidden(); code != 0 || len(forbidden) > 0 {
			t.Errorf("underlay %s: got the exit code %d and the forbidden requests %q, want 0 and none:\n%s", command, code, forbidden, out)
		}
	}

	roles := w.Client.RbacV1().Roles(metav1.NamespaceSystem)
	role := kubetest.Get(t, roles, "underlay-viewer")
	role.Rules = slices.DeleteFunc(role.Rules, func(rule rbacv1.PolicyRule) bool { return slices.Contains(rule.Resources, "secrets") })
	if _, err := roles.Update(t.Context(), role, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	w.untilSecretReadable(viewer, false)
	if code, out := run("status --cloud-config " + w.CloudConfPath()); code != 0 {
		t.Errorf("with the user's own login: got the exit code %d, want 0:\n%s", code, out)
	}
}

// installWithWorkload applies Underlay's manifests and Secret, and adds a node, a pod, a Service and a volume.
func (c *cluster) installWithWorkload() {
	c.Lead(quick...)
	c.JoinAll(1, 1)
	c.Settled(2 * time.Minute)
	conf, err := os.ReadFile(c.CloudConfPath())
	if err != nil {
		c.t.Fatal(err)
	}
	core := c.Client.CoreV1()
	kubetest.Create(c.t, core.Secrets(metav1.NamespaceSystem), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "cloud-config"}, Data: map[string][]byte{"cloud.conf": conf}})
	c.Apply("../../manifests/daemonset")
	c.Apply("../../manifests/csi")
	c.addDefaultAccount()
	c.readyPod(c.node("node-1"))
	c.addBoundClaim("data")
	c.Serve("web", nil, corev1.ServicePort{Port: 80, TargetPort: intstr.FromInt32(8080)})
	c.Address("web")
}

// addBoundClaim adds a Cinder volume with its PersistentVolume and PVC, and a pod on node-1 that uses it.
func (c *cluster) addBoundClaim(name string) {
	core, meta := c.Client.CoreV1(), metav1.ObjectMeta{Name: name}
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	source := &corev1.CSIPersistentVolumeSource{Driver: cinder, VolumeHandle: c.Cloud.AddVolume(simulator.VolumeSpec{Name: name})}
	kubetest.Create(c.t, core.PersistentVolumes(), &corev1.PersistentVolume{ObjectMeta: meta, Spec: corev1.PersistentVolumeSpec{
		StorageClassName: "cinder", Capacity: size, AccessModes: modes, PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: source},
		ClaimRef: &corev1.ObjectReference{Namespace: metav1.NamespaceDefault, Name: name},
	}})
	kubetest.Create(c.t, core.PersistentVolumeClaims(metav1.NamespaceDefault), &corev1.PersistentVolumeClaim{ObjectMeta: meta, Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: new("cinder"), VolumeName: name, AccessModes: modes, Resources: corev1.VolumeResourceRequirements{Requests: size},
	}})
	kubetest.Create(c.t, core.Pods(metav1.NamespaceDefault), &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{
		NodeName: "node-1", Containers: []corev1.Container{{Name: name, Image: "example.org/db"}},
		Volumes: []corev1.Volume{{Name: name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}}},
	}})
}

// user reaches the API server through a proxy that records the forbidden requests.
type user struct {
	kubeconfig string
	client     kubernetes.Interface
	mutex      sync.Mutex
	forbidden  []string
}

func (c *cluster) userOfGroup(group string) *user {
	c.t.Helper()
	must := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	direct, err := c.ControlPlane().KubeconfigFor("viewer", group, "system:authenticated")
	must(err)
	config, err := clientcmd.BuildConfigFromFlags("", direct)
	must(err)
	target, err := url.Parse(config.Host)
	must(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(config)
	must(err)
	u := &user{kubeconfig: filepath.Join(c.t.TempDir(), "kubeconfig"), client: kubernetes.NewForConfigOrDie(config)}
	proxy.ModifyResponse = u.record
	server := httptest.NewServer(proxy)
	c.t.Cleanup(server.Close)
	must(clientcmd.WriteToFile(clientapi.Config{
		Clusters:       map[string]*clientapi.Cluster{"proxy": {Server: server.URL}},
		Contexts:       map[string]*clientapi.Context{"viewer": {Cluster: "proxy"}},
		CurrentContext: "viewer",
	}, u.kubeconfig))
	return u
}

// untilSecretReadable waits until the API server has applied a change of the user's roles.
func (c *cluster) untilSecretReadable(u *user, want bool) {
	c.t.Helper()
	c.Until(time.Minute, fmt.Sprintf("the user may read the Secret: %t", want), func(ctx context.Context) bool {
		_, err := u.client.CoreV1().Secrets(metav1.NamespaceSystem).Get(ctx, "cloud-config", metav1.GetOptions{})
		return want && err == nil || !want && apierrors.IsForbidden(err)
	})
}

func (u *user) record(response *http.Response) error {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	if response.StatusCode == http.StatusForbidden {
		u.forbidden = append(u.forbidden, response.Request.Method+" "+response.Request.URL.RequestURI())
	}
	return nil
}

// takeForbidden returns the forbidden requests since its last call.
func (u *user) takeForbidden() []string {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	taken := slices.Compact(slices.Sorted(slices.Values(u.forbidden)))
	u.forbidden = nil
	return taken
}
