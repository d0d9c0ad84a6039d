package distributions

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"
)

// distribution is one of testdata/distributions.yaml, which says what the fields mean.
type distribution struct {
	Name    string            `json:"name"`
	Files   []string          `json:"objects"`
	Host    map[string]string `json:"host"`
	Router  bool              `json:"router"`
	Allow   string            `json:"allow"`
	Private bool              `json:"private"`
	Read    string            `json:"read"`
	Owner   string            `json:"owner"`
	Image   string            `json:"image"`

	objects []runtime.Object
}

// strict refuses unknown and repeated fields.
var strict = json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme.Scheme, scheme.Scheme, json.SerializerOptions{Yaml: true, Strict: true})

// readDistributions reads all of testdata.
func readDistributions() ([]distribution, error) {
	list, err := os.ReadFile("testdata/distributions.yaml")
	if err != nil {
		return nil, err
	}
	var all []distribution
	if err := yaml.UnmarshalStrict(list, &all); err != nil {
		return nil, fmt.Errorf("testdata/distributions.yaml: %w", err)
	}
	for i := range all {
		for _, name := range all[i].Files {
			if err := all[i].read(filepath.Join("testdata", name+".yaml")); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// read adds the objects of a file. One that is there already is replaced.
func (d *distribution) read(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	documents := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(content)))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		object, _, err := strict.Decode(document, nil, nil)
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", path, err, document)
		}
		if i := slices.IndexFunc(d.objects, func(o runtime.Object) bool { return identity(o) == identity(object) }); i >= 0 {
			d.objects[i] = object
		} else {
			d.objects = append(d.objects, object)
		}
	}
}

// identity is what no two objects of a cluster share.
func identity(object runtime.Object) string {
	named, err := meta.Accessor(object)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%s %s/%s", reflect.TypeOf(object), named.GetNamespace(), named.GetName())
}

// workload is a Pod that a distribution runs, with one container of interest.
type workload struct {
	kind, namespace, name string
	pod                   v1.PodSpec
	container             v1.Container
}

func (w workload) String() string { return fmt.Sprintf("%s `%s/%s`", w.kind, w.namespace, w.name) }

// The three programs of a distribution.
var (
	controllerManager = program{"cloud-controller-manager", ""}
	csiController     = program{"cinder-csi", "Deployment"}
	csiNode           = program{"cinder-csi", "DaemonSet"}
)

// program is known by its image's name and, where that is not enough, by the kind of its workload.
type program struct{ image, kind string }

// find returns the workload that runs a program.
func (d *distribution) find(p program) (workload, error) {
	for _, object := range d.objects {
		var w workload
		switch o := object.(type) {
		case *appsv1.Deployment:
			w = workload{kind: "Deployment", namespace: o.Namespace, name: o.Name, pod: o.Spec.Template.Spec}
		case *appsv1.DaemonSet:
			w = workload{kind: "DaemonSet", namespace: o.Namespace, name: o.Name, pod: o.Spec.Template.Spec}
		default:
			continue
		}
		for _, w.container = range w.pod.Containers {
			if strings.Contains(w.container.Image, p.image) && cmp.Or(p.kind, w.kind) == w.kind {
				return w, nil
			}
		}
	}
	return workload{}, fmt.Errorf("%s deploys no %s %s", d.Name, p.kind, p.image)
}
