package address_test

import (
	"testing"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

func unusable(g *address.Input)   { g.Desired.FloatingIP.Unusable = true }
func noBalancer(g *address.Input) { g.Actual.Balancer = nil }
func pinned(g *address.Input)     { g.Desired.PinnedAddress = first }

func described(text string) func(*address.Input) {
	return func(g *address.Input) { g.Actual.FloatingIPs[0].Description = text }
}

func requestsPort(id string) func(*address.Input) {
	return func(g *address.Input) { g.Desired.Balancer.VIP.PortID = id }
}

func TestDecide_KeepsAddressOfService(t *testing.T) {
	blocked := func(g *address.Input) { g.Desired.FloatingIP.BlockedReason = "no such subnet" }
	online := func(g *address.Input) { g.Actual.Former[0].Operating = tree.Online }
	unresponsive := func(g *address.Input) { g.Actual.Unresponsive = true }
	requestsFirst := func(g *address.Input) { g.Desired.FloatingIP.Address = first }
	reserved := func(g *address.Input) { g.Desired.ReservedAddress = first }
	publishesSecond := func(g *address.Input) { g.Desired.KnownAddress = second }
	denied := claim(first, tree.Claim{Denied: "it belongs to api"})
	check(t, map[string]row{
		"requested address cannot be attached yet":     {changes{idle, asks, secondOn(""), unusable}, "hold hold", ""},
		"requested address cannot be created":          {changes{asks, blocked}, "attach", "no such subnet"},
		"published address wins over another attached": {changes{secondOn("vip"), publishesSecond}, "hold attach", ""},
		"requested address serves on the old balancer": {changes{moving, boots, secondOn("vip"), requestsFirst}, "hold attach", "stays on"},
		"old balancer is online, status is empty":      {changes{moving, boots, unknown, online}, "hold", "stays on"},
		"new balancer is unresponsive":                 {changes{moving, unresponsive}, "hold", "stays on"},
		"moving, requested address is not usable":      {changes{moving, asks, secondOn(""), unusable}, "hold hold", ""},
		"reserved while the VIP is IPv6":               {changes{idle, internal, reserved}, "hold", ""},
		"deleted, pinned":                              {changes{gone, ends, pinned}, "keep+kept", ""},
		"deleted, pinned by another Service":           {changes{gone, ends, claim(first, tree.Claim{Pinned: true})}, "keep+kept", ""},
		"deleted, pinned, guests remain":               {changes{gone, shared, pinned}, "ignore+kept", ""},
		"deleted, retained, guests remain":             {changes{gone, shared, keeps}, "ignore+kept", ""},
		"denied, retained":                             {changes{idle, internal, keeps, denied}, "ignore", ""},
		"denied, deleted":                              {changes{idle, gone, denied}, "ignore", ""},
		"denied, deleted, created for another":         {changes{idle, gone, keeps, ofAPI, denied}, "ignore", ""},
	})
}

func TestDecide_LeavesAddressesOfOthers(t *testing.T) {
	heir, holder := claim(first, tree.Claim{Title: tree.Heir}), claim(first, tree.Claim{Title: tree.Holder})
	ofOtherCluster := described(owner.Cluster{Name: "blue", UID: "other-uid"}.FloatingIPDescription(web))
	previousStays := func(g *address.Input) { g.Abandoned = nil }
	ownedPrevious := func(g *address.Input) { g.Abandoned[0].Owned = true }
	requestsThird := func(g *address.Input) { g.Desired.FloatingIP.Address = "192.0.2.3" }
	onServer := func(g *address.Input) { g.Actual.FloatingIPs[0].PortID = "server" }
	onOtherFixedIP := func(g *address.Input) {
		g.Actual.Balancer.VIP.Address, g.Actual.FloatingIPs[0].FixedIP = "10.0.0.9", "10.0.0.10"
	}
	check(t, map[string]row{
		"user's, Service deleted":                  {changes{gone, ends, described("mine")}, "detach", ""},
		"user's, on the user's balancer":           {changes{gone, guest, described("mine")}, "ignore", ""},
		"user's, unattached":                       {changes{idle, unknown, described("mine")}, "detach create", ""},
		"user's, unattached during a recreation":   {changes{idle, unknown, ends, described("mine")}, "detach create", ""},
		"user's second address on the VIP":         {changes{secondOn("vip"), requestsThird}, "release hold create", ""},
		"internal guest":                           {changes{guest, internal}, "hold", ""},
		"on another fixed IP of the VIP port":      {changes{internal, onOtherFixedIP}, "ignore", ""},
		"moved to a server":                        {changes{onServer}, "ignore create", ""},
		"moved to a server, inherited":             {changes{onServer, ofAPI, heir}, "ignore create", ""},
		"moved to a server, Service deleted":       {changes{onServer, gone, ends}, "ignore", ""},
		"on a requested port that is not the VIP":  {changes{onServer, internal, requestsPort("server")}, "ignore", ""},
		"on a requested port that serves others":   {changes{moving, previousStays, noBalancer, gone, requestsPort("old-vip")}, "ignore", ""},
		"another cluster's, Service deleted":       {changes{gone, ends, ofOtherCluster}, "detach", ""},
		"another cluster's is not inherited":       {changes{gone, ends, ofOtherCluster, heir}, "detach", ""},
		"another Service's, in a stale status":     {changes{idle, ofAPI}, "detach create", ""},
		"another Service's, Service deleted":       {changes{idle, ofAPI, gone}, "detach", ""},
		"another Service's, Service internal":      {changes{idle, ofAPI, internal}, "detach", ""},
		"no cluster ID, another address requested": {changes{idle, unmarked("blue"), holder, asks, secondOn("")}, "detach attach", ""},
		"no cluster ID, leaves its own balancer":   {changes{moving, ownedPrevious, unmarked("blue"), internal}, "detach", ""},
		"no cluster ID, last guest leaves":         {changes{moving, unmarked("blue"), internal}, "release", ""},
		"no cluster ID, on the requested port":     {changes{noBalancer, unknown, unmarked("blue"), gone, requestsPort("vip")}, "release+own", ""},
	})
}

func TestDecide_AddsNoUnwantedAddress(t *testing.T) {
	restores := func(g *address.Input) { g.Actual.Owned, g.Actual.Claims.Leads = false, true }
	none := func(g *address.Input) { g.Actual.FloatingIPs = nil }
	otherNetwork := func(g *address.Input) { g.Desired.FloatingIP.NetworkID = "intranet" }
	check(t, map[string]row{
		"guest requests an address":           {changes{none, restores, asks, secondOn("")}, "hold", "does not own"},
		"guest has an unpublished address":    {changes{restores, idle, unknown}, "release", ""},
		"guest has no address":                {changes{none, restores}, "", ""},
		"floating IPs cannot work":            {changes{none, unusable}, "", ""},
		"requested address is in use":         {changes{none, asks, secondOn("server")}, "ignore", "in use"},
		"spare address is not the requested":  {changes{idle, unknown, asks}, "release create", ""},
		"spare address is in another network": {changes{idle, unknown, otherNetwork}, "release create", ""},
	})
}

func TestDecide_KeepRequest(t *testing.T) {
	plain := blue.FloatingIPDescription(web)
	requested := owner.WithKeepRequest(plain, true)
	ofOtherCluster := described(owner.Cluster{Name: "blue", UID: "other-uid"}.FloatingIPDescription(web))
	for name, tt := range map[string]struct {
		changes changes
		want    string
	}{
		"nothing to keep":       {nil, ""},
		"keep-floatingip":       {changes{keeps}, requested},
		"requested address":     {changes{pinned}, requested},
		"held":                  {changes{keeps, idle, unusable}, requested},
		"inherited":             {changes{keeps, ofAPI, claim(first, tree.Claim{Title: tree.Heir})}, requested},
		"already recorded":      {changes{keeps, described(requested)}, ""},
		"withdrawn":             {changes{described(requested)}, plain},
		"another Service's too": {changes{described(requested), claim(first, tree.Claim{KeptByOthers: true})}, ""},
		"released":              {changes{described(requested), internal}, ""},
		"denied":                {changes{described(requested), idle, claim(first, tree.Claim{Denied: "it belongs to api"})}, ""},
		"a user's":              {changes{keeps, described("mine")}, ""},
		"already kept":          {changes{keeps, described(blue.KeptFloatingIPDescription(web))}, ""},
		"another cluster's":     {changes{keeps, ofOtherCluster}, ""},
	} {
		in := served()
		for _, change := range tt.changes {
			change(in)
		}
		if a := address.Decide(*in).Addresses[0]; a.NewDescription+a.KeepRequestUpdate != tt.want {
			t.Errorf("%s: got %q and %q, want %q", name, a.NewDescription, a.KeepRequestUpdate, tt.want)
		}
	}
}
