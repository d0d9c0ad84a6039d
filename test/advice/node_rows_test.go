package advice

import (
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// statusRows are for what `underlay status` and `underlay explain` print about servers and volumes.
var statusRows = []row{
	{name: "server deleted, node still Ready", says: "Underlay releases its volumes", create: func(w *world) problem {
		w.deleteDatabaseServer(0)
		return w.databaseOutage()
	}},
	{name: "server deleted, node just unreachable", says: "Underlay releases its volumes", create: func(w *world) problem {
		w.deleteDatabaseServer(nodeGracePeriod + tick)
		return w.databaseOutage()
	}},
	{name: "server deleted, replacement pod waits", says: "Underlay releases its volumes", create: func(w *world) problem {
		w.deleteDatabaseServer(0)
		w.addPod("db-1", secondNode)
		return w.databaseOutage()
	}},
	{name: "server deleted, Underlay does not act", says: "has not released", steps: []string{"kubectl taint nodes"}, create: func(w *world) problem {
		w.deleteDatabaseServer(2 * time.Minute)
		return problem{message: w.withManual(w.onlyCause), ended: w.databaseRuns}
	}},
	{name: "server deleted, node out of service", says: "has the out-of-service taint", create: func(w *world) problem {
		w.deleteDatabaseServer(2 * time.Minute)
		w.kubectl("taint nodes worker-0 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
		return w.databaseOutage()
	}},
	{name: "server without volumes deleted", says: "Underlay removes a node", inUse: true, create: func(w *world) problem {
		w.startManager()
		w.cloud.DeleteServer(w.second)
		return problem{message: w.onlyCause, ended: func() bool { return w.node(secondNode) == nil }, noChoice: true}
	}},
	{name: "server and Node deleted, pod remains", says: "node was removed", create: func(w *world) problem {
		w.deleteDatabaseServer(0)
		w.kubectl("delete node " + firstNode)
		return w.databaseOutage()
	}},
	{name: "server and Node deleted, pod replaced", says: "node was removed", create: func(w *world) problem {
		w.deleteDatabaseServer(0)
		w.kubectl("delete node " + firstNode)
		w.pass(orphanedPodWait + tick)
		return w.databaseOutage()
	}},
	{name: "Node deleted, server still has the volume", says: "node was removed", create: func(w *world) problem {
		w.startDatabase()
		w.kubectl("delete node " + firstNode)
		w.pass(orphanedPodWait + tick)
		return w.databaseOutage()
	}},
	{name: "server stopped", steps: []string{"kubectl taint nodes"}, create: func(w *world) problem {
		w.startDatabase()
		w.cloud.SetServerStatus(w.first, "SHUTOFF")
		w.pass(nodeGracePeriod + tick)
		return problem{message: w.explainClaim, ended: w.databaseRuns, noChoice: true}
	}},
	{name: "hypervisor powered off", steps: []string{"server evacuate", "start the server if", "server start"}, create: func(w *world) problem {
		w.startDatabase()
		w.cloud.SetComputeServiceDown(w.first, true)
		w.cloud.SetHostStatus(w.first, "UNKNOWN", true)
		w.kubernetes.poweredOff = w.first
		w.pass(nodeGracePeriod + tick)
		p := w.databaseOutage()
		p.byHand = map[string]func(){"start the server if": func() { w.kubernetes.poweredOff = "" }}
		return p
	}},
	{name: "server rebuilt", says: "register again", steps: registerAgainSteps, create: func(w *world) problem {
		p := w.rebuiltServer()
		p.message = w.withManual(w.onlyCause)
		return p
	}},
	{name: "detached manually, another pod is not scheduled", says: "detached manually", steps: []string{"delete pod "}, create: func(w *world) problem {
		w.startDatabase()
		w.addPod("db-1", "")
		w.run("openstack server remove volume " + w.first + " " + w.volume)
		time.Sleep(tick)
		return w.databaseOutage()
	}},
	{name: "ReadOnlyMany on two nodes", says: "multiattach", create: func(w *world) problem {
		w.startDatabase()
		kubetest.Update(w.t, w.api.CoreV1().PersistentVolumes(), volumeName, func(pv *v1.PersistentVolume) {
			pv.Spec.AccessModes = []v1.PersistentVolumeAccessMode{v1.ReadOnlyMany}
		})
		w.requestOnSecondNode()
		return w.databaseOutage()
	}},
	{name: "Kubernetes has yet to detach it from another node", says: "Kubernetes detaches it", create: func(w *world) problem {
		w.startDatabase()
		w.must(w.api.CoreV1().Pods(namespace).Delete(w.t.Context(), databasePod, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
		w.listVolumes(firstNode, false)
		time.Sleep(time.Minute)
		w.requestOnSecondNode()
		return w.databaseOutage()
	}},
	{name: "another node has mounted it through a second PersistentVolume", says: "Kubernetes detaches it", create: func(w *world) problem {
		w.addClaim()
		w.attach()
		w.listVolumes(firstNode, true)
		w.requestOnSecondNode()
		return w.databaseOutage()
	}},
	{name: "a pod on another node has it without a VolumeAttachment", says: "Kubernetes detaches it", create: func(w *world) problem {
		w.addClaim()
		w.attach()
		w.addPod(databasePod, firstNode)
		w.addAttachment(secondNode)
		return w.databaseOutage()
	}},
	{name: "attached manually to another node", says: "attached to another one", steps: []string{"server remove volume"}, create: func(w *world) problem {
		w.cloud.AttachVolumeOutOfBand(w.second, w.volume)
		w.deployDatabase()
		w.pass(tick)
		return w.databaseOutage()
	}},
	{name: "attached to a deleted server", says: "Cinder still has its attachment", steps: []string{"volume attachment delete"}, create: func(w *world) problem {
		old := w.cloud.Boot("old").ID
		w.cloud.AttachVolumeOutOfBand(old, w.volume)
		w.orphanAttachment(old)
		w.deployDatabase()
		w.pass(tick)
		return w.databaseOutage()
	}},
	{name: "failed resize under a running pod", says: "failed in Cinder", steps: []string{"volume set --state"}, create: func(w *world) problem {
		w.startDatabase()
		w.keep("the database", w.databaseRuns)
		w.cloud.SetVolumeStatus(w.volume, "error_extending")
		return problem{message: w.onlyCause, ended: func() bool { return w.cloud.Volume(w.volume).Status == "in-use" }, noChoice: true}
	}},
}

func (w *world) reader() *explain.Reader {
	client := cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{MaxAttempts: 1})
	return &explain.Reader{
		Kubernetes: w.api, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}), Config: cloudtest.Config(w.t, w.cloud, manageGroups...),
		ClusterName: clusterName, NoElection: true, OnlyAPIs: true,
	}
}

// onlyCause returns the cluster's finding about servers and volumes, or "". One outage must not have several.
func (w *world) onlyCause() string {
	overview, err := w.reader().Cluster(w.t.Context())
	w.must(err)
	findings := slices.DeleteFunc(overview.Findings, func(f explain.Finding) bool {
		return !slices.Contains([]string{"server", "attachment", "VolumeAttachment", "volume", "mount"}, f.Hop)
	})
	if len(findings) == 0 {
		return ""
	}
	if len(findings) > 1 {
		w.t.Fatalf("got %+v, want one cause", findings)
	}
	return findings[0].Cause + "\n" + strings.Join(findings[0].Fix, "\n")
}

// brokenHop returns the cause and the fix of a chain, or "".
func (w *world) brokenHop(chain *explain.Chain, err error) string {
	if w.must(err); chain.Broken == "" {
		return ""
	}
	return chain.BrokenHop().Cause + "\n" + strings.Join(chain.BrokenHop().Fix, "\n")
}

func (w *world) explainClaim() string {
	return w.brokenHop(w.reader().Claim(w.t.Context(), namespace, claimName))
}

func (w *world) databaseOutage() problem {
	return problem{message: w.onlyCause, ended: w.databaseRuns, noChoice: true}
}

// deleteDatabaseServer starts the database, deletes its server, and lets some time pass.
func (w *world) deleteDatabaseServer(wait time.Duration) {
	w.startDatabase()
	w.cloud.DeleteServer(w.first)
	w.pass(wait)
}

// requestOnSecondNode adds a waiting pod with a VolumeAttachment that fails.
func (w *world) requestOnSecondNode() {
	time.Sleep(tick)
	w.addPod("db-1", secondNode)
	w.addAttachment(secondNode)
	kubetest.Update(w.t, w.api.StorageV1().VolumeAttachments(), "csi-"+secondNode, func(a *storagev1.VolumeAttachment) {
		a.Status.AttachError = &storagev1.VolumeError{Message: "the volume is attached to another server"}
	})
}

var registerAgainSteps = []string{"kubectl drain", "repeat until", "kubectl delete node", "kubectl delete pods", "restart kubelet"}

// rebuiltServer is the database's node with the provider ID of a previous server. The problem has no message.
func (w *world) rebuiltServer() problem {
	nodes := w.api.CoreV1().Nodes()
	kubetest.Recreate(w.t, nodes, firstNode, func(n *v1.Node) { n.Spec.ProviderID = "openstack:///11111111-1111-4111-8111-111111111111" })
	w.startDatabase()
	w.startManager()
	register := func() {
		node := kubetest.NewNode(firstNode, podCIDR(9))
		node.UID = "registered-again"
		kubetest.Create(w.t, nodes, node)
	}
	return problem{
		ended: func() bool {
			node := w.node(firstNode)
			return node != nil && strings.HasSuffix(node.Spec.ProviderID, w.first) && w.hasRoute(podCIDR(9), firstNode) && w.databaseRuns()
		},
		byHand: map[string]func(){"repeat until": w.awaitDetachment, "restart kubelet": register},
	}
}

func (w *world) awaitDetachment() {
	w.await("the first node has no volume", func() bool { return w.attachment() == nil || w.attachment().Spec.NodeName != firstNode })
}

// nodeRows are for the controller manager's events about nodes.
var nodeRows = []row{
	{name: "many servers deleted, one with a volume", steps: []string{"kubectl taint nodes", "repeat until", "kubectl delete node"}, create: func(w *world) problem {
		w.startDatabase()
		w.loseServers(w.cloud.DeleteServer)
		return problem{
			message: w.withManual(w.event("NodeDeletionHeld")), ended: func() bool { return w.databaseRuns() && w.node(firstNode) == nil },
			byHand: map[string]func(){"repeat until": w.awaitDetachment}, noChoice: true,
		}
	}},
	{name: "many servers deleted", steps: []string{"kubectl delete node"}, create: func(w *world) problem {
		w.loseServers(w.cloud.DeleteServer)
		return problem{message: w.withManual(w.event("NodeDeletionHeld")), ended: func() bool { return w.node(firstNode) == nil }}
	}},
	{name: "most servers stopped", steps: []string{"kubectl taint nodes"}, create: func(w *world) problem {
		w.startDatabase()
		w.loseServers(func(id string) { w.cloud.SetServerStatus(id, "SHUTOFF") })
		return problem{message: w.event("NodeFailoverHeld", firstNode), ended: w.databaseRuns, noChoice: true}
	}},
	{name: "server replaced", steps: registerAgainSteps, create: func(w *world) problem {
		p := w.rebuiltServer()
		p.message = w.withManual(w.event("NodeServerReplaced"))
		return p
	}},
}

// loseServers grows the cluster to six nodes, and loses four of them, among them the first.
func (w *world) loseServers(lose func(id string)) {
	lost := append(w.addNodes(3), w.first)
	w.startManager()
	for _, id := range lost {
		lose(id)
	}
}
