package verify

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/lists"
	"underlay/pkg/migration"
)

// Image is an image with the probe.
type Image struct {
	Name string
	// Program is the path of the controller manager or of the CSI driver in it.
	Program    string
	PullPolicy v1.PullPolicy
	// PullSecrets are copied into the namespace of the run, and so are those of Account, which may be empty.
	PullSecrets []types.NamespacedName
	Account     types.NamespacedName
}

func pathOf(p migration.Program) string { return "/bin/" + string(p) }

// ImagesOf returns the images of workloads, which may be nil. Those that look like Underlay's come first, and otherwise
// the order stays.
func ImagesOf(workloads ...*migration.Running) []Image {
	workloads = lists.Filter(workloads, func(w *migration.Running) bool { return w != nil })
	var images []Image
	for _, w := range appendNew(lists.Filter(workloads, func(w *migration.Running) bool { return w.IsUnderlay("") }), workloads...) {
		c := w.Container()
		if slices.ContainsFunc(images, func(known Image) bool { return known.Name == c.Image }) {
			continue
		}
		image := Image{
			Name: c.Image, Program: pathOf(w.Program), PullPolicy: c.ImagePullPolicy,
			Account: types.NamespacedName{Namespace: w.Meta.Namespace, Name: w.Workload.Account()},
		}
		for _, secret := range w.Pod.ImagePullSecrets {
			image.PullSecrets = append(image.PullSecrets, types.NamespacedName{Namespace: w.Meta.Namespace, Name: secret.Name})
		}
		images = append(images, image)
	}
	return images
}

// ImagesNamed returns an image with each of the programs that it may have, the likelier first. It is pulled as the first
// of the cluster's images is, if there is one.
func ImagesNamed(name string, cluster []Image) []Image {
	var like Image
	if len(cluster) > 0 {
		like = cluster[0]
	}
	programs := []migration.Program{migration.ControllerManager, migration.Driver}
	if strings.Contains(name, "csi") {
		slices.Reverse(programs)
	}
	var images []Image
	for _, program := range programs {
		like.Name, like.Program, like.PullPolicy = name, pathOf(program), cmp.Or(like.PullPolicy, v1.PullIfNotPresent)
		images = append(images, like)
	}
	return images
}
