package e2e

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/clientcmd"

	sandbox "underlay/sandbox/cluster"
	"underlay/test/internal/manual"
	"underlay/test/internal/sidecars"
)

// kindsOfOthers configure programs whose definitions this test does not have. test/e2e/guides applies those of Argo CD and Flux.
var kindsOfOthers = []schema.GroupKind{
	{Group: "argoproj.io", Kind: "Application"},
	{Group: "helm.toolkit.fluxcd.io", Kind: "HelmRelease"},
	{Group: "source.toolkit.fluxcd.io", Kind: "GitRepository"},
	{Group: "gateway.networking.k8s.io", Kind: "Gateway"},
	{Group: "operator.tigera.io", Kind: "Installation"},
}

// TestManual_Applies: the API server admits each manifest of the manual, and knows all its fields. test/docs checks the
// names that only Underlay knows.
func TestManual_Applies(t *testing.T) {
	w := newCluster(t, sandbox.Options{})
	api := w.anyKind()
	api.defineSnapshots()
	w.addDefaultAccount()

	applied := 0
	for _, m := range manual.Manifests(t, "../..") {
		if slices.Contains(kindsOfOthers, m.GroupVersionKind().GroupKind()) {
			continue
		}
		applied++
		if err := api.create(m.Unstructured, metav1.DryRunAll); err != nil {
			t.Errorf("%s: %v", m, err)
		}
	}
	if applied < 30 {
		t.Errorf("found only %d manifests", applied)
	}

	misspelt, err := manual.Objects("apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {ports: [{port: 80}], selektor: {app: web}}")
	if err != nil || api.create(misspelt[0], metav1.DryRunAll) == nil {
		t.Errorf("an unknown field is admitted: %v", err)
	}
}

// addDefaultAccount creates the ServiceAccount that pods need. The demo's Kubernetes has no controller that does.
func (c *cluster) addDefaultAccount() {
	c.t.Helper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
	_, err := c.Client.CoreV1().ServiceAccounts(metav1.NamespaceDefault).Create(c.t.Context(), account, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		c.t.Fatal(err)
	}
}

// anyKind creates objects of any kind that its cluster serves.
type anyKind struct {
	*cluster
	client dynamic.Interface
	kinds  meta.RESTMapper
}

func (c *cluster) anyKind() *anyKind {
	c.t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	if err != nil {
		c.t.Fatal(err)
	}
	config.QPS = -1
	a := &anyKind{cluster: c, client: dynamic.NewForConfigOrDie(config)}
	if err := a.discover(); err != nil {
		c.t.Fatal(err)
	}
	return a
}

func (a *anyKind) discover() error {
	groups, err := restmapper.GetAPIGroupResources(a.Client.Discovery())
	a.kinds = restmapper.NewDiscoveryRESTMapper(groups)
	return err
}

// create validates strictly, as kubectl does. Every object goes into the namespace default, since a page need not create
// its own.
func (a *anyKind) create(object *unstructured.Unstructured, dryRun ...string) error {
	return a.createIn(metav1.NamespaceDefault, object, dryRun...)
}

// createIn is create for another namespace.
func (a *anyKind) createIn(namespace string, object *unstructured.Unstructured, dryRun ...string) error {
	kind := object.GroupVersionKind()
	mapping, err := a.kinds.RESTMapping(kind.GroupKind(), kind.Version)
	if err != nil {
		return err
	}
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		object.SetNamespace(namespace)
	}
	options := metav1.CreateOptions{DryRun: dryRun, FieldValidation: metav1.FieldValidationStrict}
	_, err = a.client.Resource(mapping.Resource).Namespace(object.GetNamespace()).Create(a.t.Context(), object, options)
	return err
}

// defineSnapshots creates the definitions of external-snapshotter, and returns when their kinds are served.
func (a *anyKind) defineSnapshots() {
	a.t.Helper()
	dir := a.t.TempDir()
	if err := sidecars.WriteDefinitions(a.t.Context(), dir); err != nil {
		a.t.Fatal(err)
	}
	text, err := os.ReadFile(sidecars.Definitions(dir))
	if err != nil {
		a.t.Fatal(err)
	}
	definitions, err := manual.Objects(string(text))
	if err != nil {
		a.t.Fatal(err)
	}
	for _, definition := range definitions {
		if err := a.create(definition); err != nil {
			a.t.Fatal(err)
		}
	}
	unserved := func(definition *unstructured.Unstructured) bool {
		resource := schema.ParseGroupResource(definition.GetName())
		_, err := a.kinds.KindFor(resource.WithVersion(""))
		return err != nil
	}
	a.Until(time.Minute, "the kinds of snapshots are served", func(context.Context) bool {
		return a.discover() == nil && !slices.ContainsFunc(definitions, unserved)
	})
}
