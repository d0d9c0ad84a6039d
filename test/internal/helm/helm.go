// Package helm lets a Go test use a chart as its users do, with the real helm.
//
// Render turns a chart and a values file into typed objects, without a cluster:
//
//	release := helm.Release{Name: "occm", Namespace: "kube-system", Chart: "../../charts/openstack-cloud-controller-manager", Values: "cluster: {name: blue}"}
//	rendered := helm.Render(t, release)
//	daemon := helm.Find[*appsv1.DaemonSet](t, rendered.Objects, "openstack-cloud-controller-manager")
//
// A Cluster is a real API server, one for all tests of a package, whose TestMain is
// os.Exit(helm.Main(m)). Every install and upgrade is validated strictly there first.
//
//	cluster := helm.Start(t, helm.V4)
//	cluster.Install(t, release)
//	cluster.Upgrade(t, release, "--reuse-values")
//	cluster.Rollback(t, release, 1)
//	cluster.Uninstall(t, release)
//
// helm 3 and helm 4 are built from source once and kept in the user's cache folder.
// UNDERLAY_HELM names a program to use in place of both, UNDERLAY_HELM_V3 and UNDERLAY_HELM_V4 in place of one.
package helm

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	serializer "k8s.io/apimachinery/pkg/runtime/serializer/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"underlay/internal/testing/skip"
)

// Version is a major version of helm.
type Version string

// The versions that people use. 3 merges changes itself; 4 lets the API server do it.
const (
	V3 Version = "v3"
	V4 Version = "v4"
)

// stamp are the linker flags by which helm knows the version of Kubernetes that it
// assumes without a cluster; helm 4 reads it from its own modules.
func (v Version) stamp() string {
	if v != V3 {
		return ""
	}
	return "-X helm.sh/helm/v3/pkg/chartutil.k8sVersionMajor=1 -X helm.sh/helm/v3/pkg/chartutil.k8sVersionMinor=37"
}

// Release is a chart with its values under a name.
type Release struct {
	Name, Namespace string
	// Chart is the folder or the archive of the chart.
	Chart string
	// Files are values files. The text in Values comes after them.
	Files  []string
	Values string
}

// Rendered is what helm makes of a release.
type Rendered struct {
	// Objects have the types of client-go; kinds that it does not know are
	// *unstructured.Unstructured. Unknown and repeated fields fail the test.
	Objects []runtime.Object
	// Notes is what the user reads.
	Notes string
	// Manifest is the text of all objects.
	Manifest string
}

// Render renders a release without a cluster.
func Render(t testing.TB, r Release, flags ...string) Rendered {
	t.Helper()
	rendered, err := TryRender(t, r, flags...)
	if err != nil {
		t.Fatal(err)
	}
	return rendered
}

// TryRender is Render for values that the chart may refuse: the error has what helm says.
func TryRender(t testing.TB, r Release, flags ...string) (Rendered, error) {
	t.Helper()
	out, err := run(t, V4, "", append(r.args(t, "install"), append(flags, "--dry-run=client", "--output=json")...)...)
	if err != nil {
		return Rendered{}, err
	}
	return read(t, out), nil
}

// Template is the output of `helm template`, which has no notes.
func Template(t testing.TB, r Release, flags ...string) (string, error) {
	t.Helper()
	out, err := run(t, V4, "", append(r.args(t, "template"), flags...)...)
	return string(out), err
}

// Find returns the object of a type and a name.
func Find[T runtime.Object](t testing.TB, objects []runtime.Object, name string) T {
	t.Helper()
	var names []string
	for _, object := range objects {
		typed, ok := object.(T)
		if !ok {
			continue
		}
		named, err := meta.Accessor(object)
		if err != nil {
			t.Fatal(err)
		}
		if named.GetName() == name {
			return typed
		}
		names = append(names, named.GetName())
	}
	var none T
	t.Fatalf("no %T is called %s, only %q", none, name, names)
	return none
}

// args are a command's name and what says which release is meant.
func (r Release) args(t testing.TB, command ...string) []string {
	t.Helper()
	args := slices.Concat(command, []string{r.Name, r.Chart, "--namespace", r.Namespace})
	for _, file := range r.Files {
		args = append(args, "--values", file)
	}
	if r.Values != "" {
		file := filepath.Join(t.TempDir(), "values.yaml")
		if err := os.WriteFile(file, []byte(r.Values), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--values", file)
	}
	return args
}

// programs are built once in a process.
var programs = map[Version]func() (string, error){
	V3: sync.OnceValues(func() (string, error) { return program(V3) }),
	V4: sync.OnceValues(func() (string, error) { return program(V4) }),
}

func program(v Version) (string, error) {
	if own := cmp.Or(os.Getenv("UNDERLAY_HELM_"+strings.ToUpper(string(v))), os.Getenv("UNDERLAY_HELM")); own != "" {
		return own, nil
	}
	return build(context.Background(), v)
}

// Program returns the path of a version's helm, for tests that run the commands of a guide.
func Program(v Version) (string, error) { return programs[v]() }

// Exec runs a command of helm against any cluster, and returns its output. An error has what helm says.
func Exec(t testing.TB, v Version, kubeconfig string, args ...string) (string, error) {
	t.Helper()
	out, err := run(t, v, kubeconfig, args...)
	return string(out), err
}

// Objects returns those of a manifest, as Rendered has them.
func Objects(t testing.TB, manifest string) []runtime.Object {
	t.Helper()
	return decode(t, manifest)
}

// patience bounds one command: none waits for pods.
const patience = 2 * time.Minute

// run runs helm with a home of its own and returns its standard output. An error has
// what it says on the other.
func run(t testing.TB, v Version, kubeconfig string, args ...string) ([]byte, error) {
	t.Helper()
	skip.Lab(t)
	path, err := programs[v]()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	home := t.TempDir()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), "HELM_CACHE_HOME="+home, "HELM_CONFIG_HOME="+home, "HELM_DATA_HOME="+home, "HELM_DRIVER=secret",
		"KUBECONFIG="+kubeconfig, "KUBECACHEDIR="+home)
	var output bytes.Buffer
	cmd.Stderr = &output
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(output.Bytes()))
	}
	return out, nil
}

// read reads the JSON form of a release.
func read(t testing.TB, out []byte) Rendered {
	t.Helper()
	var release struct {
		Manifest string
		Info     struct{ Notes string }
	}
	if err := json.Unmarshal(out, &release); err != nil {
		t.Fatalf("helm answers no release: %v: %s", err, out)
	}
	return Rendered{Objects: decode(t, release.Manifest), Notes: release.Info.Notes, Manifest: release.Manifest}
}

var strict = serializer.NewSerializerWithOptions(serializer.DefaultMetaFactory, scheme.Scheme, scheme.Scheme, serializer.SerializerOptions{Yaml: true, Strict: true})

func decode(t testing.TB, manifest string) []runtime.Object {
	t.Helper()
	var objects []runtime.Object
	documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(manifest)))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return objects
		}
		if err != nil {
			t.Fatal(err)
		}
		var content map[string]any
		if err := yaml.UnmarshalStrict(document, &content); err != nil {
			t.Fatalf("%v in\n%s", err, document)
		}
		if len(content) == 0 { // comments alone
			continue
		}
		object, _, err := strict.Decode(document, nil, nil)
		if runtime.IsNotRegisteredError(err) {
			object, err = &unstructured.Unstructured{Object: content}, nil
		}
		if err != nil {
			t.Fatalf("%v in\n%s", err, document)
		}
		objects = append(objects, object)
	}
}
