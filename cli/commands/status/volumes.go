package status

import (
	"cmp"
	"context"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/nodeidentity"
	"underlay/pkg/volumes/block"
)

// Volume is the status of a PersistentVolume on Cinder.
type Volume struct {
	Name  string `json:"persistentVolume"`
	Claim string `json:"claim"`
	// ID is the ID in Cinder. Status is "gone" if Cinder does not know the volume, "unknown" if it
	// could not be read.
	ID      string `json:"volume"`
	Status  string `json:"status"`
	SizeGiB int64  `json:"sizeGiB"`
	// AttachedTo has the names of nodes, or the IDs of servers that are not nodes.
	AttachedTo []string `json:"attachedTo"`
}

// Volumes returns the status of all PersistentVolumes on Cinder. With an error, it returns what could be read.
func Volumes(ctx context.Context, cluster *connect.Cluster) ([]Volume, error) {
	return readVolumes(ctx, newSnapshot(cluster.Reader()), metav1.NamespaceAll)
}

// readVolumes is Volumes for the claims of a namespace, or for "" for all volumes.
func readVolumes(ctx context.Context, read *snapshot.Snapshot, namespace string) ([]Volume, error) {
	listed := read.PersistentVolumes(ctx)
	all, err := []Volume{}, listed.Err
	names := nodeNames(read.Nodes(ctx).Value)
	for _, pv := range lists.Pointers(listed.Value) {
		one := Volume{Name: pv.Name, Claim: ClaimOf(pv), ID: explain.VolumeID(pv), Status: Unknown, AttachedTo: []string{}}
		if one.ID == "" || !inNamespace(one.Claim, namespace) {
			continue
		}
		switch found := read.Volume(ctx, one.ID); {
		case found.Err != nil:
			err = cmp.Or(err, found.Err)
		case found.Value == nil:
			one.Status = string(block.StatusGone)
		default:
			one.describe(found.Value, names)
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(x, y Volume) int { return strings.Compare(x.Name, y.Name) })
	return all, err
}

// inNamespace reports whether "namespace/name" is in a namespace. All is in the namespace "".
func inNamespace(name, namespace string) bool {
	return namespace == metav1.NamespaceAll || strings.HasPrefix(name, namespace+"/")
}

func (one *Volume) describe(v *block.Volume, names map[string]string) {
	one.Status, one.SizeGiB = string(v.Status), v.SizeGiB
	for _, a := range v.Attachments {
		one.AttachedTo = append(one.AttachedTo, cmp.Or(names[a.ServerID], a.ServerID))
	}
	slices.Sort(one.AttachedTo)
}

// ClaimOf returns the claim to which a PersistentVolume is bound, or "".
func ClaimOf(pv *v1.PersistentVolume) string {
	if pv.Spec.ClaimRef == nil {
		return ""
	}
	return pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name
}

// nodeNames returns the names of the nodes by server ID.
func nodeNames(nodes []v1.Node) map[string]string {
	names := map[string]string{}
	for _, node := range lists.Pointers(nodes) {
		id := nodeidentity.Of(node)
		for _, server := range append(id.FromSystemUUID, id.FromProviderID) {
			if server != "" {
				names[server] = node.Name
			}
		}
	}
	return names
}
