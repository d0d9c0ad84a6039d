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

// Image is a container image that contains the probe.
type Image struct {
	Name string
	// Program is the path, in the image, of the controller manager or the CSI driver. Both can run as the probe.
	Program    string
	PullPolicy v1.PullPolicy
	// PullSecrets are copied into the run's namespace. If Account names a ServiceAccount, its pull secrets are copied
	// too.
	PullSecrets []types.NamespacedName
	Account     types.NamespacedName
}

func programPath(p migration.Program) string { return "/bin/" + string(p) }

// ImagesOf returns the images of the workloads, and skips nil workloads. Images that look like Underlay's come first, and
// otherwise the order is kept.
func ImagesOf(workloads ...*migration.Running) []Image {
	workloads = lists.Filter(workloads, func(w *migration.Running) bool { return w != nil })
	var images []Image
	for _, w := range appendNew(lists.Filter(workloads, func(w *migration.Running) bool { return w.IsUnderlay("") }), workloads...) {
		c := w.Container()
		if slices.ContainsFunc(images, func(known Image) bool { return known.Name == c.Image }) {
			continue
		}
		image := Image{
			Name: c.Image, Program: programPath(w.Program), PullPolicy: c.ImagePullPolicy,
			Account: types.NamespacedName{Namespace: w.Meta.Namespace, Name: w.Workload.Account()},
		}
		for _, secret := range w.Pod.ImagePullSecrets {
			image.PullSecrets = append(image.PullSecrets, types.NamespacedName{Namespace: w.Meta.Namespace, Name: secret.Name})
		}
		images = append(images, image)
	}
	return images
}

// ImagesNamed returns one Image for each program that the named image may contain, the more likely program first.
// cluster has the images that the cluster already runs. The results take their pull policy and pull secrets from
// cluster[0], if it exists.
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
		like.Name, like.Program, like.PullPolicy = name, programPath(program), cmp.Or(like.PullPolicy, v1.PullIfNotPresent)
		images = append(images, like)
	}
	return images
}
