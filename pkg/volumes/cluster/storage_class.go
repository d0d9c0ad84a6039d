package cluster

import (
	"cmp"
	"context"
	"fmt"

	"underlay/pkg/volumes/controller"
)

// legacyClassAnnotation takes precedence over the storageClassName of a claim.
const legacyClassAnnotation = "volume.beta.kubernetes.io/storage-class"

// HasAllowedTopologies implements controller.StorageClasses. It needs no permission that external-provisioner does not have.
func (c *Client) HasAllowedTopologies(ctx context.Context, claim controller.Claim) (bool, error) {
	var found struct {
		Metadata struct{ Annotations map[string]string }
		Spec     struct{ StorageClassName string }
	}
	if err := c.do(ctx, request{apiVersion: "v1", namespace: claim.Namespace, resource: "persistentvolumeclaims", name: claim.Name}, &found); err != nil {
		return false, fmt.Errorf("read PVC %s/%s: %w", claim.Namespace, claim.Name, err)
	}
	name := cmp.Or(found.Metadata.Annotations[legacyClassAnnotation], found.Spec.StorageClassName)
	if name == "" {
		return false, nil
	}
	var class struct{ AllowedTopologies []struct{} }
	if err := c.do(ctx, request{apiVersion: "storage.k8s.io/v1", resource: "storageclasses", name: name}, &class); err != nil {
		return false, fmt.Errorf("read StorageClass %s: %w", name, err)
	}
	return len(class.AllowedTopologies) > 0, nil
}
