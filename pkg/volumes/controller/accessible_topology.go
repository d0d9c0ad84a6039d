package controller

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
)

// The accessible topology of a new volume becomes the node affinity of its PersistentVolume, which cannot be changed.
// external-provisioner requests the allowedTopologies of the StorageClass or, if there are none, the zones in which a
// node plugin is registered at that moment. The two cases look the same in the request, so the driver reads the
// StorageClass.

// StorageClasses looks up the StorageClass of a claim.
type StorageClasses interface {
	// HasAllowedTopologies reports whether the class of the claim sets allowedTopologies.
	HasAllowedTopologies(ctx context.Context, claim Claim) (bool, error)
}

// classReadGracePeriod is how long CreateVolume keeps failing while StorageClasses cannot be read. After that, the
// driver assumes that they have no allowedTopologies. In a hosted control plane, it may never be able to reach the API
// server that its sidecars use.
const classReadGracePeriod = time.Minute

// accessibleTopology returns where a new volume can be used.
func (c *creation) accessibleTopology(ctx context.Context, v block.Volume) ([]*csi.Topology, error) {
	s, requested := c.s, c.request.topologies
	ignoresZone, severalClouds := s.options.Topology && s.options.IgnoreVolumeZone, len(s.projects) > 1
	switch {
	case !ignoresZone && !c.request.regional:
		return s.topology(v.AvailabilityZone), nil
	case len(requested) == 0, !ignoresZone && !severalClouds:
		return s.topology(""), nil
	}
	switch allowed, err := c.hasAllowedTopologies(ctx); {
	case err != nil:
		return nil, err
	case allowed:
		return requested, nil
	case severalClouds: // only the topology keeps Pods in the cloud of their volume
		return c.p.addComputeZones(ctx, requested)
	default:
		return s.topology(""), nil
	}
}

// hasAllowedTopologies reports whether the requested topology is known to come from the StorageClass.
func (c *creation) hasAllowedTopologies(ctx context.Context) (bool, error) {
	claim := c.claim()
	if c.s.options.StorageClasses == nil || claim.Name == "" {
		return false, nil
	}
	allowed, err := c.s.options.StorageClasses.HasAllowedTopologies(ctx, claim)
	if err == nil {
		c.s.classesFailingSince.Store(nil)
		return allowed, nil
	}
	if !isAnyOf(err, cloud.ErrNotFound, cloud.ErrDenied) {
		now := time.Now()
		c.s.classesFailingSince.CompareAndSwap(nil, &now)
		if since := c.s.classesFailingSince.Load(); since == nil || now.Sub(*since) < classReadGracePeriod {
			return false, readError(ctx, "find the topology of volume "+c.request.name, err)
		}
	}
	klog.FromContext(ctx).Info("Assuming that the StorageClass has no allowedTopologies", "name", c.request.name, "err", err)
	return false, nil
}

// addComputeZones returns the requested topologies, plus a copy of each for every other zone of Nova.
func (p *project) addComputeZones(ctx context.Context, requested []*csi.Topology) ([]*csi.Topology, error) {
	zones, err := p.AllZones(ctx)
	if err != nil {
		return nil, readError(ctx, "list availability zones", err)
	}
	all := slices.Clone(requested)
	for _, t := range lists.Filter(requested, func(t *csi.Topology) bool { return t.GetSegments()[block.TopologyZone] != "" }) {
		for _, zone := range slices.Concat(zones.Compute, zones.Servers) {
			segments := maps.Clone(t.GetSegments())
			segments[block.TopologyZone] = cloud.VolumeZoneValue(zone)
			if !slices.ContainsFunc(all, func(other *csi.Topology) bool { return maps.Equal(other.GetSegments(), segments) }) {
				all = append(all, &csi.Topology{Segments: segments})
			}
		}
	}
	return all, nil
}
