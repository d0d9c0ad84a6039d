package guides

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/guide"
	"underlay/test/internal/sidecars"
	"underlay/test/internal/testcluster"
)

const (
	volumesPage = "how-to/use-volumes.md"
	backupsPage = "how-to/back-up-volumes.md"
	// backupExample is the title of backupsPage, whose first commands back up the PVC of volumesPage.
	backupExample = "Back up and restore volumes"
	zoneKey       = "topology.cinder.csi.openstack.org/zone"
)

// The driver's controller runs with the real sidecars and the real scheduler. Nothing is mounted: test/nodes does that.
func TestUseVolumes(t *testing.T) {
	skip.Large(t)
	w, prelude := newCluster(t)
	standInForKubelets(t, w, prelude)
	startDriver(t, w, prelude)

	volume := func(claim string, check func(simulator.VolumeState) bool) func(context.Context) bool {
		return func(context.Context) bool {
			return slices.ContainsFunc(w.Cloud.Volumes(), func(v simulator.VolumeState) bool {
				return v.Metadata["csi.storage.k8s.io/pvc/name"] == claim && v.Status == "in-use" && check(v)
			})
		}
	}
	follow(t, volumesPage, prelude, []step{
		{"Create a PVC", volume("data", func(v simulator.VolumeState) bool { return v.SizeGiB == 1 })},
		{"Resize or expand a PVC (volume expansion)", volume("data", func(v simulator.VolumeState) bool { return v.SizeGiB == 2 })},
		{"Change the volume type or metadata", volume("data", func(v simulator.VolumeState) bool { return v.Metadata["tier"] == "gold" })},
		{"Create a VolumeSnapshot", func(context.Context) bool {
			shell(t, prelude+"\n"+sections(t, backupsPage)[backupExample])
			return shell(t, prelude+"\nkubectl get volumesnapshots -o jsonpath='{.items[*].status.restoreSize}'") == "2Gi 2Gi"
		}},
		{"Restore a snapshot or backup", volume("restored", func(v simulator.VolumeState) bool { return v.SnapshotID != "" })},
		{"Clone a PVC", volume("clone", func(v simulator.VolumeState) bool { return v.SourceID != "" })},
		{"Clean up", func(context.Context) bool { return len(w.Cloud.Volumes()) == 0 }},
	})
	if unknown := shell(t, prelude+"\nkubectl get events --field-selector reason=UnknownParameter -o name"); unknown != "" {
		t.Errorf("an example has an unknown parameter: %s", unknown)
	}
}

// standInForKubelets registers the driver on the nodes, and ends the pods that are deleted.
func standInForKubelets(t *testing.T, w *testcluster.World, prelude string) {
	t.Helper()
	shell(t, prelude+"\nkubectl label nodes --all "+zoneKey+"=nova\n"+
		"kubectl annotate nodes --all volumes.kubernetes.io/controller-managed-attach-detach=true")
	for _, name := range []string{"node-1", "node-2"} {
		kubetest.Create(t, w.Client.StorageV1().CSINodes(), &storagev1.CSINode{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{
				{Name: "cinder.csi.openstack.org", NodeID: w.Member(name).ServerID, TopologyKeys: []string{zoneKey}},
			}},
		})
	}
	var ended sync.WaitGroup
	t.Cleanup(ended.Wait)
	ended.Go(func() {
		pods := w.Client.CoreV1().Pods(metav1.NamespaceDefault)
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(time.Second) {
			all, err := pods.List(ctx, metav1.ListOptions{})
			for i := 0; err == nil && i < len(all.Items); i++ {
				if pod := &all.Items[i]; pod.DeletionTimestamp != nil {
					err = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
				}
			}
		}
	})
}

// startDriver runs the containers of manifests/csi/controller.yaml as processes, and what they need of a cluster.
func startDriver(t *testing.T, w *testcluster.World, prelude string) {
	t.Helper()
	dir := t.TempDir()
	if err := sidecars.WriteDefinitions(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	shell(t, prelude+"\nkubectl apply -f manifests/csi/csi-driver.yaml -f manifests/csi/storage-classes.yaml -f '"+sidecars.Definitions(dir)+"'\n"+awaitDefinitions)
	kubeconfig := "--kubeconfig=" + w.Kubeconfig()
	run(t, kube.Scheduler, kubeconfig, "--secure-port=0", "--leader-elect=false")
	run(t, sidecars.SnapshotController, kubeconfig)

	manifest, err := os.ReadFile(filepath.Join(guide.Root, "manifests/csi/controller.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var deployment appsv1.Deployment
	if err := yaml.Unmarshal(manifest, &deployment); err != nil {
		t.Fatal(err)
	}
	local := strings.NewReplacer("/csi/csi.sock", filepath.Join(dir, "csi.sock"), "/etc/config/cloud.conf", w.CloudConfPath(),
		"$(CLUSTER_NAME)", "kubernetes", ":9808", "", "--leader-election", "--leader-election=false")
	for _, container := range deployment.Spec.Template.Spec.Containers {
		run(t, container.Name, append(strings.Fields(local.Replace(strings.Join(container.Args, " "))), kubeconfig)...)
	}
}

// run builds a program, and runs it until the test ends.
func run(t *testing.T, name string, args ...string) {
	t.Helper()
	path, err := build(t, name)
	if err != nil {
		t.Fatal(err)
	}
	start(t, kube.ProcessSpec{Name: name, Path: path, Args: args, Env: []string{"KUBECONFIG="}})
}

func build(t *testing.T, name string) (string, error) {
	t.Helper()
	switch {
	case name == kube.Scheduler:
		binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), name)
		return binaries[name], err
	case slices.Contains(sidecars.Names, name):
		return sidecars.Binary(t.Context(), name, func(progress string) { t.Log(progress) })
	default:
		return sandbox.BuildCommand(t.Context(), t.TempDir(), name)
	}
}
