package guide_test

import (
	"os/exec"
	"testing"

	"underlay/test/internal/guide"
)

// The controller manager runs only on nodes with the control plane's label, which a kubelet may not set.
func TestRegisterAgain_RestoresLabelsAndTaints(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip(err)
	}
	const node = `{"metadata": {"name": "cp", "labels": {
		"node-role.kubernetes.io/control-plane": "", "topology.example.org/rack": "a", "topology.kubernetes.io/zone": "old",
		"topology.cinder.csi.openstack.org/zone": "old", "topology.openstack.org/host-id": "1", "node.kubernetes.io/instance-type": "m1"}},
	"spec": {"taints": [
		{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}, {"key": "gpu", "value": "a", "effect": "NoExecute"},
		{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}, {"key": "node.cloudprovider.kubernetes.io/shutdown", "effect": "NoSchedule"}]}}`
	const want = `kubectl taint node cp --overwrite node-role.kubernetes.io/control-plane=:NoSchedule
kubectl taint node cp --overwrite gpu=a:NoExecute
kubectl label node cp --overwrite node-role.kubernetes.io/control-plane=
kubectl label node cp --overwrite topology.example.org/rack=a
`
	save := guide.Block(t, "troubleshoot-nodes-and-routes.md", "Register a node again", "node.json")
	shell := exec.CommandContext(t.Context(), "sh", "-ec", "kubectl() { echo '"+node+"'; }\n"+save+"cat restore-node.sh")
	shell.Dir = t.TempDir()
	if got, err := shell.CombinedOutput(); err != nil || string(got) != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
}
