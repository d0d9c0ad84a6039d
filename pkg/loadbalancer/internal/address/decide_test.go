package address_test

import (
	"fmt"
	"strings"
	"testing"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

const first, second = "192.0.2.1", "192.0.2.2"

var (
	blue = owner.Cluster{Name: "blue", UID: "blue-uid"}
	web  = owner.Service{Namespace: "shop", Name: "web"}
	api  = owner.Service{Namespace: "shop", Name: "api"}
)

// served is web alone on its load balancer, known by the floating IP first, which was created for it.
func served() *address.Input {
	return &address.Input{
		Desired: &tree.Desired{Cluster: blue, Service: web, KnownAddress: first, FloatingIP: &tree.DesiredFloatingIP{NetworkID: "public"}},
		Actual: &tree.Actual{
			Balancer:    &tree.Balancer{ID: "lb", Name: blue.BalancerName(web), Provisioning: tree.Active, VIP: tree.VIP{PortID: "vip"}},
			Owned:       true,
			FloatingIPs: []tree.FloatingIP{{ID: "first", Address: first, NetworkID: "public", PortID: "vip", Description: blue.FloatingIPDescription(web)}},
			Claims:      tree.Claims{To: map[string]tree.Claim{}},
		},
	}
}

type changes []func(*address.Input)

func idle(g *address.Input)      { g.Actual.FloatingIPs[0].PortID = "" }
func unknown(g *address.Input)   { g.Desired.KnownAddress = "" }
func internal(g *address.Input)  { g.Desired.FloatingIP = nil }
func gone(g *address.Input)      { internal(g); g.Desired.Gone = true }
func ends(g *address.Input)      { g.DeletesBalancer = true }
func keeps(g *address.Input)     { g.Desired.KeepFloatingIP = true }
func shared(g *address.Input)    { g.OtherServices = []string{"api"} }
func guest(g *address.Input)     { g.Actual.Owned = false }
func asks(g *address.Input)      { g.Desired.FloatingIP.Address = second }
func boots(g *address.Input)     { g.Actual.Balancer.Provisioning = tree.PendingCreate }
func ofAPI(g *address.Input)     { g.Actual.FloatingIPs[0].Description = blue.FloatingIPDescription(api) }
func contested(g *address.Input) { g.Actual.Claims.To[first] = tree.Claim{Contested: true} }

func claim(ip string, c tree.Claim) func(*address.Input) {
	return func(g *address.Input) { g.Actual.Claims.To[ip] = c }
}

// secondOn adds a floating IP of the user.
func secondOn(port string) func(*address.Input) {
	return func(g *address.Input) {
		g.Actual.FloatingIPs = append(g.Actual.FloatingIPs, tree.FloatingIP{ID: "second", Address: second, PortID: port})
	}
}

// unmarked describes the floating IP as openstack-cloud-controller-manager does.
func unmarked(cluster string) func(*address.Input) {
	return func(g *address.Input) {
		g.Actual.FloatingIPs[0].Description = owner.FloatingIPPrefix + "shop/web from cluster " + cluster
	}
}

// moving puts the floating IP on a load balancer that the Service abandons.
func moving(g *address.Input) {
	g.Actual.FloatingIPs[0].PortID = "old-vip"
	g.Actual.Former = []tree.Balancer{{ID: "old", Provisioning: tree.Active, VIP: tree.VIP{PortID: "old-vip"}}}
	g.Abandoned = []address.Abandoned{{Balancer: &g.Actual.Former[0], HasListener: true}}
}

// row has the fates in the order of the floating IPs, and a part of the problem; "" for none.
type row struct {
	changes   changes
	want, why string
}

func check(t *testing.T, rows map[string]row) {
	t.Helper()
	marks := map[string]string{blue.FloatingIPDescription(web): "+own", blue.KeptFloatingIPDescription(web): "+kept"}
	for name, r := range rows {
		g := served()
		for _, change := range r.changes {
			change(g)
		}
		d := address.Decide(*g)
		var words []string
		for _, a := range d.Addresses {
			words = append(words, string(a.Action)+marks[a.NewDescription])
		}
		if d.Create {
			words = append(words, "create")
		}
		if got := strings.Join(words, " "); got != r.want {
			t.Errorf("%s: got %q, want %q", name, got, r.want)
		}
		if (d.Problem == nil) != (r.why == "") || !strings.Contains(fmt.Sprint(d.Problem), r.why) {
			t.Errorf("%s: got the problem %v, want %q", name, d.Problem, r.why)
		}
	}
}

func TestDecide_Choice(t *testing.T) {
	denied := claim(second, tree.Claim{Denied: "it belongs to api"})
	in := func(cidr string) func(*address.Input) {
		return func(g *address.Input) { g.Desired.FloatingIP.CIDRs = []string{cidr} }
	}
	kept := func(g *address.Input) { g.Actual.FloatingIPs[0].Description = blue.KeptFloatingIPDescription(web) }
	unreachable := func(g *address.Input) {
		g.Actual.FloatingIPs[1].NetworkID = "far"
		g.Desired.FloatingIP.Unreachable = []string{"far"}
	}
	blocked := func(g *address.Input) { g.Desired.FloatingIP.BlockedReason = "no such subnet" }
	check(t, map[string]row{
		"at rest":                    {nil, "attach", ""},
		"detached by hand":           {changes{idle}, "attach", ""},
		"replaced by hand":           {changes{idle, secondOn("vip")}, "keep+kept attach", ""},
		"a further one by hand":      {changes{secondOn("vip")}, "attach hold", ""},
		"asks for an idle one":       {changes{asks, secondOn("")}, "release attach", ""},
		"asks for a new one":         {changes{asks}, "release create", ""},
		"asks, the old one unmarked": {changes{asks, secondOn(""), unmarked("blue")}, "detach attach", ""},
		"asks for one in use":        {changes{asks, secondOn("server")}, "attach ignore", "in use on port server"},
		"loses it after the detach":  {changes{asks, secondOn(""), denied, idle}, "attach ignore", "belongs to api"},
		"asks for an unreachable":    {changes{asks, secondOn(""), idle, unreachable}, "attach hold", ""},
		"asks, and shares":           {changes{asks, secondOn(""), shared}, "attach hold", "serves other Services"},
		"kept, in the subnet":        {changes{idle, unknown, kept, in("192.0.2.0/24")}, "attach", ""},
		"kept, in another subnet":    {changes{idle, unknown, kept, in("172.20.0.0/24")}, "detach create", ""},
		"kept, no subnet matches":    {changes{idle, unknown, kept, blocked}, "detach", "no such subnet"},
		"shown, in another subnet":   {changes{idle, in("172.20.0.0/24")}, "attach", ""},
		"recreated":                  {changes{ends, unknown, unmarked("blue")}, "attach+own", ""},
		"stranded":                   {changes{func(g *address.Input) { g.Actual.FloatingIPs[0].PortID = "old" }, claim(first, tree.Claim{Stranded: true})}, "attach", ""},
	})
}

func TestDecide_Sharing(t *testing.T) {
	leads := func(g *address.Input) { g.Actual.Claims.Leads = true }
	check(t, map[string]row{
		"a guest waits":         {changes{guest, idle}, "hold", ""},
		"a guest asks":          {changes{guest, idle, asks}, "hold", "does not own"},
		"a guest leads":         {changes{guest, idle, leads, ofAPI, claim(first, tree.Claim{Title: tree.Holder})}, "attach", ""},
		"a guest inherits":      {changes{guest, ofAPI, claim(first, tree.Claim{Title: tree.Heir})}, "attach+own", ""},
		"a listener is private": {changes{idle, func(g *address.Input) { g.Actual.Claims.Private = "api is internal" }}, "hold", "api is internal"},
		"private, and needs none": {changes{idle, func(g *address.Input) {
			g.Actual.Claims.Private, g.Desired.FloatingIP.Unusable = "api is internal", true
		}}, "hold", ""},
		"internal, with guests": {changes{internal, shared}, "hold", "stays attached"},
		"gone, with guests":     {changes{gone, shared}, "ignore", ""},
		"becomes a guest":       {changes{moving, guest}, "release", ""},
	})
}

func TestDecide_LeavesOnlyForWorkingBalancer(t *testing.T) {
	check(t, map[string]row{
		"the next is missing":  {changes{moving, func(g *address.Input) { g.Actual.Balancer = nil }}, "hold", ""},
		"the next boots":       {changes{moving, boots}, "hold", "stays on load balancer old"},
		"the next has failed":  {changes{moving, func(g *address.Input) { g.Actual.Balancer.Provisioning = tree.Failed }}, "hold", "stays on load balancer old"},
		"the next works":       {changes{moving}, "attach", ""},
		"the old one is dead":  {changes{moving, boots, func(g *address.Input) { g.Actual.Former[0].Provisioning = tree.Failed }}, "attach", ""},
		"it leads nowhere yet": {changes{idle, boots}, "attach", ""},
	})
}

func TestDecide_Release(t *testing.T) {
	renamed := func(g *address.Input) { g.Actual.Balancer.Name = "kube_service_red_shop_web" }
	arrives := func(g *address.Input) { g.Actual.Balancer.Tags = []string{blue.Arrival().Tag()} }
	check(t, map[string]row{
		"internal":                {changes{internal}, "release", ""},
		"internal, contested":     {changes{internal, contested}, "keep+kept", ""},
		"internal, adopted, idle": {changes{internal, idle, unknown, unmarked("blue"), claim(first, tree.Claim{Title: tree.Holder})}, "release", ""},
		"idle, contested":         {changes{internal, idle, contested}, "hold", ""},
		"replaced by a handover":  {changes{moving, secondOn("vip"), arrives}, "hold attach", ""},
		"gone":                    {changes{gone, ends}, "release", ""},
		"gone, keeps":             {changes{gone, ends, keeps}, "keep+kept", ""},
		"gone, keeps the owner's": {changes{gone, ends, keeps, ofAPI}, "keep+kept", ""},
		"gone, keeps a taken one": {changes{gone, idle, keeps, claim(first, tree.Claim{Denied: "api asks"})}, "keep+kept", ""},
		"gone, adopted":           {changes{gone, ends, unmarked("blue")}, "release+own", ""},
		"gone, another cluster's": {changes{gone, ends, unmarked("red")}, "detach", ""},
		"gone, cluster renamed":   {changes{gone, ends, unmarked("red"), renamed}, "release+own", ""},
	})
}
