package cluster

import (
	"context"
	"errors"
	"fmt"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/controller"
)

// resources has, for each kind, the resource name in URLs and the API versions that may serve it, newest first.
var resources = map[controller.Kind]struct {
	plural   string
	versions []string
}{
	controller.KindClaim:           {"persistentvolumeclaims", []string{"v1"}},
	controller.KindSnapshot:        {"volumesnapshots", []string{"snapshot.storage.k8s.io/v1"}},
	controller.KindSnapshotContent: {"volumesnapshotcontents", []string{"snapshot.storage.k8s.io/v1"}},
	controller.KindGroupSnapshotContent: {"volumegroupsnapshotcontents", []string{
		"groupsnapshot.storage.k8s.io/v1", "groupsnapshot.storage.k8s.io/v1beta2", "groupsnapshot.storage.k8s.io/v1beta1",
	}},
}

// locate returns the object that an event about the subject belongs on. It needs no permission that the
// sidecars in the same Pod do not have.
func (c *Client) locate(ctx context.Context, subject controller.Subject) (Object, error) {
	var failures []error
	if subject.VolumeID != "" {
		found, err := c.persistentVolume(ctx, subject.PersistentVolume, subject.VolumeID)
		if err == nil {
			return found.eventObject(), nil
		}
		failures = append(failures, err)
	}
	for _, o := range subject.Objects {
		found, err := c.object(ctx, o)
		if err == nil {
			return found, nil
		}
		failures = append(failures, err)
	}
	if len(failures) == 0 {
		return Object{}, errors.New("the request names no object: run the sidecar with --extra-create-metadata")
	}
	return Object{}, cloud.Join(failures...)
}

// object reads the UID of an object, without which kubectl describe does not show an event.
func (c *Client) object(ctx context.Context, o controller.Object) (Object, error) {
	err := cloud.ErrNotFound
	for _, version := range resources[o.Kind].versions {
		var found struct{ Metadata struct{ UID string } }
		if err = c.do(ctx, request{apiVersion: version, namespace: o.Namespace, resource: resources[o.Kind].plural, name: o.Name}, &found); err == nil {
			return Object{APIVersion: version, Kind: string(o.Kind), Namespace: o.Namespace, Name: o.Name, UID: found.Metadata.UID}, nil
		}
		if !errors.Is(err, cloud.ErrNotFound) {
			break
		}
	}
	return Object{}, fmt.Errorf("read %s %s: %w", o.Kind, o.Name, err)
}

// persistentVolume has the fields of a PersistentVolume that tell its volume and its claim.
type persistentVolume struct {
	Metadata struct{ Name, UID string }
	Spec     struct {
		CSI struct{ VolumeHandle string }
		// Cinder is set instead of CSI by the former in-tree driver.
		Cinder   struct{ VolumeID string }
		ClaimRef struct{ Namespace, Name, UID string }
	}
	Status struct{ Phase string }
}

func (v persistentVolume) has(volumeID string) bool {
	return v.Spec.CSI.VolumeHandle == volumeID || v.Spec.Cinder.VolumeID == volumeID
}

// eventObject returns the claim while it exists. After that its name may belong to a new claim.
func (v persistentVolume) eventObject() Object {
	if claim := v.Spec.ClaimRef; v.Status.Phase == "Bound" {
		return Object{APIVersion: "v1", Kind: string(controller.KindClaim), Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID}
	}
	return Object{APIVersion: "v1", Kind: string(controller.KindPersistentVolume), Name: v.Metadata.Name, UID: v.Metadata.UID}
}

// persistentVolume returns the PersistentVolume of a volume. It tries likelyName first. If that does not match, as for
// an imported volume, it lists all PersistentVolumes, because the API cannot select by volume handle.
func (c *Client) persistentVolume(ctx context.Context, likelyName, volumeID string) (persistentVolume, error) {
	var likely persistentVolume
	if likelyName != "" && c.do(ctx, request{apiVersion: "v1", resource: "persistentvolumes", name: likelyName}, &likely) == nil && likely.has(volumeID) {
		return likely, nil
	}
	for query := (map[string]string{"limit": "250"}); ; {
		var page struct {
			Metadata struct{ Continue string }
			Items    []persistentVolume
		}
		if err := c.do(ctx, request{apiVersion: "v1", resource: "persistentvolumes", query: query}, &page); err != nil {
			return persistentVolume{}, fmt.Errorf("list PersistentVolumes: %w", err)
		}
		for _, v := range page.Items {
			if v.has(volumeID) {
				return v, nil
			}
		}
		if page.Metadata.Continue == "" {
			return persistentVolume{}, fmt.Errorf("find the PersistentVolume of volume %s: %w", volumeID, cloud.ErrNotFound)
		}
		query["continue"] = page.Metadata.Continue
	}
}
