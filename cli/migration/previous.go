package migration

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// previousKey is the annotation of a workload that was moved. It is written together with the
// image, so that no crash leaves one without the other. Helm and kubectl apply leave it when they rewrite the workload.
const previousKey = "underlay/moved-from"

// Previous is the state of a workload before it was moved.
type Previous struct {
	Program Program `json:"program"`
	// InProgress is true until the new Pods are confirmed to work.
	InProgress bool        `json:"underway,omitempty"`
	Containers []container `json:"containers"`
	// MovedTo is the image that the move wrote. Sidecars are the other containers of the Pod. The records of earlier
	// releases have neither.
	MovedTo  string   `json:"movedTo,omitempty"`
	Sidecars []string `json:"sidecars,omitempty"`
}

// previousOf reads the annotation; nil where there is none that can be read.
func previousOf(meta *metav1.ObjectMeta) *Previous {
	m := &Previous{}
	if err := json.Unmarshal([]byte(meta.Annotations[previousKey]), m); err != nil || len(m.Containers) == 0 {
		return nil
	}
	return m
}

// Previous returns the state of the workload before it was moved, or nil if it was not moved or has since been reverted
// externally.
func (w *Workload) Previous() *Previous {
	previous := previousOf(&w.Meta)
	if previous == nil {
		return nil
	}
	for _, before := range previous.Containers {
		if now := w.named(before.Name); now != nil && !previous.isOldProgram(now.Image, before.Image) {
			return previous
		}
	}
	return nil
}

// oldVersion matches the tags of kubernetes/cloud-provider-openstack, which are versions of Kubernetes.
var oldVersion = regexp.MustCompile(`^v?1\.\d\d\.\d+(@|$)`)

// isOldProgram reports whether an image is the one of before, or another version of it.
func (p *Previous) isOldProgram(image, before string) bool {
	repository, tag := splitImage(image)
	oldRepository, _ := splitImage(before)
	otherVersion := repository == oldRepository && oldVersion.MatchString(tag) && image != p.MovedTo
	return image == before || otherVersion
}

// Rewritten returns why the Pod of a moved workload is no longer one in which the old program would run, or "". That
// is so after an upgrade to Underlay's chart. Another version of Underlay's image, or another flag, is no such change.
func (w *Workload) Rewritten() string {
	previous := w.Previous()
	if previous == nil {
		return ""
	}
	for _, name := range previous.Sidecars {
		if w.named(name) == nil {
			return "it no longer has the container " + name
		}
	}
	for _, before := range previous.Containers {
		now := w.named(before.Name)
		how, _ := w.Program.read(words{command: before.Command, args: before.Args}) // a script is not direct
		leftWithoutCommand := len(before.Command) == 0 && how.direct
		if now == nil || leftWithoutCommand && len(now.Command) > 0 {
			return "its container " + before.Name + " is redefined"
		}
		for _, name := range before.Variables {
			if !slices.ContainsFunc(now.Env, func(variable v1.EnvVar) bool { return variable.Name == name }) {
				return "it no longer has the variable " + name
			}
		}
	}
	return ""
}

// usedVariables returns the variables of a container that its command and arguments refer to.
func usedVariables(c *v1.Container) []string {
	var names []string
	line := strings.Join(wordsOf(c).all(), " ")
	for _, variable := range c.Env {
		if strings.Contains(line, variable.Name) {
			names = append(names, variable.Name)
		}
	}
	return names
}

// sidecars returns the names of the containers that do not run the program.
func (w *Workload) sidecars() []string {
	var names []string
	for i := range w.Pod.Containers {
		if !slices.Contains(w.Containers, i) {
			names = append(names, w.Pod.Containers[i].Name)
		}
	}
	return names
}

// named returns the container of a name, or nil.
func (w *Workload) named(name string) *v1.Container {
	if at := slices.IndexFunc(w.Pod.Containers, func(c v1.Container) bool { return c.Name == name }); at >= 0 {
		return &w.Pod.Containers[at]
	}
	return nil
}

// containers returns those that run the program.
func (w *Workload) containers() []container {
	var all []container
	for _, at := range w.Containers {
		all = append(all, containerOf(&w.Pod.Containers[at]))
	}
	return all
}

// remembered are the containers that the previous state names.
func remembered(spec *v1.PodSpec, previous *Previous) []int {
	var all []int
	for i := range spec.Containers {
		for _, c := range previous.Containers {
			if c.Name == spec.Containers[i].Name {
				all = append(all, i)
			}
		}
	}
	return all
}
