package controller

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
)

// The parameter "requireEncryption". Only administrators may read whether a volume type encrypts
// (cinder/policies/volume_type.py), so the driver judges by the volumes, which show it to everybody.
// It is not called "encrypted": classes copied from other clouds have that, get volumes, and cannot be edited.

// metadataEncryption is encryptionRequired on a volume whose class has the parameter.
const (
	metadataEncryption = "cinder.csi.openstack.org/encryption"
	encryptionRequired = "required"
)

// compareEncryption returns an error for a volume that must be encrypted and is not. It deletes one that was created
// with the parameter: no response has named that.
func (c *creation) compareEncryption(ctx context.Context, v block.Volume, differs func(string, any, any) error) error {
	if !c.request.encrypted || v.Encrypted {
		return nil
	}
	if v.Metadata[metadataEncryption] != encryptionRequired && !c.s.isRestored(c.request, v) || len(v.Attachments) > 0 {
		return differs("encryption", "none", "an encrypted volume")
	}
	refusal := invalidArgument(`the StorageClass has requireEncryption: "true", but volume type %q does not encrypt; set the parameter type to an encrypted volume type`, v.Type)
	if err := c.p.deleteAndWait(ctx, v); err != nil {
		return abortedBy(err, "%s; volume %s is not deleted yet", status.Convert(refusal).Message(), v.ID)
	}
	return refusal
}

// checkCopyEncrypted returns an error if the volume must be encrypted and its snapshot or backup is not known to be.
// Cinder restores a plain backup into a volume of an encrypting type as it is, and calls the result encrypted
// (cinder/backup/driver.py, _restore_vol_base_meta).
func (c *creation) checkCopyEncrypted(ctx context.Context, source volumeCopy) error {
	if !c.request.encrypted || source.stored.HasKey {
		return nil
	}
	switch v, err := c.p.volume(ctx, source.volumeID); {
	case err != nil:
		return readError(ctx, "read volume "+source.volumeID, err)
	case v.Status == block.StatusGone:
		return sourceNotEncrypted(source.kind() + " " + source.id + " shows no encryption key")
	case !v.Encrypted:
		return sourceNotEncrypted(source.kind() + " " + source.id + " belongs to an unencrypted volume")
	}
	return nil
}

// warnOfPlainBackup records an event if a backup without encryption is restored into a volume of an encrypting type.
// Cinder then drops the key of the volume. A refusal could block a restore in an emergency.
func (c *creation) warnOfPlainBackup(ctx context.Context, target block.Volume) {
	if c.facts == nil || !c.facts.backup.backup || !target.Encrypted {
		return
	}
	backup := c.facts.backup
	if encrypted, _ := c.p.isEncrypted(ctx, backup); !encrypted {
		c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventNotEncrypted, backup.id, fmt.Sprintf(
			"Volume type %q encrypts, but backup %s shows no encryption, and Cinder restores a plain backup without encrypting it. "+
				"To encrypt the data, copy the files to a new PVC of this StorageClass", target.Type, backup.id))
	}
}

func sourceNotEncrypted(why string) error {
	return invalidArgument(`the StorageClass has requireEncryption: "true", so the source must be encrypted, but %s; use another class, and copy the files to an encrypted volume`, why)
}

// checkStaysEncrypted returns an error for a retype that could decrypt a volume which must be encrypted. Only a
// migration can (cinder/volume/manager.py, retype).
func checkStaysEncrypted(v block.Volume, desired modifyRequest) error {
	if !desired.migrate || v.Metadata[metadataEncryption] != encryptionRequired {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "volume %s must stay encrypted, and Cinder does not show whether type %q is; if it is, allow the migration with: %s",
		v.ID, desired.volumeType, clearMetadata(v, metadataEncryption))
}
