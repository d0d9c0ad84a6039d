package migration

import (
	"cmp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/text"
)

// Manager is the tool that manages a workload and would restore its previous image.
type Manager struct {
	// Name is what it is, with its object: "Helm release cloud/occm".
	Name string
	// Reconciles is true if the tool watches the workload and reverts changes.
	Reconciles bool
	// Advice describes how to make the image change permanent. It may be a command.
	Advice string
}

// mark is a label or annotation that a tool uses to identify its objects. In advice, VALUE is its value and IMAGE is
// the new image.
type mark struct {
	key, name string
	atOnce    bool
	advice    string
}

// marks are checked in this order. Tools that apply objects on behalf of other tools come last.
var marks = []mark{
	{"argocd.argoproj.io/tracking-id", "Argo CD application", true, "set the image IMAGE in the application's source"},
	{"argocd.argoproj.io/instance", "Argo CD application", true, "set the image IMAGE in the application's source"},
	{"helm.toolkit.fluxcd.io/name", "Flux HelmRelease", true, "write the chart and the values of the command below into the HelmRelease: HELM"},
	{"kustomize.toolkit.fluxcd.io/name", "Flux Kustomization", true, "set the image IMAGE in the files that the Kustomization applies"},
	{"resources.gardener.cloud/origin", "Gardener's resource manager", true, "set the image IMAGE in the image vector of the extension for OpenStack"},
	{"projectsveltos.io/owner-name", "Sveltos profile", true, "set the image IMAGE in the resources that the profile deploys"},
	{"projectsveltos.io/reference-name", "Sveltos profile", true, "set the image IMAGE in the resources that the profile deploys"},
	{"juju.io/application", "charm", true, "set the charm's image registry and release, or remove the relation that deploys it"},
	{"app.juju.is/created-by", "charm", true, "set the charm's image registry and release, or remove the relation that deploys it"},
	{"addonmanager.kubernetes.io/mode", "addon manager", true, "set the image IMAGE in its file on the control-plane nodes"},
	{"addon.kops.k8s.io/name", "kops addon", false, "set IMAGE in the cluster's spec: cloudControllerManager.image, or a manifest of your own among its addons"},
	{"k8s-addon", "kops addon", false, "set IMAGE in the cluster's spec: cloudControllerManager.image, or a manifest of your own among its addons"},
	{"meta.helm.sh/release-name", "Helm release", false, "HELM"},
	{"objectset.rio.cattle.io/owner-name", "addon of k3s or RKE2", false, "set the image IMAGE in its file in the folder server/manifests of each server"},
}

// openShift is the prefix of the namespaces that OpenShift's operators manage.
const openShift = "openshift-"

// Manager returns the tool that would revert the workload, or nil if none is known.
func (w *Workload) Manager(image string) *Manager {
	if owner := metav1.GetControllerOfNoCopy(&w.Meta); owner != nil {
		return &Manager{Name: owner.Kind + " " + owner.Name, Reconciles: true, Advice: "set the image " + image + " in " + owner.Kind + " " + owner.Name + ", or stop its controller"}
	}
	for _, m := range marks {
		value := cmp.Or(w.Meta.Annotations[m.key], w.Meta.Labels[m.key])
		if value == "" || m.key == "addonmanager.kubernetes.io/mode" && value != "Reconcile" {
			continue
		}
		value, _, _ = strings.Cut(value, ":") // a tracking-id names the object, too
		advice := strings.NewReplacer("IMAGE", image, "HELM", w.helm(image)).Replace(m.advice)
		return &Manager{Name: m.name + " " + text.Short(value), Reconciles: m.atOnce, Advice: advice}
	}
	if strings.HasPrefix(w.Meta.Namespace, openShift) {
		return &Manager{Name: "operator of OpenShift", Reconciles: true, Advice: "the operator takes its images from the release: it must be set to Unmanaged first"}
	}
	if by := w.Meta.Labels["app.kubernetes.io/managed-by"]; by != "" {
		return &Manager{Name: by, Advice: "set the image " + image + " where " + by + " defines the old one"}
	}
	return nil
}

// splitImage splits an image into the repository and the tag with its digest.
func splitImage(image string) (repository, tag string) {
	slash := strings.LastIndexByte(image, '/')
	if colon := strings.IndexAny(image[slash+1:], ":@"); colon >= 0 {
		return image[:slash+1+colon], image[slash+2+colon:]
	}
	return image, "latest"
}
