package cleanup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/connect"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/testing/skip"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// Two clusters have the default names, and one of them ends. The documented commands run in any order and repeatedly,
// while any read fails. The neighbour, and what was kept, lose nothing, and in the end the other cluster is gone.
func TestCleanup_NeighbourLosesNothing(t *testing.T) {
	skip.Slow(t)
	seeds := 400
	if testing.Short() {
		seeds = 40
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHistory(t, uint64(seed))
				for range 6 {
					if h.chance(3) {
						h.endServers()
					}
					h.run(pick(h, h.commands()...), h.chance(2))
				}
				h.endServers()
				h.run(Options{ClusterID: dead.UID, DeleteVolumes: true, DeleteBackups: true}, false)
				h.checkGone()
			})
		})
	}
}

// history is a project with the clusters alive, which the fixture's API server has, and dead.
type history struct {
	*living
	random *rand.Rand
	log    []string

	old *tooltest.Stack
	// oldServers are those of dead that still exist.
	oldServers []simulator.Server
	// ownRouter: dead has a router to itself. kubeCluster: kubectl points at alive.
	ownRouter, inKubeconfig bool
	// seenByIDs: only the IDs of its volumes show alive. It is then taken for a cluster that is selected without an ID.
	seenByIDs bool
	// inherits: alive uses volumes that dead has created.
	// managed: its controller manager runs.
	inherits, managed bool
	// safe has what must stay as it is, by a description.
	safe map[string]bool
}

func (h *history) chance(oneIn int) bool { return h.random.IntN(oneIn) == 0 }

func pick[T any](h *history, all ...T) T { return all[h.random.IntN(len(all))] }

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{living: &living{tooltest.NewBubbleLiving(t)}, random: rand.New(rand.NewPCG(seed, 0))}
	h.Cloud.SetVolumePace(simulator.VolumePace{})
	time.Sleep(time.Hour)
	h.addDead()
	before := h.objects()
	h.addAlive()
	h.safe = h.objects()
	maps.DeleteFunc(h.safe, func(object string, _ bool) bool {
		return before[object] && !strings.HasPrefix(object, "route") && !strings.HasPrefix(object, "pairs")
	})
	if h.chance(2) {
		h.ConfigureRouter(h.old)
	}
	if h.chance(2) {
		h.project().tagRouter(h.old, dead)
	}
	if h.chance(3) {
		h.project().tagRouter(h.Stack, alive)
	}
	return h
}

// addDead adds the cluster that ends: on its own network with the neighbour's addresses, or on the neighbour's network.
func (h *history) addDead() {
	w := h.project()
	if h.ownRouter = h.chance(2); h.ownRouter {
		h.old = h.AddStack("old", "192.168.11.0/24", "10.244", 2)
	} else {
		h.old = &tooltest.Stack{Net: h.Stack.Net, Router: h.Stack.Router}
		h.old.Servers = []simulator.Server{h.Cloud.AddServer(simulator.ServerSpec{Name: "old-0", Networks: []simulator.NIC{{NetworkID: h.old.Net.ID}}})}
	}
	h.oldServers = h.old.Servers
	if h.chance(3) {
		h.Cloud.SetAddressPairs(w.overlay("vpn").Servers[0].PortIDs[0], simulator.AddressPairState{IPAddress: "10.8.0.0/24"})
	}
	for _, name := range []string{"web", "mail"}[:h.random.IntN(3)] {
		w.serviceWithMembers(h.old, dead, name)
	}
	h.addData(pick(h, dead, unmarked), "old-data")
	h.Cloud.AttachVolumeOutOfBand(h.old.Servers[0].ID, w.volumeOf(pick(h, dead, unmarked), "old-logs"))
	if !h.ownRouter { // two clusters do not run on one router with one pod CIDR
		h.endServers()
		time.Sleep(time.Hour)
		h.Stack.Servers = append(h.Stack.Servers, w.successor(h.old, h.old.Servers[0].Addresses[0]).Servers...)
	}
}

// addAlive gives the neighbour its objects. At least one thing shows that it exists.
func (h *history) addAlive() {
	w, driver := h.project(), pick(h, alive, unmarked)
	if h.managed = !h.chance(3); h.managed {
		h.startManager()
	}
	h.retain("archive", h.addData(pick(h, driver, unmarked), "archive"))
	sign := h.random.IntN(5)
	has := func(n int) bool { return sign == n || h.chance(4) }
	routes, balancer, attached, identified := has(0), has(1), has(2), has(3)
	h.inKubeconfig = has(4)
	if !routes {
		w.dropRoutes(h.Stack)
	}
	if balancer {
		w.serviceWithMembers(h.Stack, pick(h, alive, unmarked), "web")
	}
	if attached {
		h.Cloud.AttachVolumeOutOfBand(pick(h, h.Stack.Servers...).ID, w.volumeOf(driver, "in-use"))
	}
	if identified {
		w.volumeOf(alive, "new")
	}
	if h.inherits = h.chance(4); h.inherits {
		h.retain("inherited-idle", h.addData(dead, "inherited-idle"))
		if !h.inKubeconfig {
			h.Cloud.AttachVolumeOutOfBand(pick(h, h.Stack.Servers...).ID, w.volumeOf(dead, "inherited"))
		}
	}
	h.log = append(h.log, fmt.Sprintf("the neighbour has a controller manager %v, inherited volumes %v", h.managed, h.inherits))
	h.seenByIDs = !slices.Contains([]bool{routes, balancer, attached, h.inKubeconfig}, true)
	h.log = append(h.log, fmt.Sprintf("own router %v; the neighbour has routes %v, a load balancer %v, an attached volume %v, an ID %v, kubectl %v",
		h.ownRouter, routes, balancer, attached, identified, h.inKubeconfig))
}

// addData adds a detached volume with a snapshot, and a backup that has outlived its volume.
func (h *history) addData(c owner.Cluster, name string) string {
	store, ctx := connect.Storage(h.Client()), h.T.Context()
	id, gone := h.project().volumeOf(c, name), h.project().volumeOf(c, name+"-gone")
	_, err := store.CreateSnapshot(ctx, block.SnapshotRequest{Name: name, VolumeID: id, Metadata: metadataOf(c)})
	h.must(err)
	_, err = store.CreateBackup(ctx, block.BackupRequest{Name: name, VolumeID: gone, Metadata: metadataOf(c)})
	h.must(err)
	time.Sleep(time.Minute)
	h.must(store.DeleteVolume(ctx, gone))
	time.Sleep(time.Minute)
	return id
}

func (h *history) must(err error) {
	if h.T.Helper(); err != nil {
		h.T.Fatal(err)
	}
}

func (h *history) endServers() {
	h.Die(&tooltest.Stack{Servers: h.oldServers})
	h.oldServers = nil
}

// commands are those of the guide, and of scripts for earlier releases.
func (h *history) commands() []Options {
	all := []Options{
		{},
		{ClusterID: dead.UID, CIDRs: podCIDRs},
		{ClusterID: dead.UID, CIDRs: podCIDRs, KeepAddresses: true},
		{ClusterID: dead.UID, KeepAddresses: true},
		{ClusterID: dead.UID, DeleteVolumes: true, DeleteBackups: true},
		{ClusterID: dead.UID, VolumeCluster: dead.Name},
		{ClusterID: dead.UID, VolumeCluster: dead.Name, DeleteVolumes: true, DeleteBackups: true},
		{ClusterID: dead.UID, VolumeCluster: dead.Name, DeleteVolumes: true, DeleteBackups: true, CIDRs: podCIDRs},
	}
	byName := h.managed || !h.inKubeconfig // else kubectl points at a stopped cluster of that name, which selects it
	if byName {
		all = append(all, Options{ClusterName: dead.Name, ByName: true, CIDRs: podCIDRs})
	}
	if !h.seenByIDs {
		all = append(all, Options{VolumeCluster: dead.Name, DeleteVolumes: true, DeleteBackups: true})
	}
	if !h.seenByIDs && byName {
		all = append(all, Options{ClusterName: dead.Name, ByName: true, DeleteVolumes: true, DeleteBackups: true})
	}
	if h.ownRouter || h.inKubeconfig {
		all = append(all, Options{ClusterID: dead.UID, CIDRs: podCIDRs, Router: h.old.Router})
	}
	if h.inKubeconfig {
		all = append(all, Options{Orphans: true})
	}
	return all
}

// breakRead makes one kind of read fail, from its first, second or third call on, or only then.
func (h *history) breakRead() {
	if h.inKubeconfig && h.chance(2) {
		resource := pick(h, "namespaces", "nodes", "services", "persistentvolumes", "pods", "leases", "*")
		h.fail(resource, pick[error](h, errForbidden, errEtcd))
		h.log = append(h.log, "Kubernetes fails for "+resource)
		return
	}
	fault := simulator.Fault{
		Match: "GET " + pick(h, "/v2/lbaas/loadbalancers*", "/v2/lbaas/listeners", "/v2/lbaas/pools", "/v2/lbaas/pools/*/members",
			"/v2.0/floatingips*", "/v2.0/security-groups*", "/v2.0/ports*", "/v2.0/subnets*", "/v2.0/routers/*",
			"/servers/detail", "/volumes/*", "/snapshots/*", "/backups/*"),
		Nth: pick(h, 1, 1, 2, 3), Every: pick(h, 0, 1),
		Status: pick(h, http.StatusForbidden, http.StatusInternalServerError, http.StatusNotImplemented),
	}
	h.Cloud.AddFault(fault)
	h.log = append(h.log, fmt.Sprintf("%s fails with %d at call %d, every %d", fault.Match, fault.Status, fault.Nth, fault.Every))
}

// run runs a command with --yes, and checks that all is there that must stay.
func (h *history) run(o Options, faulty bool) {
	h.T.Helper()
	reactions := h.Kube.ReactionChain
	if faulty {
		h.breakRead()
	}
	h.log = append(h.log, fmt.Sprintf("with %d old servers: %+v", len(h.oldServers), o))
	if o.Yes, o.Target.Transport = true, h.Cloud.Transport(); h.inKubeconfig {
		o.Target.Dial = h.Target().Dial
		if faulty && !o.Orphans && h.chance(4) {
			o.Target.Dial, h.log = slowLogin.client, append(h.log, "the login is slow")
			defer time.Sleep(2 * slowLogin.login)
		}
	}
	code, out := h.project().cleanup(o)
	h.log = append(h.log, fmt.Sprintf("%sexit code %d\n", out, code))
	h.Cloud.ClearFaults()
	h.Kube.ReactionChain = reactions
	for _, address := range h.Cloud.FloatingIPs() {
		promised := strings.Contains(strings.Join(strings.Fields(out), " "), address.Address+": kept on request")
		if promised && code != exitFailed {
			h.safe["address "+address.Address] = true
		}
	}
	now := h.objects()
	if lost := lists.Filter(slices.Sorted(maps.Keys(h.safe)), func(object string) bool { return !now[object] }); len(lost) > 0 {
		h.T.Fatalf("lost %q after:\n%s", lost, strings.Join(h.log, "\n"))
	}
}

// objects describes all that the project has, and the routes and ports of the neighbour.
func (h *history) objects() map[string]bool {
	all := map[string]bool{}
	add := func(format string, args ...any) { all[fmt.Sprintf(format, args...)] = true }
	for _, b := range h.Cloud.LoadBalancers() {
		add("load balancer %s with %v and %d listeners", b.ID, b.Tags, len(b.Listeners))
	}
	for _, address := range h.Cloud.FloatingIPs() {
		add("address %s", address.Address)
		add("floating IP %s on %s: %s", address.Address, address.PortID, address.Description)
	}
	for _, route := range h.Cloud.Router(h.Stack.Router).Routes {
		add("route %v", route)
	}
	for _, server := range h.Stack.Servers {
		port := h.Cloud.Port(server.PortIDs[0])
		add("pairs and groups of %s: %v %v", server.Name, port.AllowedAddressPairs, port.SecurityGroups)
	}
	data, err := readData(h.T.Context(), connect.Storage(h.Client()))
	h.must(err)
	for _, v := range data.Volumes {
		add("volume %s %v", v.Name, v.Metadata)
	}
	for _, snapshot := range data.Snapshots {
		add("snapshot %s %v", snapshot.Name, snapshot.Metadata)
	}
	for _, backup := range data.Backups {
		add("backup %s %v", backup.Name, backup.Metadata)
	}
	return all
}

// checkGone checks that nothing has the ID of dead, but for the addresses that were kept and the data that alive may need.
func (h *history) checkGone() {
	left := lists.Filter(slices.Sorted(maps.Keys(h.objects())), func(object string) bool {
		keptData := h.inherits && strings.Contains(object, block.MetadataClusterID)
		return !keptData && strings.Contains(object, dead.UID) && !strings.Contains(object, owner.KeptPrefix)
	})
	if len(left) > 0 {
		h.T.Errorf("left %q after:\n%s", left, strings.Join(h.log, "\n"))
	}
}
