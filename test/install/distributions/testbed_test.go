//go:build linux

package distributions

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/hack/oci"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/routes"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/testcluster"
)

// testbed is one control plane and one cloud for all distributions, which come one after another.
type testbed struct {
	*testcluster.World
	images  map[bool]oci.Image
	facts   map[string]string
	started int
	url     string // of the cloud, with TLS
}

// claim is whose annotations the CSI driver may want to read.
const claim = "data"

// open builds the programs and starts the testbed.
func open(t *testing.T) *testbed {
	t.Helper()
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Etcd, kube.APIServer, kube.ControllerManager)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	build(t, filepath.Join(dir, "bin"))
	images := ours(t, filepath.Join(dir, "bin"))
	forgetEnvironment(t)
	p := testcluster.Start(t, sandbox.Options{Binaries: binaries, NodeGrace: 8 * time.Second, Heartbeat: 2 * time.Second})
	secured := httptest.NewTLSServer(p.Cloud)
	t.Cleanup(secured.Close)
	w := &testbed{World: p, images: images, url: secured.URL}
	if w.facts, err = w.learn(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secured.Certificate().Raw})); err != nil {
		t.Fatal(err)
	}
	none := ""
	kubetest.Create(t, p.Client.CoreV1().PersistentVolumeClaims(metav1.NamespaceDefault), &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: claim},
		Spec: v1.PersistentVolumeClaimSpec{
			AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce}, StorageClassName: &none,
			Resources: v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")}},
		},
	})
	return w
}

// forgetEnvironment leaves the programs of Pods nothing that this machine's shell knows of clouds, proxies and authorities.
func forgetEnvironment(t *testing.T) {
	t.Helper()
	path := os.Getenv("PATH")
	os.Clearenv()
	if err := os.Setenv("PATH", path); err != nil {
		t.Fatal(err)
	}
}

// learn gathers what the placeholders of testdata stand for.
func (te *testbed) learn(authority []byte) (map[string]string, error) {
	clusterAuthority, err := os.ReadFile(te.ControlPlane().CertificateAuthority())
	if err != nil {
		return nil, err
	}
	address, port, err := net.SplitHostPort(strings.TrimPrefix(te.ControlPlane().URL(), "https://"))
	if err != nil {
		return nil, err
	}
	credential := te.Cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{Name: "cluster"})
	trust := te.Cloud.AddTrust("trustee", "trusted")
	facts := map[string]string{
		"CA": string(authority), "KEYSTONE": strings.TrimSuffix(simulator.IdentityURL(te.url), "/v3"), "AUTH_URL": simulator.IdentityURL(te.url), "REGION": "RegionOne",
		"USERNAME": "demo", "PASSWORD": "simulated", "PROJECT_NAME": "demo", "PROJECT_ID": te.Cloud.ProjectID(),
		"APPLICATION_CREDENTIAL_ID": credential.ID, "APPLICATION_CREDENTIAL_NAME": credential.Name, "APPLICATION_CREDENTIAL_SECRET": credential.Secret,
		"TRUST_ID": trust.ID, "TRUSTEE_ID": trust.TrusteeID, "TRUSTEE_PASSWORD": "trusted",
		"NETWORK_ID": te.NetworkID, "NETWORK_NAME": sandbox.NetworkName, "SUBNET_ID": te.SubnetIDs[0], "ROUTER_ID": te.RouterID,
		"API_SERVER": te.ControlPlane().URL(), "API_SERVER_HOST": address, "API_SERVER_PORT": port,
		"API_SERVER_CA": string(clusterAuthority), "API_SERVER_CA_BASE64": base64.StdEncoding.EncodeToString(clusterAuthority),
	}
	for _, network := range te.Cloud.Networks() {
		if network.External {
			facts["FLOATING_NETWORK_ID"] = network.ID
		}
	}
	return facts, nil
}

// apply gives the cluster the accounts and rights of a distribution, and returns what takes them away.
// The rest is for the kubelet, in whose place the test stands.
func (te *testbed) apply(ctx context.Context, d *distribution) (func(context.Context) error, error) {
	// Each stands for a cluster of its own, in which Underlay has written no route yet.
	err := te.Client.CoreV1().ConfigMaps(routes.LedgerNamespace).Delete(ctx, routes.LedgerName, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, err
	}
	var undo []func(context.Context) error
	for _, object := range d.objects {
		remove, err := te.create(ctx, object)
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return nil, fmt.Errorf("create %s: %w", identity(object), err)
		}
		if remove != nil && err == nil {
			undo = append(undo, remove)
		}
	}
	return func(ctx context.Context) error {
		var problems []error
		for _, remove := range undo {
			problems = append(problems, remove(ctx))
		}
		return errors.Join(problems...)
	}, nil
}

// creator is the client of one kind of object.
type creator[T any] interface {
	Create(ctx context.Context, object T, options metav1.CreateOptions) (T, error)
	Delete(ctx context.Context, name string, options metav1.DeleteOptions) error
}

func createOne[T metav1.Object](ctx context.Context, c creator[T], object T) (func(context.Context) error, error) {
	_, err := c.Create(ctx, object, metav1.CreateOptions{})
	return func(ctx context.Context) error { return c.Delete(ctx, object.GetName(), metav1.DeleteOptions{}) }, err
}

func (te *testbed) create(ctx context.Context, object runtime.Object) (func(context.Context) error, error) {
	core, rbac := te.Client.CoreV1(), te.Client.RbacV1()
	switch o := object.(type) {
	case *v1.Namespace: // it takes long to go, and may stay
		_, err := core.Namespaces().Create(ctx, o, metav1.CreateOptions{})
		return nil, err
	case *v1.ServiceAccount:
		return createOne(ctx, core.ServiceAccounts(o.Namespace), o)
	case *rbacv1.ClusterRole:
		return createOne(ctx, rbac.ClusterRoles(), o)
	case *rbacv1.ClusterRoleBinding:
		return createOne(ctx, rbac.ClusterRoleBindings(), o)
	case *rbacv1.Role:
		return createOne(ctx, rbac.Roles(o.Namespace), o)
	case *rbacv1.RoleBinding:
		return createOne(ctx, rbac.RoleBindings(o.Namespace), o)
	}
	return nil, nil
}

// until polls a condition, and gives up when one of the programs has ended.
func until(ctx context.Context, what string, c *container, good func() (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		state, err := good()
		if err == nil && state == "" {
			return nil
		}
		select {
		case <-c.Done():
			return fmt.Errorf("%s: %s ended with exit code %d", what, c.Spec.Name, c.ExitCode())
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("not so after a minute: %s: %s", what, state), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
