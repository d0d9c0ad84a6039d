package verify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/cli/migration"
	"underlay/internal/lists"
	"underlay/internal/text"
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

// errImageTooOld means that a probe has ignored a part of its task, because it is from a release without that part.
var errImageTooOld = errors.New("the image is too old")

// imageTooOld returns the error for a node whose probe cannot perform an action that a check needs.
func (r *run) imageTooOld(n *node, action string) error {
	return fmt.Errorf("%w: the probe in %s cannot %s", errImageTooOld, r.Images[n.imageIndex].Name, action)
}

// imageTooOldFinding returns the cause and the fix of errImageTooOld.
func imageTooOldFinding() Finding {
	return Finding{Reason: ImageUnusable,
		Cause: "The probes' image is from an older release of Underlay, which cannot run this check.",
		Fix:   []text.Command{"# upgrade Underlay in the cluster, or name an image of this command's release with --image IMAGE"}}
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
