package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/terminal"
	shared "underlay/test/internal/testcluster"
)

// startDriver runs the CSI controller without its sidecars, and returns once it has read cloud.conf.
func (c *cluster) startDriver() *kube.Process {
	dir := c.t.TempDir()
	path, err := sandbox.BuildCommand(c.t.Context(), dir, "cinder-csi-plugin")
	if err != nil {
		c.t.Fatal(err)
	}
	socket := filepath.Join(dir, "csi.sock")
	driver, err := kube.StartProcess(c.t.Context(), kube.ProcessSpec{
		Name: "driver", Path: path, Env: []string{"KUBECONFIG=" + c.Kubeconfig()}, LogFile: filepath.Join(dir, "log"),
		Args: []string{"--endpoint=unix://" + socket, "--cloud-config=" + c.CloudConfPath(), "--provide-node-service=false"},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(driver.Kill)
	c.Until(time.Minute, "the driver serves", func(context.Context) bool { _, err := os.Stat(socket); return err == nil })
	return driver
}

// An edit of cloud.conf and an annotation without its prefix have no effect, and the running programs and the tool say so.
func TestEdits_NotSilent(t *testing.T) {
	skip.Large(t)
	w := newCluster(t, sandbox.Options{NodeGrace: 10 * time.Minute, Heartbeat: 10 * time.Second})
	w.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	shell := terminal.New(t, w.World)
	shell.AddDeployment()
	manager, driver := w.Lead(quick...), w.startDriver()
	w.JoinAll(1, 2)
	w.Serve("web", nil, shared.TCP(80))
	w.Address("web")
	prints := func(command, text string, want bool) {
		t.Helper()
		var out string
		defer func() { t.Logf("%s\n%s", command, out) }()
		w.Until(2*time.Minute, command+" and "+text, func(context.Context) bool {
			out = shell.Run(command + " --timeout 1m --cloud-config " + w.CloudConfPath())
			return strings.Contains(strings.Join(strings.Fields(out), " "), text) == want
		})
	}

	shell.Run("kubectl annotate service web keep-floatingip=true")
	prints("underlay explain web", "it may mean loadbalancer.openstack.org/keep-floatingip", true)
	shell.Run("kubectl annotate service web keep-floatingip-")
	prints("underlay explain web", "keep-floatingip", false)

	if err := w.WriteCloudConf(w.CloudConf() + "\n[LoadBalancer]\nmonitor-delay=77s\ncreate-monitor=true\n[BlockStorage]\nignore-volume-az=true\n"); err != nil {
		t.Fatal(err)
	}
	prints("underlay explain web", "[LoadBalancer] create-monitor", true)
	prints("underlay explain", "[BlockStorage] ignore-volume-az", true)
	prints("underlay status", "docs/how-to/change-cloud-conf.md", true)
	events, err := w.Client.CoreV1().Events("").List(t.Context(), metav1.ListOptions{FieldSelector: "reason=RestartNeeded,type=Warning"})
	if err != nil || len(events.Items) != 2 || strings.Contains(events.Items[0].Message+events.Items[1].Message, "77") {
		t.Errorf("want one warning of each program, without values; got %v, %v", events, err)
	}

	for _, process := range []*kube.Process{manager.Process, driver} {
		if err := process.Stop(sandbox.StopGrace); err != nil {
			t.Fatal(err)
		}
	}
	w.Lead(quick...)
	w.Until(2*time.Minute, "the edit is applied", func(context.Context) bool { return w.Cloud.LoadBalancers()[0].Pools[0].Monitor != nil })
	prints("underlay explain", "Restart", false)
}

// A claim is deleted under its pod, and made again: the two printed fixes keep its volume.
func TestExplain_KeepsVolumeOfDeletedClaim(t *testing.T) {
	skip.Large(t)
	w := newCluster(t, sandbox.Options{NodeGrace: 10 * time.Minute, Heartbeat: 10 * time.Second})
	shell := terminal.New(t, w.World)
	shell.AddDeployment()
	w.Lead(quick...)
	w.JoinAll(1, 1)
	id := w.Cloud.AddVolume(simulator.VolumeSpec{Name: "data"})
	const size = "storageClassName: '', accessModes: [ReadWriteOnce], "
	create := func(manifest string) { shell.Run("kubectl create -f - <<'END'\napiVersion: v1\n" + manifest + "\nEND") }
	claim := "kind: PersistentVolumeClaim\nmetadata: {name: data}\nspec: {" + size + "volumeName: disk, resources: {requests: {storage: 1Gi}}}"
	bound := "kubectl wait pvc/data --for=jsonpath='{.status.phase}'=Bound --timeout=2m"
	create("kind: PersistentVolume\nmetadata: {name: disk}\nspec: {" + size +
		"persistentVolumeReclaimPolicy: Delete, capacity: {storage: 1Gi}, csi: {driver: " + cinder + ", volumeHandle: " + id + "}}")
	create(claim)
	shell.Run(bound)
	create("kind: Pod\nmetadata: {name: db}\nspec: {nodeName: node-1, containers: [{name: db, image: example.org/db}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}")

	shell.Run("kubectl delete pvc data --wait=false")
	shell.Run(shell.Run("underlay explain pvc/data --timeout 1m | grep Retain")) // not the first fix: nothing here attaches the volume
	shell.Run("kubectl delete pod db --force; kubectl delete pvc data --ignore-not-found; kubectl wait pv/disk --for=jsonpath='{.status.phase}'=Released --timeout=2m")
	create(claim)
	t.Log(shell.Run("underlay explain pvc/data --timeout 1m"))
	shell.Fix("pvc/data", "claimRef")
	shell.Run(bound)
}
