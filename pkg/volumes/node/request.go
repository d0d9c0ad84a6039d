package node

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/device"
)

// ephemeral marks a volume that is defined in a Pod instead of a claim.
const ephemeral = "csi.storage.k8s.io/ephemeral"

// stageRequest is a parsed NodeStageVolumeRequest.
type stageRequest struct {
	volumeID, path string
	block          bool
	// kind is the requested filesystem; "" accepts any.
	kind     string
	flags    []string
	readOnly bool
	// forReader is true if a read-only NodePublishVolume call stages the volume again. The volume is still staged with
	// its original mode, because writers may follow.
	forReader bool
	// shared is true if another node may have the volume attached.
	shared bool
	// sharingUnknown is true if an earlier driver has attached the volume, and has not said whether it is shared.
	sharingUnknown bool
	// isCopy is true if the volume was created from a snapshot, a backup or another volume.
	isCopy bool
	mkfs   []string
	// size is the size of the volume in bytes when it was attached; 0 if cinder-csi-plugin attached it.
	size int64
	// encrypted is true if the volume type encrypts the volume.
	encrypted bool
}

// mayWrite reports whether the driver may write to the device to make it usable, for example to replay the journal. For
// a read-only request it may do so only if no other node can have the volume mounted.
func (r *stageRequest) mayWrite() bool { return !r.readOnly || !r.shared }

func (r *stageRequest) volume() device.Volume {
	return device.Volume{ID: r.volumeID, Encrypted: r.encrypted, ReadOnly: !r.mayWrite()}
}

func parseStageRequest(r *csi.NodeStageVolumeRequest) (stageRequest, error) {
	if r.GetVolumeId() == "" {
		return stageRequest{}, errorf(codes.InvalidArgument, "the volume id is missing")
	}
	if err := checkAbsolute("the staging path", r.GetStagingTargetPath()); err != nil {
		return stageRequest{}, err
	}
	if err := checkCapability(r.GetVolumeCapability()); err != nil {
		return stageRequest{}, err
	}
	w := stageRequest{
		volumeID: r.GetVolumeId(), path: r.GetStagingTargetPath(),
		block:    r.GetVolumeCapability().GetBlock() != nil,
		kind:     r.GetVolumeCapability().GetMount().GetFsType(),
		flags:    mountFlags(r.GetVolumeCapability()),
		readOnly: isReadOnlyMode(r.GetVolumeCapability()),
		isCopy:   isCopy(r.GetVolumeContext()),
		mkfs:     mkfsArguments(r.GetVolumeContext()),

		encrypted: r.GetPublishContext()[block.PublishEncrypted] == "true",
		shared:    isShared(r.GetPublishContext(), r.GetVolumeCapability()),

		sharingUnknown: r.GetPublishContext()[block.PublishShared] == "",
	}
	if w.kind != "" && !device.KnownType(w.kind) {
		return w, errorf(codes.InvalidArgument, "%q is not a filesystem type", w.kind)
	}
	w.readOnly = w.readOnly || hasReadOnlyFlag(w.flags)
	if text := r.GetPublishContext()[block.PublishSize]; text != "" {
		size, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return w, errorf(codes.InvalidArgument, "the publish context's %s is %q, not a number", block.PublishSize, text)
		}
		w.size = size
	}
	return w, nil
}

// isShared reports whether another node may have the volume attached. If the controller service has
// not said so, only the access mode can rule it out.
func isShared(publishContext map[string]string, c *csi.VolumeCapability) bool {
	if shared, err := strconv.ParseBool(publishContext[block.PublishShared]); err == nil {
		return shared
	}
	return c.GetAccessMode().GetMode() == csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
}

// isCopy reports whether the volume was created from a snapshot, a backup or another volume. cinder-csi-plugin does not
// set ContextOrigin, but it sets ContextResize for such volumes.
func isCopy(context map[string]string) bool {
	return context[block.ContextOrigin] != "" || context[block.ContextResize] == "true"
}

// publishRequest is a parsed NodePublishVolumeRequest.
type publishRequest struct {
	volumeID, staging, path string
	block, readOnly         bool
	// single is true if the volume may be published at one path only on this node.
	single bool
	flags  []string
}

func parsePublishRequest(r *csi.NodePublishVolumeRequest) (publishRequest, error) {
	if r.GetVolumeId() == "" {
		return publishRequest{}, errorf(codes.InvalidArgument, "the volume id is missing")
	}
	if err := checkCapability(r.GetVolumeCapability()); err != nil {
		return publishRequest{}, err
	}
	if r.GetVolumeContext()[ephemeral] == "true" {
		return publishRequest{}, errorf(codes.InvalidArgument,
			"inline ephemeral volumes (csi: in the Pod spec) are not supported: use a PVC, or a generic ephemeral volume with a volumeClaimTemplate")
	}
	if err := checkAbsolute("the target path", r.GetTargetPath()); err != nil {
		return publishRequest{}, err
	}
	if r.GetStagingTargetPath() == "" {
		return publishRequest{}, errorf(codes.FailedPrecondition, "the staging path is missing: stage the volume first")
	}
	return publishRequest{
		volumeID: r.GetVolumeId(), staging: r.GetStagingTargetPath(), path: r.GetTargetPath(),
		block:    r.GetVolumeCapability().GetBlock() != nil,
		readOnly: r.GetReadonly() || isReadOnlyMode(r.GetVolumeCapability()) || hasReadOnlyFlag(mountFlags(r.GetVolumeCapability())),
		single:   r.GetVolumeCapability().GetAccessMode().GetMode() == csi.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER,
		flags:    mountFlags(r.GetVolumeCapability()),
	}, nil
}

// checkCapability returns an error for capabilities that would corrupt a filesystem: it must not be
// written on one node while another has it mounted.
func checkCapability(c *csi.VolumeCapability) error {
	mode := c.GetAccessMode().GetMode()
	switch {
	case c == nil:
		return errorf(codes.InvalidArgument, "the volume capability is missing")
	case c.GetBlock() == nil && c.GetMount() == nil:
		return errorf(codes.InvalidArgument, "the volume capability is neither block nor mount")
	case mode == csi.VolumeCapability_AccessMode_UNKNOWN:
		return errorf(codes.InvalidArgument, "the access mode is missing")
	case c.GetMount() != nil && (mode == csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER || mode == csi.VolumeCapability_AccessMode_MULTI_NODE_SINGLE_WRITER):
		return errorf(codes.InvalidArgument, "a filesystem on a volume cannot be written by one node while another has it mounted: use volumeMode Block, or ReadWriteOnce")
	}
	return nil
}

// mountFlags returns the single mount options. An item of mountOptions may have several, as in
// "noatime,discard". A comma between quotes belongs to its option, as in SELinux contexts.
func mountFlags(c *csi.VolumeCapability) []string {
	var flags []string
	for _, item := range c.GetMount().GetMountFlags() {
		quoted := false
		for flag := range strings.FieldsFuncSeq(item, func(r rune) bool {
			if r == '"' {
				quoted = !quoted
			}
			return r == ',' && !quoted
		}) {
			if flag = strings.TrimSpace(flag); flag != "" {
				flags = append(flags, flag)
			}
		}
	}
	return flags
}

// hasReadOnlyFlag reports whether mount options ask for a read-only mount. As in mount(8), the last
// of "ro" and "rw" counts.
func hasReadOnlyFlag(flags []string) bool {
	for _, flag := range slices.Backward(flags) {
		if flag == "ro" || flag == "rw" {
			return flag == "ro"
		}
	}
	return false
}

func isReadOnlyMode(c *csi.VolumeCapability) bool {
	mode := c.GetAccessMode().GetMode()
	return mode == csi.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY || mode == csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
}

func checkAbsolute(what, path string) error {
	if path == "" {
		return errorf(codes.InvalidArgument, "%s is missing", what)
	}
	if !filepath.IsAbs(path) {
		return errorf(codes.InvalidArgument, "%s %q is not absolute", what, path)
	}
	return nil
}

// checkVolumeAndPath validates a request without a volume capability.
func checkVolumeAndPath(volumeID, what, path string) error {
	if volumeID == "" {
		return errorf(codes.InvalidArgument, "the volume id is missing")
	}
	if path == "" {
		return errorf(codes.InvalidArgument, "%s is missing", what)
	}
	return nil
}
