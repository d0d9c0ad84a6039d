package controller

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
)

// A PVC requests encryption with the parameter requireEncryption, or with a volume type that encrypts. Only
// administrators may read whether a type encrypts (cinder/policies/volume_type.py), so the driver relies on the field
// "encrypted" of volumes, which everybody can read.

// metadataEncryption is a key in the metadata of a volume. Its value is encryptionRequired if the StorageClass requires
// encryption, or after a confirmed retype. The user sets it to "" to allow one retype of an encrypted volume.
const (
	metadataEncryption = "cinder.csi.openstack.org/encryption"
	encryptionRequired = "required"
)

// compareEncryption returns an error if an existing volume must be encrypted and is not. If the volume was never
// returned, it is deleted.
func (c *creation) compareEncryption(ctx context.Context, v block.Volume, differs func(string, any, any) error) error {
	if c.request.encryptedBy == "" || v.Encrypted {
		return nil
	}
	neverReturned := v.Metadata[metadataEncryption] == encryptionRequired
	if c.s.isRestored(c.request, v) {
		neverReturned = !isMarkedReturned(v) && v.Description != pluginDescription
	}
	if !neverReturned || len(v.Attachments) > 0 {
		return differs("encryption", "none", "an encrypted volume")
	}
	c.p.plainTypes.add(c.request.key())
	return c.p.deleteUnsuitable(ctx, v, c.notEncrypted())
}

func (c *creation) notEncrypted() error {
	volumeType := "the default volume type"
	if c.request.volumeType != "" {
		volumeType = "volume type " + quote(c.request.volumeType)
	}
	if c.request.sourceSnapshotID != "" {
		return c.sourceNotEncrypted("the restored volume is not: the source is unencrypted, or " + volumeType + " does not encrypt")
	}
	return invalidArgument(`the StorageClass has %s: "true", but %s does not encrypt; set the parameter type to an encrypted volume type`, c.request.encryptedBy, volumeType)
}

// checkCopyEncrypted returns an error if the volume must be encrypted, and the volume of its snapshot or backup is not.
func (c *creation) checkCopyEncrypted(ctx context.Context, source volumeCopy) error {
	if c.request.encryptedBy == "" || source.cinderBackup.HasKey {
		return nil
	}
	switch v, err := c.p.volume(ctx, source.volumeID); {
	case err != nil:
		return readError(ctx, "read volume "+source.volumeID, err)
	case v.Status != block.StatusGone && !v.Encrypted:
		return c.sourceNotEncrypted(source.kind() + " " + source.id + " belongs to an unencrypted volume")
	}
	return nil
}

func (c *creation) sourceNotEncrypted(why string) error {
	return invalidArgument(`the StorageClass has %s: "true", so the source must be encrypted, but %s; use another class, and copy the files to an encrypted volume`,
		c.request.encryptedBy, why)
}

// rememberEncryption records whether the volume for a restore is encrypted before Cinder overwrites it. Cinder restores a
// plain backup as it is, and then drops the key of the volume (cinder/backup/driver.py, _restore_vol_base_meta).
func (c *creation) rememberEncryption(v block.Volume) {
	if v.Encrypted {
		c.p.encryptingTypes.add(c.request.key())
	} else {
		c.p.plainTypes.add(c.request.key())
	}
}

// requestsEncryption reports whether the StorageClass of a restore requires encryption, or its type is known to encrypt.
func (c *creation) requestsEncryption() bool {
	return c.request.encryptedBy != "" || c.p.encryptingTypes.hasAndRenew(c.request.key())
}

// hasLostEncryption reports whether a restored volume should be encrypted but is not, because Cinder dropped its key
// during the restore.
func (c *creation) hasLostEncryption(v block.Volume) bool {
	return !v.Encrypted && c.requestsEncryption()
}

// mayHaveLostEncryption reports whether an unencrypted volume that was restored in one step may have been encrypted
// before the restore, without this process having seen it. A restore in two steps needs no such check, because the
// driver examines the empty volume before the second step.
func (c *creation) mayHaveLostEncryption(ctx context.Context, v block.Volume) (bool, error) {
	if v.Encrypted || c.hasTwoSteps(v) || isMarkedReturned(v) {
		return false, nil
	}
	typeKnown := c.requestsEncryption() || c.p.plainTypes.hasAndRenew(c.request.key())
	if typeKnown || !c.facts.backup.isBackup {
		return false, nil
	}
	original, err := c.p.volume(ctx, c.facts.backup.volumeID)
	if err != nil {
		return false, readError(ctx, "read volume "+c.facts.backup.volumeID, err)
	}
	return original.Type != v.Type || original.Encrypted, nil
}

func (c *creation) plainBackupRisk() restoreRisk {
	return restoreRisk{
		"the StorageClass encrypts, but the backup shows no encryption, and Cinder restores a plain backup without encrypting it",
		"restore it with a StorageClass without encryption, and copy the files to a PVC of this class",
		allowUnencrypted,
	}
}

// checkStaysEncrypted returns an error for a retype that could decrypt a volume. Only a migration can
// (cinder/volume/manager.py, retype).
func checkStaysEncrypted(v block.Volume, desired modifyRequest) error {
	if !desired.migrate || !v.Encrypted || isRetypeConfirmed(v) {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "volume %s must stay encrypted, and Cinder does not show whether type %q is; if it is, "+
		"confirm the migration by setting the volume's property %s to an empty value; see %s", v.ID, desired.volumeType, metadataEncryption, block.ManualRetype)
}

func isRetypeConfirmed(v block.Volume) bool {
	value, set := v.Metadata[metadataEncryption]
	return set && value == ""
}

// endRetypeConfirmation resets metadataEncryption after a retype, so that the user has to confirm the next retype
// again. v is the volume as it was before the retype.
func (p *project) endRetypeConfirmation(ctx context.Context, v block.Volume, desired modifyRequest) error {
	if !desired.migrate || !isRetypeConfirmed(v) {
		return nil
	}
	now, err := p.volume(ctx, v.ID)
	if err != nil {
		return readError(ctx, "read volume "+v.ID, err)
	}
	if !now.Encrypted {
		return nil
	}
	if err := p.SetMetadata(ctx, v.ID, map[string]string{metadataEncryption: encryptionRequired}); err != nil {
		return volumeWriteError(ctx, "set metadata of volume "+v.ID, v.ID, err)
	}
	return nil
}
