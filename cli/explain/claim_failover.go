package explain

import (
	"slices"
	"strings"
	"time"

	"underlay/internal/advice"
	"underlay/internal/nodestate"
	"underlay/internal/text"
)

// outOfServiceFix returns the lines that add the out-of-service taint, which releases a node's volumes. For a server
// that is running or can resume it returns only a comment, because that server could lose its disks while it writes.
func (f *claimFacts) outOfServiceFix(node, status string) []text.Command {
	const manual = "docs/how-to/troubleshoot-volumes.md#pod-stuck-in-terminating-on-a-notready-node"
	if !nodestate.ServerStopped(status) {
		return []text.Command{"# to move its volumes to another node, see " + manual}
	}
	target := f.target()
	target.RepairedAutomatically = status == "SHUTOFF" && f.controller.failsOver()
	return advice.NewRepair("give node "+node+" the out-of-service taint if its server should stay off",
		text.Commandf("kubectl taint nodes %s node.kubernetes.io/out-of-service=nodeshutdown:NoExecute --overwrite", node),
		"all pods of the node are deleted, and it gets no new ones until you remove the taint", manual).
		Requires("# only if the server should stay off:").Lines(target)
}

// failsOver reports whether the program is seen to run with --node-failover-grace-period. If it then holds a failover
// back, its event on the node has the command.
func (p program) failsOver() bool {
	if p.workload == nil || p.workload.Ready == 0 || len(p.workload.Containers) == 0 {
		return false
	}
	container := p.workload.Container()
	words := strings.Fields(strings.ReplaceAll(strings.Join(slices.Concat(container.Command, container.Args), " "), "=", " "))
	var grace time.Duration
	for i := 1; i < len(words); i++ {
		if words[i-1] == "--node-failover-grace-period" {
			grace, _ = time.ParseDuration(words[i]) // 0 if it is invalid
		}
	}
	return grace > 0
}
