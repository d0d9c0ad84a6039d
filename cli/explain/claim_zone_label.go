package explain

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// unlabeledNodes returns the names of the nodes that lack the driver's zone label, and that would fit the volume with it.
// The node plugin would give it the value of the standard zone label.
func (f *claimFacts) unlabeledNodes(fits func(*v1.Node) bool) []string {
	var names []string
	for _, node := range lists.Pointers(f.nodes.Value) {
		zone := node.Labels[v1.LabelTopologyZone]
		if _, labeled := node.Labels[block.TopologyZone]; labeled || zone == "" {
			continue
		}
		withLabel := &v1.Node{ObjectMeta: *node.ObjectMeta.DeepCopy()}
		withLabel.Labels[block.TopologyZone] = zone
		if fits(withLabel) {
			names = append(names, node.Name)
		}
	}
	return names
}

// missingLabelHop returns the hop for a volume whose zone has nodes, none of which has the driver's zone label.
func missingLabelHop(where string, nodes []string) Hop {
	return broken(hopTopology, "the nodes in "+where+" lack the label "+block.TopologyZone+": "+joinTruncated(nodes),
		"The volume requires this label, which the CSI node plugin sets when it registers. The plugin does not run on these nodes, or runs with --with-topology=false. "+
			"That flag does not change what existing PersistentVolumes require.",
		text.Commandf("kubectl get nodes -L %s,%s", v1.LabelTopologyZone, block.TopologyZone),
		"# run the node plugin on these nodes with --with-topology=true, or see "+text.Command(block.ManualScheduling))
}
