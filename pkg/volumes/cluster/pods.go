package cluster

import (
	"context"
	"fmt"
	"slices"

	"underlay/pkg/volumes/controller"
)

// pendingPod has the fields of a Pending Pod that tell whether it waits for a volume.
type pendingPod struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     struct {
		NodeName string
		Volumes  []podVolume
	}
	Status struct{ Conditions []podCondition }
}

type podVolume struct {
	Name                  string
	PersistentVolumeClaim struct{ ClaimName string }
	Ephemeral             *struct{}
}

type podCondition struct{ Type, Status string }

// waitsFor reports whether the Pod is scheduled, uses the claim, and has not mounted its volumes.
func (p pendingPod) waitsFor(claim string) bool {
	usesClaim := slices.ContainsFunc(p.Spec.Volumes, func(v podVolume) bool {
		return v.PersistentVolumeClaim.ClaimName == claim || v.Ephemeral != nil && p.Metadata.Name+"-"+v.Name == claim
	})
	starting := p.Spec.NodeName != "" && p.Metadata.DeletionTimestamp == ""
	mounted := slices.Contains(p.Status.Conditions, podCondition{"PodReadyToStartContainers", "True"})
	return usesClaim && starting && !mounted
}

// HasWaitingPod implements controller.Pods. It reads only the first 500 Pending Pods of the claim's namespace, and needs
// no permission that external-resizer does not have.
func (c *Client) HasWaitingPod(ctx context.Context, volume controller.Subject) (bool, error) {
	found, err := c.persistentVolume(ctx, volume.PersistentVolume, volume.VolumeID)
	if err != nil || found.Status.Phase != "Bound" {
		return false, err
	}
	claim := found.Spec.ClaimRef
	var page struct{ Items []pendingPod }
	query := map[string]string{"fieldSelector": "status.phase=Pending", "limit": "500"}
	if err := c.do(ctx, request{apiVersion: "v1", namespace: claim.Namespace, resource: "pods", query: query}, &page); err != nil {
		return false, fmt.Errorf("list the Pods of namespace %s: %w", claim.Namespace, err)
	}
	return slices.ContainsFunc(page.Items, func(p pendingPod) bool { return p.waitsFor(claim.Name) }), nil
}
