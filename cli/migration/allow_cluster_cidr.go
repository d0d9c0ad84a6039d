package migration

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	utilversion "k8s.io/apimachinery/pkg/util/version"

	"underlay/internal/text"
	"underlay/internal/version"
)

// kubespraySecret is the Secret with the cloud.conf of the controller manager that Kubespray installs.
const kubespraySecret = "external-openstack-cloud-config"

// AllowClusterCIDR returns the commands that make a controller manager run with --allow-cluster-cidr. They are only
// comments unless the tag of its image shows that it has the flag, because an image without the flag would not start.
func (w *Workload) AllowClusterCIDR(cidrs string) []text.Command {
	var lines []text.Command
	hasFlag := w.hasAllowClusterCIDR()
	if !hasFlag {
		lines = append(lines, "# the image must be an Underlay newer than v0.8.0, or the pods do not start with the flag")
	}
	release, namespace := w.helmRelease()
	manager, ownChart := w.Manager(""), w.Meta.Annotations[ownChartKey] != ""
	switch {
	case ownChart && hasFlag && release != "" && manager != nil && !manager.Reconciles:
		return []text.Command{
			text.Commandf("helm upgrade %s charts/openstack-cloud-controller-manager --namespace %s --reuse-values --set-literal cluster.allowCIDR=%s", release, namespace, cidrs),
			"# if you keep the values in a file, add cluster.allowCIDR there too",
		}
	case ownChart:
		return append(lines, text.Commandf("# set cluster.allowCIDR to %s in the values of the chart, and apply them", cidrs))
	case slices.ContainsFunc(w.Pod.Volumes, func(v v1.Volume) bool { return v.Secret != nil && v.Secret.SecretName == kubespraySecret }):
		return append(lines, "# add this to the Kubespray inventory, and run Kubespray:",
			text.Commandf("#   external_openstack_cloud_controller_extra_args: {allow-cluster-cidr: %s}", text.Command(`"`+cidrs+`"`)))
	case hasFlag && manager == nil && w.Movable() && w.takesArgs():
		patch := fmt.Sprintf(`[{"op":"add","path":"/spec/template/spec/containers/%d/args/-","value":"--allow-cluster-cidr=%s"}]`, w.Containers[0], cidrs)
		return []text.Command{
			text.Commandf("kubectl -n %s patch %s --type json -p %s", w.Meta.Namespace, strings.ToLower(w.Kind)+"/"+w.Meta.Name, patch),
			"# add the flag to your manifest too",
		}
	}
	return append(lines, text.Commandf("# add --allow-cluster-cidr=%s to the arguments of %s, in the place where it is defined", cidrs, w.Meta.Name))
}

// hasAllowClusterCIDR reports whether the image's tag is a release of Underlay with that flag. The tags of
// cloud-provider-openstack begin with v1.
func (w *Workload) hasAllowClusterCIDR() bool {
	_, tag := splitImage(w.Container().Image)
	tag, _, _ = strings.Cut(tag, "@")
	release, err := utilversion.ParseGeneric(tag)
	return err == nil && release.AtLeast(utilversion.MajorMinor(0, 9)) && (release.Major() == 0 || tag == version.Get())
}

// takesArgs reports whether a word that is appended to the container's args reaches the program as a flag. That is not
// so if a shell starts the program.
func (w *Workload) takesArgs() bool {
	c := w.Container()
	return len(c.Args) > 0 && !slices.ContainsFunc(slices.Concat(c.Command, c.Args), func(word string) bool { return strings.Contains(word, " ") })
}
