package controller

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// volumePage reads one page of the volumes of all clouds. A token is CLOUD/MARKER; the marker is
// the ID of the last volume of the previous page, or "" at the beginning of a cloud.
func (s *Service) volumePage(ctx context.Context, token string, maxEntries int32) (page []block.Volume, next string, err error) {
	if maxEntries < 0 {
		return nil, "", invalidArgument("max_entries is negative")
	}
	names := slices.Sorted(maps.Keys(s.projects))
	name, marker := names[0], ""
	if token != "" {
		at := strings.LastIndex(token, "/")
		if at < 0 || s.projects[token[:at]] == nil {
			return nil, "", aborted("unknown token %q: list again from the beginning", token)
		}
		name, marker = token[:at], token[at+1:]
	}
	page, after, err := s.projects[name].VolumePage(ctx, marker, int(maxEntries))
	if err != nil {
		return nil, "", pageError(ctx, "list volumes", marker, err)
	}
	if after != "" {
		return page, name + "/" + after, nil
	}
	if i := slices.Index(names, name); i+1 < len(names) {
		return page, names[i+1] + "/", nil
	}
	return page, "", nil
}

// pageError returns the gRPC error for a page that could not be read. If the marker is no longer valid, the code is
// Aborted, which tells the caller to list again from the beginning.
func pageError(ctx context.Context, what, marker string, err error) error {
	if marker != "" && (errors.Is(err, cloud.ErrNotFound) || errors.Is(err, cloud.ErrInvalid)) {
		return aborted("%s: the token is no longer valid, list again from the beginning: %v", what, err)
	}
	return readError(ctx, what, err)
}

// ListVolumes lists the volumes of all clouds page by page. Without a limit in the request a page
// is as large as the cloud makes it, so that no complete list is held in memory.
func (s *Service) ListVolumes(ctx context.Context, r *csi.ListVolumesRequest) (*csi.ListVolumesResponse, error) {
	requested := time.Now()
	page, next, err := s.volumePage(ctx, r.GetStartingToken(), r.GetMaxEntries())
	if err != nil {
		return nil, err
	}
	answer := &csi.ListVolumesResponse{NextToken: next, Entries: make([]*csi.ListVolumesResponse_Entry, 0, len(page))}
	for _, v := range page {
		s.attachments.noteListed(v, requested)
		answer.Entries = append(answer.Entries, &csi.ListVolumesResponse_Entry{
			Volume: s.describe(v), Status: &csi.ListVolumesResponse_VolumeStatus{PublishedNodeIds: attachedServers(v)},
		})
	}
	return answer, nil
}

// ControllerGetVolume returns one volume and the nodes it is attached to. The request selects no
// cloud: all are searched.
func (s *Service) ControllerGetVolume(ctx context.Context, r *csi.ControllerGetVolumeRequest) (*csi.ControllerGetVolumeResponse, error) {
	var v block.Volume
	var err error
	for _, name := range slices.Sorted(maps.Keys(s.projects)) {
		if v, err = s.projects[name].existingVolume(ctx, r.GetVolumeId()); status.Code(err) != codes.NotFound {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	return &csi.ControllerGetVolumeResponse{
		Volume: s.describe(v), Status: &csi.ControllerGetVolumeResponse_VolumeStatus{PublishedNodeIds: attachedServers(v)},
	}, nil
}

// existingVolume returns a volume, or NotFound.
func (s *Service) existingVolume(ctx context.Context, id string, secrets map[string]string) (block.Volume, error) {
	p, err := s.project(secrets)
	if err != nil {
		return block.Volume{}, err
	}
	return p.existingVolume(ctx, id)
}

func (p *project) existingVolume(ctx context.Context, id string) (block.Volume, error) {
	if id == "" {
		return block.Volume{}, invalidArgument("the request has no volume id")
	}
	v, err := p.volume(ctx, id)
	if err != nil {
		return v, readError(ctx, "read volume "+id, err)
	}
	if v.Status == block.StatusGone {
		return v, status.Errorf(codes.NotFound, "there is no volume %s", id)
	}
	return v, nil
}

// GetCapacity returns the project's remaining quota. The free capacity of the storage backends is visible to
// administrators only.
func (s *Service) GetCapacity(ctx context.Context, r *csi.GetCapacityRequest) (*csi.GetCapacityResponse, error) {
	p := s.projects[s.defaultCloud]
	answer := &csi.GetCapacityResponse{MinimumVolumeSize: wrapperspb.Int64(gib)}
	zone := r.GetAccessibleTopology().GetSegments()[block.TopologyZone]
	if zone != "" && s.usesCinderZones() {
		cinderZones, err := p.Zones(ctx)
		if err != nil {
			return nil, readError(ctx, "list storage availability zones", err)
		}
		if len(cinderZones) > 0 && block.ZoneOf(zone, cinderZones) == "" {
			regional, err := s.regionalZones(ctx, p, cinderZones, []string{zone})
			if err != nil {
				return nil, err
			}
			if len(regional) == 0 {
				return answer, nil
			}
		}
	}
	limits, err := p.Limits(ctx)
	if err != nil {
		return nil, readError(ctx, "read limits of the project", err)
	}
	answer.AvailableCapacity = availableBytes(limits)
	return answer, nil
}

// availableBytes returns how much can still be created, in bytes.
func availableBytes(l block.Limits) int64 {
	if l.MaxVolumes >= 0 && l.UsedVolumes >= l.MaxVolumes {
		return 0
	}
	free := l.MaxGigabytes - l.UsedGigabytes
	if l.MaxGigabytes < 0 || free > math.MaxInt64/gib {
		return math.MaxInt64 / gib * gib
	}
	return max(free, 0) * gib
}
