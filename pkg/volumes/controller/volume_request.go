package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

func (s sizeRange) text() string {
	if s.maxGiB == 0 {
		return fmt.Sprintf("%d or more", s.minGiB)
	}
	return fmt.Sprintf("%d to %d", s.minGiB, s.maxGiB)
}

// volumeRequest returns the request to Cinder.
func (c *creation) volumeRequest(ctx context.Context) (block.VolumeRequest, error) {
	o := c.request
	w := block.VolumeRequest{
		Name: o.name, Description: "Created by " + block.DriverName, Type: o.volumeType, SizeGiB: max(o.sizes.minGiB, 1), Metadata: maps.Clone(o.metadata),
	}
	if o.encryptedBy != "" && c.p.plainTypes.hasAndRenew(o.key()) {
		return w, c.notEncrypted()
	}
	source, err := c.source(ctx, &w)
	if err != nil {
		return w, err
	}
	if w.SizeGiB = max(w.SizeGiB, source.sizeGiB); o.sizes.maxGiB != 0 && w.SizeGiB > o.sizes.maxGiB {
		return w, status.Errorf(codes.OutOfRange, "the source has %d GiB, and the request allows at most %d", source.sizeGiB, o.sizes.maxGiB)
	}
	if w.AvailabilityZone, err = c.chooseZone(ctx, source.zone); err != nil {
		return w, err
	}
	if err := c.checkMultiattach(ctx); err != nil {
		return w, err
	}
	return w, c.setSchedulerHints(ctx, &w)
}

// volumeSource has the minimum size and the zone that the source imposes on a new volume.
type volumeSource struct {
	sizeGiB int64
	zone    string
}

// source reads the source of the volume and waits until it can be used.
func (c *creation) source(ctx context.Context, w *block.VolumeRequest) (volumeSource, error) {
	if c.request.sourceVolumeID != "" {
		v, err := c.p.awaitReady(ctx, verdict.SourceVolume, c.request.sourceVolumeID)
		w.SourceVolumeID = v.ID
		if err == nil && c.request.encryptedBy != "" && !v.Encrypted {
			err = c.sourceNotEncrypted("volume " + v.ID + " is not encrypted")
		}
		return volumeSource{v.SizeGiB, v.AvailabilityZone}, err
	}
	if c.request.sourceSnapshotID == "" {
		return volumeSource{}, nil
	}
	snapshot, err := c.p.volumeCopy(ctx, c.request.sourceSnapshotID)
	if err != nil {
		return volumeSource{}, err
	}
	if snapshot, err = c.p.awaitRestorable(ctx, snapshot); err != nil {
		return volumeSource{}, err
	}
	if err := c.checkCopyEncrypted(ctx, snapshot); err != nil {
		return volumeSource{}, err
	}
	if snapshot.isBackup {
		sizeGiB, err := c.planRestore(ctx, snapshot, w)
		return volumeSource{sizeGiB: sizeGiB}, err
	}
	w.SourceSnapshotID = snapshot.id
	copies := []volumeCopy{snapshot}
	err = c.p.fillZones(ctx, copies)
	return volumeSource{snapshot.sizeGiB, copies[0].zone}, err
}

// awaitReady reads a volume and calls awaitActionable.
func (p *project) awaitReady(ctx context.Context, q verdict.Question, id string) (block.Volume, error) {
	v, err := p.volume(ctx, id)
	if err != nil {
		return v, readError(ctx, "read volume "+id, err)
	}
	return p.awaitActionable(ctx, q, v)
}

// awaitActionable waits while the verdict on the volume is Wait, and returns an error if it is Refuse.
func (p *project) awaitActionable(ctx context.Context, q verdict.Question, v block.Volume) (block.Volume, error) {
	decide := func(v block.Volume) verdict.Verdict {
		return verdict.Decide(q, verdict.Facts{Status: string(v.Status)})
	}
	if decide(v).Action == verdict.Wait {
		var err error
		if v, err = p.awaitVolume(ctx, v.ID, func(v block.Volume) bool { return decide(v).Action != verdict.Wait }); err != nil {
			return v, err
		}
	}
	if rule := decide(v); rule.Action == verdict.Refuse {
		return v, volumeRefusal(rule, v, "")
	}
	return v, nil
}

// checkMultiattach returns an error if the volume type does not support the access mode of the
// request.
func (c *creation) checkMultiattach(ctx context.Context) error {
	if !c.request.multiWriter {
		return nil
	}
	if c.request.volumeType == "" {
		return invalidArgument("ReadWriteMany needs a StorageClass whose parameter type names a volume type with multiattach")
	}
	t, err := c.p.Type(ctx, c.request.volumeType)
	if errors.Is(err, cloud.ErrNotFound) {
		return invalidArgument("there is no volume type %q", c.request.volumeType)
	}
	if err != nil {
		return readError(ctx, "read volume type "+c.request.volumeType, err)
	}
	if !t.Multiattach && t.ExtraSpecs != nil || c.p.singleAttachTypes.hasAndRenew(c.request.key()) {
		return notMultiattach(t.Name)
	}
	return nil // checked on the created volume, see compareType
}

func notMultiattach(volumeType string) error {
	return invalidArgument("ReadWriteMany needs a volume type with multiattach, which %q does not have", volumeType)
}

// claimSettings are the annotations of a claim.
type claimSettings struct {
	// sameHost and differentHost are the volumes with which a new one must, and must not, share its storage host: names
	// or IDs, separated by commas.
	sameHost, differentHost string
	consents                []consent
}

func (c *creation) claim() Claim {
	return Claim{Namespace: c.request.metadata[claimNamespace], Name: c.request.metadata[claimName]}
}

// readClaim returns cloud.ErrNotFound if the request names no existing claim, and cloud.ErrDenied if the driver cannot read
// claims.
func (c *creation) readClaim(ctx context.Context) (settings claimSettings, unknown unknownParameters, err error) {
	switch {
	case c.claim().Name == "":
		return settings, unknown, cloud.ErrNotFound
	case c.s.options.Claims == nil:
		return settings, unknown, cloud.ErrDenied
	}
	annotations, err := c.s.options.Claims.Annotations(ctx, c.claim())
	if err != nil {
		return settings, unknown, err
	}
	unknown, err = claimAnnotations.read(annotations, &settings)
	unknown.names = slices.DeleteFunc(unknown.names, func(name string) bool { return !IsUnknownClaimAnnotation(name) })
	return settings, unknown, err
}

// setSchedulerHints sets the scheduler hints for the affinity annotations of the claim.
func (c *creation) setSchedulerHints(ctx context.Context, w *block.VolumeRequest) error {
	if c.s.options.Claims == nil || c.s.options.IgnoreAffinity {
		return nil
	}
	desired, unknown, err := c.readClaim(ctx)
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}
	if err != nil {
		return readError(ctx, "read PVC "+c.claim().Namespace+"/"+c.claim().Name, err)
	}
	c.s.warnUnknown(ctx, claimSubject(c.request.metadata), unknown)
	if w.SameHost, err = c.resolveVolumeIDs(ctx, desired.sameHost); err != nil {
		return err
	}
	w.DifferentHost, err = c.resolveVolumeIDs(ctx, desired.differentHost)
	return err
}

// resolveVolumeIDs returns the IDs for a list of names and IDs of volumes.
func (c *creation) resolveVolumeIDs(ctx context.Context, list string) ([]string, error) {
	var ids []string
	for _, name := range strings.Split(list, ",") {
		name = strings.TrimSpace(name)
		if name == "" {
			continue
		}
		found, err := c.p.VolumesNamed(ctx, name)
		if err != nil {
			return nil, readError(ctx, "look for volume "+name, err)
		}
		if len(found) == 0 {
			ids = append(ids, name)
			continue
		}
		for _, v := range found {
			ids = append(ids, v.ID)
		}
	}
	return ids, nil
}
