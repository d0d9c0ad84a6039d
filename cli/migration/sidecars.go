package migration

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
)

// knownSidecars are the sidecars that use only CSI or the metrics port, and so work with both upstream and Underlay.
var knownSidecars = []string{
	"csi-attacher", "csi-provisioner", "csi-resizer", "csi-snapshotter", "external-health-monitor",
	"node-driver-registrar", "livenessprobe", "liveness-probe", "kube-rbac-proxy",
}

// unknownSidecars returns the containers that run beside the program and are not among knownSidecars. Some distributions
// refer to images only by digest, so the container's name counts too.
func (w *Workload) unknownSidecars() []v1.Container {
	keepsRunning := func(c v1.Container) bool {
		return c.RestartPolicy != nil && *c.RestartPolicy == v1.ContainerRestartPolicyAlways
	}
	all := lists.Filter(w.Pod.InitContainers, keepsRunning)
	for i := range w.Pod.Containers {
		if c := &w.Pod.Containers[i]; !slices.Contains(w.Containers, i) && !w.Program.other().runs(&w.Pod, c) {
			all = append(all, *c)
		}
	}
	return slices.DeleteFunc(all, func(c v1.Container) bool {
		return slices.ContainsFunc(knownSidecars, func(name string) bool {
			return strings.Contains(imageName(c.Image), name) || strings.Contains(c.Name, name)
		})
	})
}
