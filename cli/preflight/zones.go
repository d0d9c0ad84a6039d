package preflight

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// availabilityZones are the zones of Nova and of Cinder.
type availabilityZones struct {
	all snapshot.Result[block.Zones]
	// volumeErr is why Cinder's zones cannot be read. all leaves them out if the credentials may not.
	volumeErr error
}

func readZones(ctx context.Context, s *snapshot.Snapshot, client *storage.Client) availabilityZones {
	return availabilityZones{
		volumeErr: snapshot.Once(ctx, s, "zones of Cinder", client.Zones).Err,
		all:       snapshot.Once(ctx, s, "zones of Nova", client.AllZones),
	}
}

// check reports whether a PVC gets a volume in every zone of Nova. Like volumesCheck, it never fails.
func (z availabilityZones) check(ignoreVolumeZone bool) Result {
	if ignoreVolumeZone {
		return result(OK, "nodes in every zone use every volume: ignore-volume-az is set")
	}
	if err := cmp.Or(z.volumeErr, z.all.Err); err != nil {
		return unreadExtra(err, "openstack availability zone list")
	}
	zones := z.all.Value
	compute, volume := lists.Unique(slices.Concat(zones.Compute, zones.Servers)), zones.Volume
	unrestricted := zones.Unrestricted(nil)
	unmatched := lists.Filter(compute, func(zone string) bool { return !slices.Contains(volume, zone) })
	switch {
	case len(compute) == 0 || len(volume) == 0:
		return result(Skipped, "these credentials see no zones to compare", "# with your own login:", "openstack availability zone list")
	case len(unmatched) == 0:
		return result(OK, "Cinder has Nova's zones: "+strings.Join(compute, ", "))
	case len(unrestricted) > 0 && len(volume) == 1:
		return result(OK, "Cinder's only zone, "+volume[0]+", serves all zones of Nova, so ignore-volume-az is not needed")
	case len(unrestricted) > 0:
		return result(OK, "Pods in "+strings.Join(unmatched, ", ")+" use Cinder's volumes in "+strings.Join(unrestricted, ", ")+", so ignore-volume-az is not needed")
	}
	return result(Warning, "Pods in "+strings.Join(unmatched, ", ")+" may get no volume: Cinder only has "+strings.Join(volume, ", "),
		"# if volumes attach across zones, write ignore-volume-az=true into [BlockStorage]",
		"# otherwise, run Pods with PVCs only in Cinder's zones")
}
