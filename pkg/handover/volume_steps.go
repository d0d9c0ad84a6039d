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

// checkFree returns an error unless a volume is free, and still the old cluster's.
func (c *Clients) checkFree(ctx context.Context, d *disk) error {
	now, err := c.Storage.Volume(ctx, d.ID)
	switch {
	case err != nil:
		return err
	case now.Holder() != d.Holder():
		return errChanged
	case whyBusy(now) != "" && now.Holder() != d.holder:
		return errors.New(whyBusy(now))
	}
	return nil
}

// placeholderPrefix begins the name of a claim in kube-system that does not exist.
const placeholderPrefix = "handed-over-to-"

// unbindOld retains the PersistentVolume of the old cluster, and reserves it for a claim that does not exist. Its claim
// becomes Lost, so Kubernetes neither attaches nor deletes the volume, whichever CSI driver runs there.
type unbindOld struct {
	*disk
	to string
}

func (unbindOld) String() string { return "retain its old PersistentVolume, and unbind the old PVC" }

func (o unbindOld) apply(ctx context.Context, c *Clients) error {
	if err := c.checkFree(ctx, o.disk); err != nil {
		return err
	}
	volumes := c.Old.CoreV1().PersistentVolumes()
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		pv, err := volumes.Get(ctx, o.oldVolume.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if isUnbound(pv) || pv.UID != o.oldVolume.UID || pv.Status.Phase != o.oldVolume.Status.Phase {
			return errChanged
		}
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, handedOverKey, o.to)
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, formerClaimKey, o.claim.key())
		metav1.SetMetaDataAnnotation(&pv.ObjectMeta, formerPolicyKey, string(pv.Spec.PersistentVolumeReclaimPolicy))
		pv.Spec.PersistentVolumeReclaimPolicy = v1.PersistentVolumeReclaimRetain
		pv.Spec.ClaimRef = &v1.ObjectReference{Namespace: metav1.NamespaceSystem, Name: placeholderPrefix + o.to}
		_, err = volumes.Update(ctx, pv, metav1.UpdateOptions{})
		return err
	})
}

// markVolume is the write with which a volume changes its cluster. That is named by its UID: both may have the same
// --cluster, by which `underlay cleanup` chooses volumes.
type markVolume struct {
	*disk
	to string
}

func (markVolume) String() string { return "mark the volume as this cluster's" }

func (v markVolume) apply(ctx context.Context, c *Clients) error {
	if err := c.checkFree(ctx, v.disk); err != nil {
		return err
	}
	return c.Storage.SetMetadata(ctx, v.ID, map[string]string{
		block.MetadataCluster: v.to, block.MetadataClusterID: v.to, block.MetadataHolder: v.holder, metadataFrom: v.Metadata[block.MetadataCluster],
		metadataFromID:    v.ClusterID(),
		metadataNamespace: v.claim.Namespace, metadataClaim: v.claim.Name, "csi.storage.k8s.io/pv/name": v.holder,
	})
}

// createVolume creates the PersistentVolume, unless the old cluster has attached the volume at the last moment.
type createVolume struct{ *v1.PersistentVolume }

func (v createVolume) String() string {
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

func (v createVolume) apply(ctx context.Context, c *Clients) error {
	now, err := c.Storage.Volume(ctx, v.Spec.CSI.VolumeHandle)
	switch {
	case err != nil:
		return err
	case now.Holder() != v.Name:
		return errChanged
	case whyBusy(now) != "":
		return errors.New(whyBusy(now))
	}
	_, err = c.New.CoreV1().PersistentVolumes().Create(ctx, v.PersistentVolume, metav1.CreateOptions{})
	return err
}

// createClaim creates the claim, and before that its namespace if that is missing.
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

func (cc createClaim) apply(ctx context.Context, c *Clients) error {
	if cc.withNamespace {
		_, err := c.New.CoreV1().Namespaces().Create(ctx, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: cc.Namespace}}, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	_, err := c.New.CoreV1().PersistentVolumeClaims(cc.Namespace).Create(ctx, cc.PersistentVolumeClaim, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil // the next step sees what it is bound to
	}
	return err
}

// awaitBinding waits until Kubernetes has bound the claim.
type awaitBinding struct {
	claim  Object
	volume string
}

func (awaitBinding) String() string { return "wait until the PVC is bound" }

func (b awaitBinding) apply(ctx context.Context, c *Clients) error {
	return await(ctx, func() (string, error) {
		claim, err := c.New.CoreV1().PersistentVolumeClaims(b.claim.Namespace).Get(ctx, b.claim.Name, metav1.GetOptions{})
		switch {
		case err != nil:
			return "", err
		case claim.Spec.VolumeName != "" && claim.Spec.VolumeName != b.volume:
			return "", fmt.Errorf("the PVC was bound to PersistentVolume %s in the meantime; run the command again", claim.Spec.VolumeName)
		case claim.Status.Phase != v1.ClaimBound:
			return "the PVC is not bound; see its events", nil
		}
		return "", nil
	})
}
