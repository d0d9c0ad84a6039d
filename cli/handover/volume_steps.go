package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/ptr"

	"underlay/pkg/volumes/block"
)

// verifyVolumeStillMovable reads the volume again before a write. It returns an error if another handover has taken the
// volume since the plan, or if the volume is busy. A volume that has already moved may be busy, because the new cluster
// uses it.
func (c *applier) verifyVolumeStillMovable(ctx context.Context, vol *volumeState) error {
	current, err := c.Storage.Volume(yielding(ctx), vol.ID)
	switch {
	case err != nil:
		return err
	case current.HandedOverTo() != vol.HandedOverTo():
		return errChanged
	case busyReason(current) != "" && current.HandedOverTo() != vol.newPVName:
		return errors.New(busyReason(current))
	}
	return nil
}

// placeholderClaimPrefix, followed by the new cluster's UID, is the name of a PVC in kube-system that does not exist.
// unbindOldPV reserves the old PersistentVolume for that PVC, so that no real PVC can bind to it.
const placeholderClaimPrefix = "handed-over-to-"

// unbindOldPV is the step that sets the old PersistentVolume's reclaim policy to Retain, and reserves it for a PVC that
// does not exist. Its former PVC becomes Lost, so the old cluster neither attaches nor deletes the volume, whichever
// CSI driver runs there.
type unbindOldPV struct {
	*volumeState
	newClusterUID string
}

func (unbindOldPV) String() string { return "retain its old PersistentVolume, and unbind the old PVC" }

func (o unbindOldPV) apply(ctx context.Context, c *applier) error {
	if err := c.verifyVolumeStillMovable(ctx, o.volumeState); err != nil {
		return err
	}
	volumes := c.Old.CoreV1().PersistentVolumes()
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		pv, err := volumes.Get(ctx, o.oldPV.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if isHandedOverPV(pv) || pv.UID != o.oldPV.UID || pv.Status.Phase != o.oldPV.Status.Phase {
			return errChanged
		}
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, handedOverAnnotation, o.newClusterUID)
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, formerClaimAnnotation, o.claim.key())
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, formerPolicyAnnotation, string(pv.Spec.PersistentVolumeReclaimPolicy))
		pv.Spec.PersistentVolumeReclaimPolicy = v1.PersistentVolumeReclaimRetain
		pv.Spec.ClaimRef = &v1.ObjectReference{Namespace: metav1.NamespaceSystem, Name: placeholderClaimPrefix + o.newClusterUID}
		_, err = volumes.Update(ctx, pv, metav1.UpdateOptions{})
		return err
	})
}

// setCinderVolumeOwner is the step that transfers the ownership of a Cinder volume, by writing the new cluster's UID
// into the volume's metadata. The UID also replaces the cluster name there. A name would be ambiguous, because both
// clusters' CSI drivers may have the same --cluster, and `underlay cleanup` selects volumes by that name.
type setCinderVolumeOwner struct {
	*volumeState
	newClusterUID string
}

func (setCinderVolumeOwner) String() string { return "mark the volume as this cluster's" }

func (v setCinderVolumeOwner) apply(ctx context.Context, c *applier) error {
	if err := c.verifyVolumeStillMovable(ctx, v.volumeState); err != nil {
		return err
	}
	return c.Storage.SetMetadata(ctx, v.ID, map[string]string{
		block.MetadataCluster: v.newClusterUID, block.MetadataClusterID: v.newClusterUID, block.MetadataHandedOverTo: v.newPVName, metadataFromName: v.Metadata[block.MetadataCluster],
		metadataFromID:    v.ClusterID(),
		metadataNamespace: v.claim.Namespace, metadataClaim: v.claim.Name, "csi.storage.k8s.io/pv/name": v.newPVName,
	})
}

// createPV is the step that creates the PersistentVolume in the new cluster. It fails if the old cluster has attached
// the volume since the plan was made.
type createPV struct{ *v1.PersistentVolume }

func (v createPV) String() string {
	spec := &v.Spec
	facts := []string{cmp.Or(spec.CSI.FSType, "any filesystem")}
	if ptr.Deref(spec.VolumeMode, "") == v1.PersistentVolumeBlock {
		facts[0] = "block"
	}
	for _, mode := range spec.AccessModes {
		facts = append(facts, string(mode))
	}
	facts = append(facts, "zone "+zoneOf(spec), "class "+spec.StorageClassName, "policy "+string(spec.PersistentVolumeReclaimPolicy))
	return "create its PersistentVolume: " + strings.Join(slices.DeleteFunc(facts, func(fact string) bool { return strings.HasSuffix(fact, " ") }), ", ")
}

func (v createPV) apply(ctx context.Context, c *applier) error {
	current, err := c.Storage.Volume(yielding(ctx), v.Spec.CSI.VolumeHandle)
	switch {
	case err != nil:
		return err
	case current.HandedOverTo() != v.Name:
		return errChanged
	case busyReason(current) != "":
		return errors.New(busyReason(current))
	}
	_, err = c.New.CoreV1().PersistentVolumes().Create(ctx, v.PersistentVolume, metav1.CreateOptions{})
	return err
}

// createClaim is the step that creates the PVC in the new cluster. If withNamespace is set, it first creates the
// namespace.
type createClaim struct {
	*v1.PersistentVolumeClaim
	withNamespace bool
}

func (cc createClaim) String() string {
	if cc.withNamespace {
		return "create namespace " + cc.Namespace + " and the PVC"
	}
	return "create the PVC"
}

func (cc createClaim) apply(ctx context.Context, c *applier) error {
	if cc.withNamespace {
		_, err := c.New.CoreV1().Namespaces().Create(ctx, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: cc.Namespace}}, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	_, err := c.New.CoreV1().PersistentVolumeClaims(cc.Namespace).Create(ctx, cc.PersistentVolumeClaim, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil // awaitBinding checks which volume the existing PVC is bound to
	}
	return err
}

// awaitBinding is the step that waits until Kubernetes has bound the PVC to the PersistentVolume pvName.
type awaitBinding struct {
	claim  Object
	pvName string
}

func (awaitBinding) String() string { return "wait until the PVC is bound" }

func (b awaitBinding) apply(ctx context.Context, c *applier) error {
	return pollUntilDone(ctx, func() (string, error) {
		claim, err := c.New.CoreV1().PersistentVolumeClaims(b.claim.Namespace).Get(ctx, b.claim.Name, metav1.GetOptions{})
		switch {
		case err != nil:
			return "", err
		case claim.Spec.VolumeName != "" && claim.Spec.VolumeName != b.pvName:
			return "", fmt.Errorf("the PVC was bound to PersistentVolume %s in the meantime; run the command again", claim.Spec.VolumeName)
		case claim.Status.Phase != v1.ClaimBound:
			return "the PVC is not bound; see its events", nil
		}
		return "", nil
	})
}
