package controller

import (
	"context"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/volumes/block"
)

// unhealthy maps error statuses of volumes to CSI health conditions.
var unhealthy = map[block.Status]struct {
	kind    csi.VolumeHealthErrorType
	message string
}{
	block.StatusError:          {csi.VolumeHealthErrorType_INACCESSIBLE, "the volume is in status error in Cinder: it cannot be attached"},
	block.StatusErrorRestoring: {csi.VolumeHealthErrorType_DATA_LOSS, "a backup was being restored onto the volume and failed: its data is not reliable"},
	block.StatusErrorExtending: {csi.VolumeHealthErrorType_DEGRADED, "an extension failed: the volume works with its old size, but cannot be attached again"},
	block.StatusErrorDeleting:  {csi.VolumeHealthErrorType_DATA_LOSS, "the volume was being deleted and that failed: its data is not reliable"},
	block.StatusErrorAttaching: {csi.VolumeHealthErrorType_DEGRADED, "an attachment failed and was not undone"},
	block.StatusErrorDetaching: {csi.VolumeHealthErrorType_DEGRADED, "a detachment failed and was not undone"},
	block.StatusErrorBackingUp: {csi.VolumeHealthErrorType_DEGRADED, "a backup failed: the volume works, but cannot be attached again"},
}

// health returns the health of a volume, without entries if it is healthy.
func health(v block.Volume) *csi.VolumeHealth {
	h := &csi.VolumeHealth{VolumeId: v.ID}
	if a, ok := unhealthy[v.Status]; ok {
		h.HealthStatuses = []*csi.VolumeHealth_VolumeHealthEntry{{Status: a.kind, Reason: camelCase(string(v.Status)), Message: a.message}}
	}
	return h
}

// camelCase turns a status into a reason: "error_backing-up" becomes ErrorBackingUp.
func camelCase(name string) string {
	var b strings.Builder
	for _, word := range strings.FieldsFunc(name, func(r rune) bool { return r == '_' || r == '-' }) {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// ControllerGetVolumeHealth returns the health of a volume, based on its status in Cinder.
func (s *Service) ControllerGetVolumeHealth(ctx context.Context, r *csi.ControllerGetVolumeHealthRequest) (*csi.ControllerGetVolumeHealthResponse, error) {
	v, err := s.existingVolume(ctx, r.GetVolumeId(), r.GetSecrets())
	if err != nil {
		return nil, err
	}
	return &csi.ControllerGetVolumeHealthResponse{VolumeHealth: health(v)}, nil
}

// ControllerListVolumeHealth lists the unhealthy volumes on one page of all volumes.
func (s *Service) ControllerListVolumeHealth(ctx context.Context, r *csi.ControllerListVolumeHealthRequest) (*csi.ControllerListVolumeHealthResponse, error) {
	page, next, err := s.volumePage(ctx, r.GetStartingToken(), r.GetMaxEntries())
	if err != nil {
		return nil, err
	}
	answer := &csi.ControllerListVolumeHealthResponse{NextToken: next}
	for _, v := range page {
		if h := health(v); len(h.HealthStatuses) > 0 {
			answer.Entries = append(answer.Entries, h)
		}
	}
	return answer, nil
}
