package charts_test

import (
	"strings"
	"testing"

	"underlay/cli/migration"
	"underlay/test/internal/helm"
)

// TestUpgrade_RefusesFlagThatAMoveRemoved: the values still have it, and the program would not start.
func TestUpgrade_RefusesFlagThatAMoveRemoved(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	const values = "controllerExtraArgs: [--experimental=1, --kube-api-qps=5]"
	release := installed(t, cluster, controllerRelease(values), "moved")
	defer cluster.Uninstall(t, release)
	const repository, tag = "registry.example.com/ccm", "stable"
	found, err := migration.Search(t.Context(), cluster.Client)
	if err != nil || len(found.Workloads) != 1 {
		t.Fatalf("got %v, %v, want one workload", found, err)
	}
	running, _ := found.Workloads[0].Open(t.Context(), cluster.Client) // its flags are known all the same
	if err := running.Move(t.Context(), cluster.Client, running.Change(repository+":"+tag)); err != nil {
		t.Fatal(err)
	}
	image := "--set=image.repository=" + repository + ",image.tag=" + tag
	_, err = cluster.Try(t, release, "upgrade", image, "--reset-then-reuse-values")
	refused(t, err, "does not have the flag --experimental")
	release.Values = "controllerExtraArgs: [--kube-api-qps=5]"
	hasTexts(t, "the upgrade", cluster.Upgrade(t, release, image), "--kube-api-qps=5")
}

// TestSidecars_RemovedGates: a sidecar exits on a gate that its version has removed.
func TestSidecars_RemovedGates(t *testing.T) {
	const gates = `
csi:
  provisioner: {extraArgs: ["--feature-gates=HonorPVReclaimPolicy=true,CrossNamespaceVolumeDataSource=true"]}
  resizer: {extraArgs: [--feature-gates=RecoverVolumeExpansionFailure=true]}`
	rendered := helm.Render(t, driverRelease(gates))
	controller, _ := driverPods(t, rendered.Objects)
	var args []string
	for _, c := range controller.Containers {
		args = append(args, c.Args...)
	}
	all := strings.Join(args, " ")
	same(t, "flags with gates", strings.Count(all, "feature-gates"), 1)
	same(t, "another gate stays", strings.Contains(all, " --feature-gates=CrossNamespaceVolumeDataSource=true "), true)
	same(t, "notes", strings.Count(rendered.Notes, "no longer has the feature gate"), 2)

	older := helm.Render(t, driverRelease(gates), "--set=csi.provisioner.image.tag=v5.3.0,csi.resizer.image.tag=v1.14.0")
	hasTexts(t, "older sidecars", older, "HonorPVReclaimPolicy=true", "RecoverVolumeExpansionFailure=true")
}

func TestSidecars_RetryInterval(t *testing.T) {
	controller, _ := driverPods(t, helm.Render(t, driverRelease(`
csi:
  provisioner: {extraArgs: [--retry-interval-max=2m]}
  snapshotter: {image: {tag: v4.1.1}}`)).Objects)
	last := map[string]string{}
	for _, c := range controller.Containers {
		for _, arg := range c.Args {
			if value, found := strings.CutPrefix(arg, "--retry-interval-max="); found {
				last[c.Name] = value
			}
		}
	}
	same(t, "longest pauses", last, map[string]string{"csi-provisioner": "2m", "csi-attacher": "15s", "csi-resizer": "30s"})
}
