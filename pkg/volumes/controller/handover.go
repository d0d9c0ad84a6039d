package controller

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// PersistentVolumes looks up the PersistentVolumes of the cluster.
type PersistentVolumes interface {
	// CheckPersistentVolume returns cloud.ErrNotFound if there is none with this name.
	CheckPersistentVolume(ctx context.Context, name string) error
	// CheckVolumeHandle returns cloud.ErrNotFound if no PersistentVolume names the volume.
	CheckVolumeHandle(ctx context.Context, volumeID string) error
}

// accessModes maps CSI access modes to the Kubernetes access modes from which external-provisioner derives them
// (pkg/accessmodes/access_modes.go).
var accessModes = map[csi.VolumeCapability_AccessMode_Mode]string{
	csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER:        "ReadWriteOnce",
	csi.VolumeCapability_AccessMode_SINGLE_NODE_MULTI_WRITER:  "ReadWriteOnce",
	csi.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER: "ReadWriteOncePod",
	csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY:    "ReadOnlyMany",
	csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER:   "ReadWriteMany",
}

// recordCapabilities adds to the metadata of a new volume what `underlay handover` needs to rebuild its claim.
func recordCapabilities(metadata map[string]string, all []*csi.VolumeCapability) {
	var modes []string
	for _, c := range all {
		if mode := accessModes[c.GetAccessMode().GetMode()]; mode != "" && !slices.Contains(modes, mode) {
			modes = append(modes, mode)
			metadata[block.MetadataAccessModes] = strings.Join(modes, ",")
		}
		if kind := c.GetMount().GetFsType(); c.GetBlock() != nil {
			metadata[block.MetadataFilesystem] = block.RawBlock
		} else if kind != "" && checkMetadata(block.MetadataFilesystem, kind) == nil {
			metadata[block.MetadataFilesystem] = kind
		}
	}
}

// handedOver reports whether `underlay handover` has moved a volume to another cluster. Two clusters may have the same
// --cluster, so the owner is the cluster that has the PersistentVolume which the volume's metadata name.
func (s *Service) handedOver(ctx context.Context, v block.Volume) (bool, error) {
	if v.HandedOverTo() == "" || s.cluster != "" && s.cluster == v.Metadata[block.MetadataCluster] { // a handover writes the new cluster's UID there
		return false, nil
	}
	if s.options.PersistentVolumes == nil {
		return false, status.Errorf(codes.FailedPrecondition, "volume %s was handed over, and without access to Kubernetes the driver cannot tell to which cluster. %s", v.ID, takeOverAdvice)
	}
	switch err := s.options.PersistentVolumes.CheckPersistentVolume(ctx, v.HandedOverTo()); {
	case errors.Is(err, cloud.ErrNotFound):
		return true, nil
	case err != nil:
		return false, status.Errorf(codes.Unavailable, "find out whether volume %s was handed over to this cluster: %v", v.ID, err)
	}
	return false, nil
}

// checkNotHandedOver returns an error for a volume that was handed over to another cluster.
func (s *Service) checkNotHandedOver(ctx context.Context, v block.Volume) error {
	moved, err := s.handedOver(ctx, v)
	if moved {
		return status.Errorf(codes.FailedPrecondition, "volume %s was handed over to cluster %s. %s", v.ID, text.Short(v.Metadata[block.MetadataCluster]), takeOverAdvice)
	}
	return err
}

// takeOverAdvice has no command, because the driver cannot see whether the other cluster uses the volume.
const takeOverAdvice = "If no other cluster uses it, set its property " + block.MetadataHandedOverTo + " to an empty value; see " + string(block.ManualOtherOwner)
