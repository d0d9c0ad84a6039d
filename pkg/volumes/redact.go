package volumes

import (
	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/kubernetes-csi/csi-lib-utils/protosanitizer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// accountTokens is the key of the volume context in which the kubelet passes the tokens of a Pod's service account, if
// the CSIDriver object has tokenRequests.
const accountTokens = "csi.storage.k8s.io/serviceAccount.tokens"

// loggedRequest formats a request for the log. It masks more than protosanitizer, which knows only the fields that the
// CSI specification marks as secret.
type loggedRequest struct{ request any }

// String returns the request without secrets, values of mount options and tokens.
func (l loggedRequest) String() string {
	request, ok := l.request.(proto.Message)
	if !ok {
		return text.Mask
	}
	request = proto.Clone(request)
	var capabilities []*csi.VolumeCapability
	switch r := request.(type) {
	case interface{ GetVolumeCapability() *csi.VolumeCapability }:
		capabilities = append(capabilities, r.GetVolumeCapability())
	case interface {
		GetVolumeCapabilities() []*csi.VolumeCapability
	}:
		capabilities = r.GetVolumeCapabilities()
	}
	for _, c := range capabilities {
		if mount := c.GetMount(); mount != nil {
			mount.MountFlags = block.MaskMountFlags(mount.GetMountFlags())
		}
	}
	if r, ok := request.(interface{ GetVolumeContext() map[string]string }); ok && r.GetVolumeContext()[accountTokens] != "" {
		r.GetVolumeContext()[accountTokens] = text.Mask
	}
	return protosanitizer.StripSecrets(request).String()
}

// sanitizeForEvent cleans up the message of a gRPC error with text.Message, because the sidecars and the kubelet copy it into
// events.
func sanitizeForEvent(err error) error {
	if err == nil {
		return nil
	}
	s := status.Convert(err).Proto()
	s.Message = text.Message(s.GetMessage())
	return status.ErrorProto(s)
}
