package controller

import (
	"context"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// manyNodes reports whether the access mode allows several nodes at a time.
func manyNodes(mode csi.VolumeCapability_AccessMode_Mode) bool {
	return manyWriters(mode) || mode == csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
}

// manyWriters reports whether the access mode allows a node to write while others have the volume
// attached.
func manyWriters(mode csi.VolumeCapability_AccessMode_Mode) bool {
	return mode == csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER || mode == csi.VolumeCapability_AccessMode_MULTI_NODE_SINGLE_WRITER
}

// corruptionRisk returns why a capability would corrupt data, or "". ext4, xfs and btrfs do not survive
// being mounted on two nodes if one of them writes.
func corruptionRisk(c *csi.VolumeCapability) string {
	if c.GetMount() != nil && manyWriters(c.GetAccessMode().GetMode()) {
		return "a filesystem is corrupted if several nodes use it and one of them writes; use ReadWriteMany with volumeMode: Block, or ReadWriteOnce"
	}
	return ""
}

// checkCapabilities returns an error if a capability is incomplete, or if no Cinder volume can support it.
func checkCapabilities(all []*csi.VolumeCapability) error {
	if len(all) == 0 {
		return invalidArgument("the request has no volume capabilities")
	}
	for _, c := range all {
		if err := checkCapability(c); err != nil {
			return err
		}
	}
	return nil
}

func checkCapability(c *csi.VolumeCapability) error {
	if c == nil {
		return invalidArgument("the request has no volume capability")
	}
	if c.GetAccessMode().GetMode() == csi.VolumeCapability_AccessMode_UNKNOWN {
		return invalidArgument("a volume capability has no access mode")
	}
	if c.GetBlock() == nil && c.GetMount() == nil {
		return invalidArgument("a volume capability specifies neither block nor mount")
	}
	if why := corruptionRisk(c); why != "" {
		return invalidArgument("%s", why)
	}
	return nil
}

// ValidateVolumeCapabilities confirms the capabilities that a volume has.
func (s *Service) ValidateVolumeCapabilities(ctx context.Context, r *csi.ValidateVolumeCapabilitiesRequest) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	p, err := s.project(r.GetSecrets())
	if err != nil {
		return nil, err
	}
	if r.GetVolumeId() == "" {
		return nil, invalidArgument("the request has no volume id")
	}
	if len(r.GetVolumeCapabilities()) == 0 {
		return nil, invalidArgument("the request has no volume capabilities")
	}
	v, err := p.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, readError(ctx, "read volume "+r.GetVolumeId(), err)
	}
	if v.Status == block.StatusGone {
		return nil, refusalError(verdict.Verdict{Code: codes.NotFound, Reason: "the volume does not exist"}, "volume "+v.ID, string(v.Status), "")
	}
	for _, c := range r.GetVolumeCapabilities() {
		if err := checkCapability(c); err != nil {
			return &csi.ValidateVolumeCapabilitiesResponse{Message: status.Convert(err).Message()}, nil
		}
		if manyNodes(c.GetAccessMode().GetMode()) && !v.Multiattach {
			return &csi.ValidateVolumeCapabilitiesResponse{Message: "the volume type does not support multiattach"}, nil
		}
	}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: &csi.ValidateVolumeCapabilitiesResponse_Confirmed{
		VolumeContext: r.GetVolumeContext(), VolumeCapabilities: r.GetVolumeCapabilities(),
		Parameters: r.GetParameters(), MutableParameters: r.GetMutableParameters(),
	}}, nil
}
