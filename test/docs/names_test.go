package docs_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec"
	volume "underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	"underlay/test/internal/manual"
)

// login completes an example that has only other sections.
const login = "[Global]\nauth-url=https://keystone.example.org/v3\napplication-credential-id=id\napplication-credential-secret=secret\n"

var (
	// prefixed matches the whole name of an annotation, also where JSONPath escapes its dots.
	prefixed = regexp.MustCompile(`(?:loadbalancer\\?\.openstack\\?\.org|service\.beta\.kubernetes\.io)/[\w.-]*\w`)
	forPort  = regexp.MustCompile(`^` + regexp.QuoteMeta(spec.Prefix) + `port\.[^.]+\.`)
	// keyWithValue matches a key of cloud.conf in a sentence. Only names with a hyphen are certain to be such keys.
	keyWithValue = regexp.MustCompile("`([a-z0-9]+(?:-[a-z0-9]+)+)=[^`]*`")
)

// isAnnotation reports whether Underlay reads or writes an annotation of a Service.
func isAnnotation(key string) bool {
	port := forPort.FindString(key)
	return slices.ContainsFunc(setting.Annotations, func(a setting.Annotation) bool {
		if port != "" {
			return a.PerPort && key == port+a.Name
		}
		return !a.OnlyPort && key == a.Key()
	})
}

func isKey(name string) bool {
	return slices.ContainsFunc(config.Sections(), func(s config.Section) bool {
		return slices.ContainsFunc(s.Keys, func(k config.Key) bool { return k.Name == name })
	})
}

func isParameter(kind, name string) bool {
	return slices.ContainsFunc(controller.Parameters, func(p controller.Parameter) bool {
		prefix, several := strings.CutSuffix(p.Name, "KEY")
		return p.On == kind && (p.Name == name || several && strings.HasPrefix(name, prefix))
	})
}

// unknownNames returns the annotations and keys in a page's text and code that Underlay does not know.
func (p page) unknownNames() []string {
	text := strings.Join(p.prose, "\n")
	var unknown []string
	for _, match := range keyWithValue.FindAllStringSubmatch(text, -1) {
		if !isKey(match[1]) {
			unknown = append(unknown, match[1])
		}
	}
	for _, b := range p.blocks {
		text += "\n" + strings.Join(b.lines, "\n")
	}
	for _, key := range prefixed.FindAllString(text, -1) {
		key = strings.ReplaceAll(key, `\`, "")
		if !isAnnotation(key) && key != string(readiness.Gate) {
			unknown = append(unknown, key)
		}
	}
	return unknown
}

// problemsOfCloudConf reads a whole file, or some sections of one. Sections may cause notes, as on-link always does.
func problemsOfCloudConf(text string) []config.Problem {
	whole := strings.Contains(text, "[Global]")
	if !whole {
		text = login + text
	}
	_, report := config.Read(strings.NewReader(text), "cloud.conf", config.Env{})
	return slices.DeleteFunc(report.Problems, func(p config.Problem) bool { return !whole && p.Severity == config.Note })
}

// checkManifest returns what Underlay would refuse or ignore in an object.
func checkManifest(object *unstructured.Unstructured) error {
	if object.GetKind() == "Service" {
		return checkService(object)
	}
	parameters, _, err := unstructured.NestedStringMap(object.Object, "parameters")
	problems := []error{err}
	for name := range parameters {
		if !isParameter(object.GetKind(), name) {
			problems = append(problems, fmt.Errorf("there is no parameter %s", name))
		}
	}
	for _, field := range [][]string{{"provisioner"}, {"driver"}, {"driverName"}, {"spec", "csi", "driver"}} {
		if name, found, _ := unstructured.NestedString(object.Object, field...); found && name != volume.DriverName {
			problems = append(problems, fmt.Errorf("there is no driver %s", name))
		}
	}
	return errors.Join(problems...)
}

func checkService(object *unstructured.Unstructured) error {
	service := &v1.Service{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, service); err != nil {
		return err
	}
	for key := range service.Annotations {
		if !isAnnotation(key) {
			return fmt.Errorf("there is no annotation %s", key)
		}
	}
	if allocates := service.Spec.AllocateLoadBalancerNodePorts; allocates == nil || *allocates {
		for i := range service.Spec.Ports { // as the API server gives them
			service.Spec.Ports[i].NodePort = 30000 + int32(i)
		}
	}
	conf, _ := config.Read(strings.NewReader(login), "cloud.conf", config.Env{})
	intent, err := spec.Read(spec.Input{Service: service, Config: conf.LoadBalancer, PodRoutes: true})
	return errors.Join(err, intent.HeldBack())
}

// TestNames_Known: an annotation or a key that is copied from any page has an effect.
func TestNames_Known(t *testing.T) {
	for _, p := range pages(t) {
		for _, name := range p.unknownNames() {
			ofOtherProvider := slices.ContainsFunc(spec.ProviderAnnotations, func(a spec.ProviderAnnotation) bool { return a.Key == name })
			if !ofOtherProvider || p.path != "docs/reference/annotations.md" {
				t.Errorf("%s: Underlay does not know %s", p.path, name)
			}
		}
	}
}

// TestExamplesOfCloudConf: what is shown as a cloud.conf, or as a part of one, has no problem at all.
func TestExamplesOfCloudConf(t *testing.T) {
	examples := map[string]string{"manifests/examples/cloud.conf": read(t, "manifests/examples/cloud.conf")}
	for _, p := range pages(t) {
		for i, b := range p.blocks {
			if b.language == "ini" {
				examples[fmt.Sprintf("%s, block %d", p.path, i)] = strings.Join(b.lines, "\n")
			}
		}
	}
	if len(examples) < 5 {
		t.Fatalf("found only %d examples", len(examples))
	}
	for name, text := range examples {
		if problems := problemsOfCloudConf(text); len(problems) != 0 {
			t.Errorf("%s: %v", name, problems)
		}
	}
}

// TestManifests_Understood: Underlay knows each annotation and parameter of the manual's manifests, and accepts the values
// of the annotations. test/e2e applies them.
func TestManifests_Understood(t *testing.T) {
	all := manual.Manifests(t, root)
	if len(all) < 30 {
		t.Fatalf("found only %d manifests", len(all))
	}
	for _, m := range all {
		if err := checkManifest(m.Unstructured); err != nil {
			t.Errorf("%s: %v", m, err)
		}
	}
}

// TestManifests_AsInTheirFiles: a page shows the objects that its commands apply from examples.
func TestManifests_AsInTheirFiles(t *testing.T) {
	for _, m := range manual.Manifests(t, root) {
		if m.File == "" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, m.File))
		if err != nil {
			t.Fatal(err)
		}
		objects, err := manual.Objects(string(text))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool { return reflect.DeepEqual(o, m.Unstructured) }) {
			t.Errorf("%s is not as in %s", m, m.File)
		}
	}
}

func TestChecksOfNames_FindMistakes(t *testing.T) {
	service := func(annotation string) string {
		return "apiVersion: v1\nkind: Service\nmetadata: {name: web, annotations: {" + annotation + "}}\nspec: {type: LoadBalancer, ports: [{port: 80}]}"
	}
	const class = "apiVersion: storage.k8s.io/v1\nkind: StorageClass\n"
	for want, text := range map[string]string{
		"keep-floating-ip":    service(spec.Prefix + `keep-floating-ip: "true"`),
		"x-forwarded-for":     service(`x-forwarded-for: "true"`),
		"timeout-client-data": service(spec.Prefix + "timeout-client-data: 60s"),
		"volumeType":          class + "parameters: {volumeType: ssd}",
		"incremental":         class + `parameters: {incremental: "true"}`,
		"cinder.example.org":  class + "provisioner: cinder.example.org",
	} {
		objects, err := manual.Objects(text)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkManifest(objects[0]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
	text := "Set `lb-provder=ovn` or `lb-provider=ovn`.\n```\nkubectl annotate service web " + spec.Prefix + "port.80.class=a\n```"
	if got, want := parse("a.md", text).unknownNames(), []string{"lb-provder", spec.Prefix + "port.80.class"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if len(problemsOfCloudConf("[Route]\nlb-provider=ovn")) == 0 {
		t.Error("a key in the wrong section is no problem")
	}
}
