package controller_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// classOfClaims is the StorageClass of every claim, or why it cannot be read.
type classOfClaims struct {
	allowedTopologies bool
	err               error
}

func (c *classOfClaims) HasAllowedTopologies(context.Context, controller.Claim) (bool, error) {
	return c.allowedTopologies && c.err == nil, c.err
}

// accessibleIn creates a volume, and returns its topology as zones separated by spaces, each with its region.
func (p *process) accessibleIn(r *csi.CreateVolumeRequest) string {
	p.w.t.Helper()
	return strings.Join(lists.Map(must(p.w, p.CreateVolume, r).GetVolume().GetAccessibleTopology(), func(t *csi.Topology) string {
		return t.GetSegments()["region"] + t.GetSegments()[block.TopologyZone]
	}), " ")
}

// Nova has the zones a, b and c, and the request has only a. Either the class allows only that zone, or the node plugins of
// the others are restarting.
func TestAccessibleTopology(t *testing.T) {
	free, restricted := &classOfClaims{}, &classOfClaims{allowedTopologies: true}
	for name, c := range map[string]struct {
		ignoreZone, severalClouds, noClaim, noZone bool
		class                                      controller.StorageClasses
		// region is a further segment of the nodes, and additional that of --additional-topology.
		region, additional string
		want               string
	}{
		"ignore-volume-az":                  {ignoreZone: true, class: free},
		"allowedTopologies":                 {ignoreZone: true, class: restricted, want: "a"},
		"no API server":                     {ignoreZone: true},
		"class is forbidden":                {ignoreZone: true, class: &classOfClaims{err: cloud.ErrDenied}},
		"claim is in another cluster":       {ignoreZone: true, class: &classOfClaims{err: cloud.ErrNotFound}},
		"request names no claim":            {ignoreZone: true, class: restricted, noClaim: true},
		"additional topology":               {ignoreZone: true, class: free, region: "north/", additional: "north/", want: "north/"},
		"regional":                          {class: restricted},
		"several clouds":                    {severalClouds: true, class: free, want: "a b c"},
		"several clouds, ignore-volume-az":  {severalClouds: true, ignoreZone: true, region: "north/", want: "north/a north/b north/c"},
		"several clouds, no zones":          {severalClouds: true, ignoreZone: true, region: "north/", noZone: true, want: "north/"},
		"several clouds, allowedTopologies": {severalClouds: true, class: restricted, want: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				clouds := map[string]controller.Cloud{}
				if c.severalClouds {
					clouds["second"] = newCloud(t, 0).start().client
				}
				p := withVolumeZones(t, "nova").startAs(cluster, clouds, func(o *controller.Options) {
					o.IgnoreVolumeZone, o.StorageClasses = c.ignoreZone, c.class
					if c.additional != "" {
						o.AdditionalTopology = map[string]string{"region": c.additional}
					}
				})
				r := inTopology(createRequest("data", 1), "a")
				if c.region != "" {
					r.GetAccessibilityRequirements().GetPreferred()[0].Segments["region"] = c.region
				}
				if c.noZone {
					delete(r.GetAccessibilityRequirements().GetPreferred()[0].Segments, block.TopologyZone)
				}
				if c.noClaim {
					r.Parameters = nil
				}
				if got := p.accessibleIn(r); got != c.want {
					t.Errorf("the volume is accessible in %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestAccessibleTopology_WaitsForClass(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, class := withVolumeZones(t, "nova"), &classOfClaims{allowedTopologies: true}
		p := w.start(func(o *controller.Options) { o.IgnoreVolumeZone, o.StorageClasses = true, class })
		r := inTopology(createRequest("data", 1), "a")
		for range 2 {
			class.err = cloud.ErrUnavailable
			refused(w, p.CreateVolume, r, codes.Unavailable, "topology")
			time.Sleep(time.Minute)
			if got := p.accessibleIn(r); got != "" {
				t.Errorf("without its class, the volume is restricted to %q", got)
			}
			class.err = nil
			if got := p.accessibleIn(r); got != "a" {
				t.Errorf("the volume is accessible in %q, want the zone of its class", got)
			}
		}
	})
}

func TestAccessibleTopology_WaitsForZonesOfItsCloud(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "nova")
		p := w.startAs(cluster, map[string]controller.Cloud{"second": newCloud(t, 0).start().client}, func(o *controller.Options) { o.IgnoreVolumeZone = true })
		w.cloud.AddFault(simulator.Fault{Match: "GET /servers/detail", Status: http.StatusBadRequest})
		refused(w, p.CreateVolume, inTopology(createRequest("data", 1), "a"), codes.Unavailable, "availability zones")
	})
}
