package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/cloud"
	"underlay/internal/nodeidentity"
	"underlay/internal/tool/connect"
	"underlay/pkg/explain"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// volume is the status of a PersistentVolume on Cinder.
type volume struct {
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

// readVolumes returns the status of all PersistentVolumes on Cinder. With an error, it returns
// what could be read.
func readVolumes(ctx context.Context, s *connect.Cluster) ([]volume, error) {
	found, err := s.Kubernetes.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return []volume{}, fmt.Errorf("list PersistentVolumes: %w", err)
	}
	all := []volume{}
	for i := range found.Items {
		if id := explain.VolumeID(&found.Items[i]); id != "" {
			all = append(all, volume{Name: found.Items[i].Name, Claim: boundClaim(&found.Items[i]), ID: id, Status: "unknown", AttachedTo: []string{}})
		}
	}
	slices.SortFunc(all, func(x, y volume) int { return strings.Compare(x.Name, y.Name) })
	if len(all) == 0 {
		return all, nil
	}
	store := s.Storage
	volumes, err := connect.ReadPages(func(marker string) ([]block.Volume, string, error) { return store.VolumePage(ctx, marker, 0) },
		func(block.Volume) bool { return true })
	if err != nil {
		return all, fmt.Errorf("list volumes: %w", err)
	}
	names := nodeNames(s)
	for i := range all {
		at := slices.IndexFunc(volumes, func(v block.Volume) bool { return v.ID == all[i].ID })
		if at >= 0 {
			all[i].describe(volumes[at], names)
		} else if err := all[i].find(ctx, store, names); err != nil {
			return all, err
		}
	}
	return all, nil
}

// find reads a volume that is missing in the list: one of another project, or a deleted one.
func (one *volume) find(ctx context.Context, store *storage.Client, names map[string]string) error {
	volume, err := store.Volume(ctx, one.ID)
	if errors.Is(err, cloud.ErrNotFound) {
		one.Status = string(block.StatusGone)
		return nil
	}
	if err != nil {
		return fmt.Errorf("read volume %s: %w", one.ID, err)
	}
	one.describe(volume, names)
	return nil
}

func (one *volume) describe(v block.Volume, names map[string]string) {
	one.Status, one.SizeGiB = string(v.Status), v.SizeGiB
	for _, a := range v.Attachments {
		one.AttachedTo = append(one.AttachedTo, cmp.Or(names[a.ServerID], a.ServerID))
	}
	slices.Sort(one.AttachedTo)
}

func boundClaim(pv *v1.PersistentVolume) string {
	if pv.Spec.ClaimRef == nil {
		return ""
	}
	return pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name
}

// nodeNames returns the names of the nodes by server ID.
func nodeNames(s *connect.Cluster) map[string]string {
	names := map[string]string{}
	for _, node := range s.Nodes {
		id := nodeidentity.Of(node)
		for _, server := range append(id.FromSystemUUID, id.FromProviderID) {
			if server != "" {
				names[server] = node.Name
			}
		}
	}
	return names
}
