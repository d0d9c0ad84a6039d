package controller_test

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// withVolumeZones returns a cloud with the compute zones a, b and c, and a server in a.
func withVolumeZones(t *testing.T, zones ...string) *testCloud {
	t.Helper()
	return newCloud(t, 1, func(o *simulator.Options) { o.Zones, o.VolumeZones = []string{"a", "b", "c"}, zones })
}

func inTopology(r *csi.CreateVolumeRequest, zones ...string) *csi.CreateVolumeRequest {
	r.AccessibilityRequirements = topology(zones...)
	return r
}

func TestRegionalStorage_ServesEveryZone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "nova")
		p := w.start()
		source := must(w, p.CreateVolume, inTopology(createRequest("data", 1), "a")).GetVolume().GetVolumeId()
		p.attach(source, w.nodes[0])
		snapshot := must(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "daily", SourceVolumeId: source, AccessibilityRequirements: topology("b")}).GetSnapshot()
		if got := snapshot.GetAccessibleTopology(); len(got) > 0 {
			t.Errorf("the snapshot is restricted to %v", got)
		}
		for _, r := range []*csi.CreateVolumeRequest{createRequest("data", 1), fromVolume("clone", 1, source), fromSnapshot("restored", 1, snapshot.GetSnapshotId())} {
			if got := must(w, w.start().CreateVolume, inTopology(r, "b", "c")).GetVolume().GetAccessibleTopology(); len(got) > 0 {
				t.Errorf("%s is restricted to %v", r.GetName(), got)
			}
		}
		if must(w, p.GetCapacity, &csi.GetCapacityRequest{AccessibleTopology: topology("b").GetRequisite()[0]}).GetAvailableCapacity() == 0 {
			t.Error("zone b has no capacity")
		}
		if p.hasEvent("VolumeZoneHasNoNode") || p.hasEvent("VolumeInOtherZone") {
			t.Error("got a warning about the zone")
		}
	})
}

// With --strict-topology the request has one zone, and the refusal makes the scheduler choose another node.
func TestRegionalStorage_NotInZoneOfServer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a")
		p := w.start()
		w.cloud.AddFault(simulator.Fault{Match: "GET /servers/detail", Status: http.StatusServiceUnavailable})
		if _, err := once(w, p.CreateVolume, inTopology(createRequest("strict", 1), "b")); err == nil {
			t.Error("a volume was created although the servers could not be listed")
		}
		w.cloud.ClearFaults()
		p = w.start()
		refused(w, p.CreateVolume, inTopology(createRequest("strict", 1), "b"), codes.ResourceExhausted, "ignore-volume-az")
		got := must(w, p.CreateVolume, inTopology(createRequest("data", 1), "b", "a")).GetVolume().GetAccessibleTopology()
		if len(got) != 1 || got[0].GetSegments()[block.TopologyZone] != "a" {
			t.Errorf("got the topology %v, want zone a", got)
		}
		p.wantEvent("VolumeInOtherZone", `preferred zone "b"`, "does not offer")
	})
}

func TestCreate_WarnsOfZoneOfSource(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		p := w.start()
		source := must(w, p.CreateVolume, inTopology(createRequest("primary", 1), "a", "b")).GetVolume().GetVolumeId()
		if p.hasEvent("VolumeInOtherZone") {
			t.Error("got a warning for a volume in the preferred zone")
		}
		must(w, p.CreateVolume, inTopology(fromSnapshot("replica", 1, p.snapshot("base", source, nil).GetSnapshotId()), "b", "a"))
		p.wantEvent("VolumeInOtherZone", `zone "a"`, "zone of its source")
	})
}

// nodeZones are the zones of a cluster's nodes. The zone "unreadable" makes every lookup fail.
type nodeZones []string

func (n nodeZones) HasNodeIn(_ context.Context, zone string) (bool, error) {
	if slices.Contains(n, "unreadable") {
		return false, errors.New("the API server is down")
	}
	return slices.Contains(n, zone), nil
}

// zoneCase is a cloud, a request and its result. Lists are separated by spaces.
type zoneCase struct {
	// nova defaults to "a b c". The project has a server in its first zone, and in those of servers.
	nova, cinder, disabled, servers string
	// nodes are the zones of the cluster's nodes; "" is a driver without an API server.
	nodes string
	// allowed is the path of the credentials' only access rule for Nova; "" allows every call.
	allowed string
	// requested is the topology of the request, class its parameter availability, and source the zone of the volume to copy.
	requested, class, source string
	// want is the volume's zone, followed by " only" if it is restricted to that zone; or "refused".
	want string
}

var zoneCases = map[string]zoneCase{
	"class names the only zone":          {cinder: "nova", requested: "a b c", class: "nova", want: "nova"},
	"class names a zone that Nova lacks": {cinder: "a b ceph", requested: "a b", class: "ceph", want: "ceph"},
	"class names a zone of Nova":         {cinder: "a b", requested: "a", class: "b", want: "b only"},
	"class names Nova's unused zone":     {cinder: "b", requested: "a", class: "b", want: "b only"},
	"disabled zone":                      {cinder: "nova ceph", disabled: "nova", requested: "a", want: "ceph"},
	"disabled zone of the node":          {cinder: "a b", disabled: "a", requested: "a", want: "refused"},
	"several zones that Nova lacks":      {cinder: "y x", requested: "a", want: "y"},
	"added zone of other nodes":          {cinder: "b nova", requested: "a", want: "nova"},
	"zone of a node comes first":         {cinder: "ceph b", requested: "a b", want: "b only"},
	"only zone is Nova's, but unused":    {cinder: "b", requested: "a", want: "b"},
	"source in a zone that Nova lacks":   {cinder: "a ceph", requested: "a", source: "ceph", want: "ceph"},
	"source in another zone of Nova":     {cinder: "a b", requested: "a", source: "b", want: "refused"},
	"source outside the class's zone":    {cinder: "x y", requested: "a", class: "x", source: "y", want: "refused"},

	"unrelated server in nova":     {nova: "a nova", cinder: "nova", servers: "nova", nodes: "a", requested: "a", want: "nova"},
	"the same without API server":  {nova: "a nova", cinder: "nova", servers: "nova", requested: "a", want: "nova"},
	"the same, unreadable nodes":   {nova: "a nova", cinder: "nova", servers: "nova", nodes: "unreadable", requested: "a", want: "refused"},
	"no server, unreadable nodes":  {cinder: "nova", nodes: "unreadable", requested: "a", want: "nova"},
	"other node in nova":           {nova: "a nova", cinder: "nova", servers: "nova", nodes: "a nova", requested: "a", want: "refused"},
	"nova is one of several pairs": {nova: "a nova", cinder: "a nova", requested: "a", class: "nova", want: "nova only"},

	"labels are Cinder's zones":       {cinder: "x y", requested: "y x", want: "y only"},
	"label is Cinder's only zone":     {cinder: "nova", requested: "nova", want: "nova only"},
	"source has the label of another": {cinder: "x y", requested: "x", source: "y", want: "refused"},
	"no topology, node in the zone":   {cinder: "nova", nodes: "nova", want: "nova only"},
	"no topology, no node there":      {cinder: "nova", nodes: "a", want: "nova"},
	"no topology, zone of Nova":       {cinder: "b", nodes: "a", want: "b only"},
	"no topology, no API server":      {cinder: "nova", want: "nova only"},

	"Nova's zones denied":                {cinder: "x y", allowed: "/**/servers/*", requested: "a", want: "x"},
	"denied, class names nova":           {cinder: "a nova", allowed: "/**/servers/*", requested: "a", class: "nova", want: "nova"},
	"denied, Nova may have the zone":     {cinder: "a b", allowed: "/**/servers/*", requested: "a", class: "b", want: "b only"},
	"denied, zone of the node disabled":  {cinder: "a b", disabled: "a", allowed: "/**/servers/*", requested: "a", want: "refused"},
	"denied, server in a zone of Cinder": {cinder: "a b", allowed: "/**/servers/*", requested: "c", want: "refused"},
	"servers denied too":                 {cinder: "nova", allowed: "/**/flavors", requested: "a", class: "nova", want: "nova"},
}

func (c zoneCase) start(t *testing.T) *process {
	t.Helper()
	w := newCloud(t, 1, func(o *simulator.Options) {
		o.Zones, o.VolumeZones = strings.Fields(cmp.Or(c.nova, "a b c")), strings.Fields(c.cinder)
	})
	for zone := range strings.FieldsSeq(c.disabled) {
		w.cloud.DisableVolumeZone(zone)
	}
	for zone := range strings.FieldsSeq(c.servers) {
		w.cloud.AddServer(simulator.ServerSpec{Name: "bastion", Zone: zone})
	}
	clouds := map[string]controller.Cloud{}
	if c.allowed != "" {
		clouds["own"] = w.clientAllowedInNova(c.allowed)
	}
	return w.startAs(cluster, clouds, func(o *controller.Options) {
		if c.nodes != "" {
			o.Nodes = nodeZones(strings.Fields(c.nodes))
		}
	})
}

// clientAllowedInNova returns a client whose access rules allow GET and POST in Cinder, and GET of one path in Nova.
func (tc *testCloud) clientAllowedInNova(path string) *storage.Client {
	tc.t.Helper()
	credential := tc.cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{Name: "csi", AccessRules: []simulator.AccessRule{
		{Service: "compute", Method: http.MethodGet, Path: path},
		{Service: "block-storage", Method: http.MethodGet, Path: "/**"},
		{Service: "block-storage", Method: http.MethodPost, Path: "/**"},
	}})
	on, err := session.New(config.Global{
		AuthURL: simulator.IdentityURL(simulator.Endpoint), EndpointType: "public",
		ApplicationCredentialID: credential.ID, ApplicationCredentialSecret: credential.Secret,
	}, session.Options{Transport: tc.cloud.Transport()})
	if err != nil {
		tc.t.Fatal(err)
	}
	return storage.New(on, storage.Options{})
}

// requests returns the request for an empty volume, or those for a clone and a restored snapshot.
func (c zoneCase) requests(p *process) []*csi.CreateVolumeRequest {
	if c.source == "" {
		return []*csi.CreateVolumeRequest{createRequest("data", 1)}
	}
	source := p.in(c.source, "source")
	return []*csi.CreateVolumeRequest{fromVolume("clone", 1, source), fromSnapshot("restored", 1, p.snapshot("daily", source, nil).GetSnapshotId())}
}

func TestRegionalStorage_Topology(t *testing.T) {
	for name, c := range zoneCases {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				p := c.start(t)
				for _, r := range c.requests(p) {
					r.Parameters["availability"] = c.class
					inTopology(r, strings.Fields(c.requested)...)
					if c.want == "refused" {
						refused(p.w, p.CreateVolume, r, codes.ResourceExhausted, "zone")
						continue
					}
					for range 2 { // the second call finds the volume
						v := must(p.w, p.CreateVolume, r).GetVolume()
						got := p.w.cloud.Volume(v.GetVolumeId()).Zone
						if at := v.GetAccessibleTopology(); len(at) > 0 {
							got = at[0].GetSegments()[block.TopologyZone] + " only"
						}
						if got != c.want {
							t.Errorf("%s: got %s, want %s", r.GetName(), got, c.want)
						}
					}
				}
			})
		})
	}
}

// Without a topology, the scheduler could place a Pod on a node of the other cloud.
func TestRegionalStorage_SnapshotStaysInItsCloud(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, other := withVolumeZones(t, "nova"), withVolumeZones(t, "nova")
		p := w.startAs(cluster, map[string]controller.Cloud{"second": other.start().client})
		v := must(w, p.CreateVolume, inTopology(createRequest("data", 1), "a", "b")).GetVolume()
		snapshot := must(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "daily", SourceVolumeId: v.GetVolumeId(), AccessibilityRequirements: topology("a", "b")}).GetSnapshot()
		zones := lists.Map(snapshot.GetAccessibleTopology(), func(t *csi.Topology) string { return t.GetSegments()[block.TopologyZone] })
		if !slices.Equal(zones, []string{"a", "b"}) {
			t.Errorf("the snapshot is accessible in %v, want the requested zones", zones)
		}
	})
}

func TestRegionalStorage_Capacity(t *testing.T) {
	for cinder, want := range map[string]bool{"b ceph": true, "b c": false} {
		inBubble(t, func(t *testing.T) {
			p := zoneCase{cinder: cinder}.start(t)
			got := must(p.w, p.GetCapacity, &csi.GetCapacityRequest{AccessibleTopology: topology("a").GetRequisite()[0]}).GetAvailableCapacity()
			if got > 0 != want {
				t.Errorf("with Cinder's zones %s, zone a has %d bytes", cinder, got)
			}
		})
	}
}

// Another node would get a volume in the same zone, and ResourceExhausted makes the provisioner try that without a pause.
func TestRegionalStorage_FailureIsNotRescheduled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := zoneCase{cinder: "x y"}.start(t)
		p.w.cloud.FailNextVolumeWork(simulator.CreateVolume, "no room")
		refused(p.w, p.CreateVolume, inTopology(createRequest("data", 1), "a"), codes.FailedPrecondition, "no room")
	})
}

// The node affinity of a PV cannot be corrected later, and a final error would leak the volume.
func TestRegionalStorage_WaitsForNova(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := zoneCase{cinder: "nova"}.start(t)
		r := inTopology(createRequest("data", 1), "a")
		r.Parameters["availability"] = "nova"
		p.w.cloud.AddFault(simulator.Fault{Match: "GET /servers/detail", Status: http.StatusBadRequest})
		refused(p.w, p.CreateVolume, r, codes.Aborted, "availability zones")
		p.w.cloud.ClearFaults()
		if got := must(p.w, p.CreateVolume, r).GetVolume().GetAccessibleTopology(); len(got) > 0 {
			t.Errorf("the volume is restricted to %v", got)
		}
	})
}
