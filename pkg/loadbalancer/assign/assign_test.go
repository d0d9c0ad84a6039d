package assign_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	internalKey = "service.beta.kubernetes.io/openstack-internal-load-balancer"
	lbID        = "11111111-1111-4111-8111-111111111111"
	otherID     = "22222222-2222-4222-8222-222222222222"
	vipPort     = "33333333-3333-4333-8333-333333333333"
	public      = "192.0.2.1"
	private     = "10.0.0.9"
	nodeAddress = "10.0.0.1"
)

var (
	blue = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	twin = owner.Cluster{Name: "blue", UID: "7c1d2e3f-5f0a-4f0b-9f52-3f4a6f6f2f22"}
)

// scene starts with three Services of the namespace shop, from the oldest: web, which is served at port 80 by lb with
// the floating IP ip, and api and db, which have nothing yet.
type scene struct {
	assign.Input

	web, api, db *v1.Service
	lb           *tree.Balancer
	ip           *tree.FloatingIP
	leaving      bool
}

func who(s *v1.Service) owner.Service {
	return owner.Service{Namespace: s.Namespace, Name: s.Name, UID: string(s.UID)}
}

func newScene() *scene {
	s := &scene{Input: assign.Input{
		Cluster: blue, Config: config.LoadBalancer{Enabled: true, LBProvider: "amphora", LBMethod: "ROUND_ROBIN", MaxSharedLB: 3},
		Nodes: []*v1.Node{{Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: nodeAddress}}}}},
	}}
	for i, name := range []string{"web", "api", "db"} {
		s.Services = append(s.Services, &v1.Service{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "shop", Name: name, UID: types.UID(fmt.Sprintf("5d8c5c1%d-8f1e-4a39-9a56-0f6ad4c7f1b2", i)),
				CreationTimestamp: metav1.NewTime(time.Unix(int64(i), 0)), Annotations: map[string]string{},
			},
			Spec: v1.ServiceSpec{
				Type: v1.ServiceTypeLoadBalancer, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
				Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: int32(80 + i), NodePort: int32(30080 + i)}},
			},
		})
	}
	s.web, s.api, s.db = s.Services[0], s.Services[1], s.Services[2]
	s.lb = s.create(lbID, s.web)
	s.lb.VIP = tree.VIP{Address: private, PortID: vipPort, SubnetID: "subnet"}
	s.ip = &tree.FloatingIP{ID: "ip", Address: public, PortID: vipPort, Description: blue.FloatingIPDescription(who(s.web))}
	s.FloatingIPs = []*tree.FloatingIP{s.ip}
	show(s.web, public)
	return s
}

// create adds a load balancer of the Service.
func (s *scene) create(id string, service *v1.Service) *tree.Balancer {
	b := &tree.Balancer{
		ID: id, Name: blue.BalancerName(who(service)), Description: blue.BalancerDescription(who(service)), Tags: []string{blue.Tag()},
		Provisioning: tree.Active, VIP: tree.VIP{Address: "10.0.0.10", PortID: "port-" + id},
	}
	s.Balancers = append(s.Balancers, b)
	listen(b, service)
	return b
}

func listen(b *tree.Balancer, service *v1.Service) {
	tags := []string{blue.BalancerName(who(service))}
	pool := &tree.Pool{Tags: tags, Members: []tree.Member{{Target: tree.Target{Address: nodeAddress}}}}
	b.Tags = append(b.Tags, tags...)
	b.Listeners = append(b.Listeners, tree.Listener{Tags: tags, Protocol: tree.TCP, Port: int(service.Spec.Ports[0].Port), Pool: pool})
	service.Annotations[spec.LoadBalancerID] = b.ID
}

func show(service *v1.Service, address string) {
	service.Annotations[spec.LoadBalancerAddress] = address
	service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: address}}
}

func addPort(service *v1.Service, port int32) {
	service.Spec.Ports[0].Name = "first"
	service.Spec.Ports = append(service.Spec.Ports, v1.ServicePort{Name: "second", Protocol: v1.ProtocolTCP, Port: port, NodePort: 31000 + port})
}

// share puts the Service on lb as a guest that is served.
func (s *scene) share(service *v1.Service) {
	listen(s.lb, service)
	show(service, s.web.Status.LoadBalancer.Ingress[0].IP)
	service.Annotations[spec.LoadBalancerSettings] = fmt.Sprintf(`{"shared-with":%q}`, s.lb.Name)
}

// The changes that the tables combine.
func apiNames(s *scene)     { s.api.Annotations[spec.LoadBalancerID] = lbID }
func apiShares(s *scene)    { s.share(s.api) }
func dbShares(s *scene)     { s.share(s.db) }
func apiHasOwn(s *scene)    { s.create(otherID, s.api) }
func apiInternal(s *scene)  { s.api.Annotations[internalKey] = "true" }
func webInternal(s *scene)  { s.web.Annotations[internalKey] = "true" }
func apiAsks(s *scene)      { s.api.Spec.LoadBalancerIP = public }
func dbAsks(s *scene)       { s.db.Spec.LoadBalancerIP = public }
func apiNamesPort(s *scene) { s.api.Annotations[spec.Prefix+"port-id"] = vipPort }
func apiAt80(s *scene)      { s.api.Spec.Ports[0].Port = 80 }
func apiIsCopy(s *scene)    { apiNames(s); s.api.Annotations[spec.LoadBalancerAddress] = public }
func unmarked(s *scene)     { s.lb.Tags, s.lb.Description = s.lb.Tags[1:], "" }
func ofTwin(s *scene)       { s.lb.Tags[0], s.lb.Description = twin.Tag(), "" }
func noMembers(s *scene)    { s.lb.Listeners[0].Pool.Members = nil }
func webNoStatus(s *scene)  { s.web.Status = v1.ServiceStatus{} }
func webGone(s *scene)      { s.Services = s.Services[1:] }
func lbGone(s *scene)       { s.Balancers, s.ip.PortID = s.Balancers[1:], "" }
func lbFailed(s *scene)     { s.lb.Provisioning = tree.Failed }
func ipGone(s *scene)       { s.FloatingIPs = nil }
func ipIdle(s *scene)       { s.ip.PortID = "" }
func allPrivate(s *scene)   { ipGone(s); webInternal(s); show(s.web, private) }
func restricted(s *scene)   { s.Config.Restrict = []string{"all"} }
func apiElsewhere(s *scene) { s.api.Namespace = "other" }
func leaving(s *scene)      { s.leaving = true }

func (s *scene) grant(service *v1.Service) assign.Grant {
	s.Trees = map[string]*tree.Balancer{}
	for _, b := range assign.Candidates(&s.Input, service) {
		s.Trees[b.ID] = b
	}
	return assign.Of(&s.Input, service, s.leaving)
}

// summary has a word for each part of a grant that is set.
func summary(g assign.Grant) string {
	var words []string
	add := func(set bool, word string) {
		if set {
			words = append(words, word)
		}
	}
	if g.Balancer != nil {
		add(g.Owned, "owns:"+g.Balancer.ID)
		add(!g.Owned, "shares:"+g.Balancer.ID)
	}
	for _, b := range g.Former {
		add(true, "former:"+b.ID)
	}
	for _, f := range g.FloatingIPs {
		add(g.Claims.To[f.Address].Denied == "", f.ID)
	}
	for key, name := range g.Reserved {
		add(true, key.String()+":"+name)
	}
	for _, name := range g.Departing {
		add(true, "departing:"+name)
	}
	add(len(g.Unproven) > 0, "unproven")
	add(g.MissingID != "", "missing")
	add(g.Outside, "outside")
	add(g.Exposed, "exposed")
	add(g.Claims.Private != "", "withheld")
	add(g.Claims.To[public].Contested && g.Claims.To[public].Denied == "", "contested")
	add(len(g.Lost) > 0, "lost")
	add(g.Role == assign.Follower, "awaited")
	return strings.NewReplacer(lbID, "lb", otherID, "other", "kube_service_blue_shop_", "").Replace(strings.Join(words, " "))
}

type changes []func(*scene)

// row is the grant of one Service after some changes. why is a part of Refused or of the denial of its address; "": both are empty.
type row struct {
	of        string
	changes   changes
	want, why string
}

// check also wants the same grant from the lists in reverse order.
func check(t *testing.T, rows map[string]row) {
	t.Helper()
	for name, r := range rows {
		s := newScene()
		for _, change := range r.changes {
			change(s)
		}
		service := map[string]*v1.Service{"web": s.web, "api": s.api, "db": s.db}[r.of]
		for _, order := range []string{"", " (reversed)"} {
			g := s.grant(service)
			why := g.Claims.To[service.Spec.LoadBalancerIP].Denied
			if g.Refused != nil {
				why += g.Refused.Error()
			}
			if got := summary(g); got != r.want || !strings.Contains(why, r.why) || r.why == "" && why != "" {
				t.Errorf("%s%s: got %q because %q, want %q because %q", name, order, got, why, r.want, r.why)
			}
			slices.Reverse(s.Services)
			slices.Reverse(s.Balancers)
			slices.Reverse(s.FloatingIPs)
		}
	}
}

func TestOf_Ownership(t *testing.T) {
	twinsSubnet := func(s *scene) {
		const server = "44444444-4444-4444-8444-444444444444"
		s.Nodes[0].Spec.ProviderID = "openstack:///" + server
		s.Ports = []neutron.Port{{ID: "port", DeviceID: server, DeviceOwner: "compute:nova", FixedIPs: []neutron.FixedIP{{SubnetID: "ours", Address: nodeAddress}}}}
		s.Subnets = []neutron.Subnet{{ID: "subnet", CIDR: "10.0.0.0/24"}, {ID: "ours", CIDR: "10.0.0.0/24"}}
	}
	duplicate := func(s *scene) { s.create(otherID, s.web); delete(s.web.Annotations, spec.LoadBalancerID) }
	check(t, map[string]row{
		"our mark":             {"web", nil, "owns:lb ip", ""},
		"a new Service":        {"api", nil, "", ""},
		"another cluster name": {"web", changes{func(s *scene) { s.Cluster.Name = "red" }}, "owns:lb ip", ""},
		"renamed by hand":      {"web", changes{func(s *scene) { s.lb.Name = "mine" }}, "owns:lb ip", ""},
		"legacy name":          {"web", changes{unmarked, noMembers, webNoStatus, func(s *scene) { s.lb.Name = owner.LegacyBalancerName(who(s.web)) }}, "owns:lb ip", ""},
		"members are nodes":    {"web", changes{unmarked, webNoStatus}, "owns:lb ip", ""},
		"named and shown":      {"web", changes{unmarked, noMembers}, "owns:lb ip", ""},
		"named, a host name": {"web", changes{unmarked, noMembers, func(s *scene) {
			s.web.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{Hostname: "web.example"}}
		}}, "owns:lb ip", ""},
		"only named":                 {"web", changes{unmarked, noMembers, webNoStatus, ipGone}, "unproven", ""},
		"members in another subnet":  {"web", changes{unmarked, webNoStatus, ipGone, twinsSubnet}, "unproven", ""},
		"mark of another cluster":    {"web", changes{ofTwin, ipGone}, "unproven", ""},
		"duplicates: the lower id":   {"web", changes{duplicate}, "owns:lb former:other ip", ""},
		"duplicates: one that works": {"web", changes{duplicate, lbFailed}, "owns:other former:lb ip", ""},
		"duplicates: the named":      {"web", changes{func(s *scene) { s.create(otherID, s.web) }}, "owns:other former:lb ip", ""},
		"deleted by hand":            {"web", changes{lbGone}, "ip missing", ""},
	})
}

func TestOf_Admission(t *testing.T) {
	limit := func(s *scene) { s.Config.MaxSharedLB = 2 }
	check(t, map[string]row{
		"joins":                    {"api", changes{apiNames}, "shares:lb ip", ""},
		"leaves its own":           {"api", changes{apiHasOwn, apiNames}, "shares:lb former:other ip", ""},
		"stops sharing":            {"api", changes{apiShares, func(s *scene) { delete(s.api.Annotations, spec.LoadBalancerID) }}, "former:lb ip", ""},
		"port taken":               {"api", changes{apiNames, apiAt80}, "", "TCP/80 belongs to kube_service_blue_shop_web"},
		"one of two ports taken":   {"api", changes{apiNames, func(s *scene) { addPort(s.api, 80) }}, "shares:lb ip", ""},
		"refused, keeps its own":   {"api", changes{apiHasOwn, apiNames, apiAt80}, "owns:other", "TCP/80 belongs"},
		"refused, stays a guest":   {"api", changes{apiShares, func(s *scene) { s.create(otherID, s.db).Tags = nil; s.api.Annotations[spec.LoadBalancerID] = otherID }}, "shares:lb ip", "requires tags"},
		"full":                     {"api", changes{dbShares, limit, apiNames}, "", "max-shared-lb is 2"},
		"full, on it already":      {"api", changes{apiShares, dbShares, limit}, "shares:lb ip", ""},
		"being deleted":            {"api", changes{apiNames, func(s *scene) { s.lb.Provisioning = tree.PendingDelete }}, "", "being deleted"},
		"does not exist":           {"api", changes{apiNames, lbGone}, "missing", "does not exist"},
		"another cluster's":        {"api", changes{apiNames, ofTwin}, "", "another cluster"},
		"another cluster's, on it": {"api", changes{apiShares, ofTwin}, "shares:lb ip", ""},
		"restrict, same namespace": {"api", changes{restricted, apiNames}, "shares:lb ip", ""},
		"restrict, other":          {"api", changes{restricted, apiElsewhere, apiNames}, "", "restrict=sharing"},
		"restrict, name's end":     {"api", changes{restricted, func(s *scene) { s.api.Namespace = "hop" }, apiNames}, "", "restrict=sharing"},
		"restrict, name's start":   {"api", changes{restricted, func(s *scene) { s.api.Namespace = "sho" }, apiNames}, "", "restrict=sharing"},
		"restrict, cluster's name": {"api", changes{restricted, func(s *scene) { s.api.Namespace = "blue" }, apiNames}, "", "restrict=sharing"},
		"restrict, on it already":  {"api", changes{restricted, apiElsewhere, apiShares}, "shares:lb ip outside", ""},
		"copy with a port of it":   {"api", changes{apiIsCopy, apiAt80}, "", ""},
		"recreated, with its name": {"api", changes{apiElsewhere, func(s *scene) {
			s.api.Name = "web"
			s.api.Annotations[spec.LoadBalancerAddress] = s.create(otherID, s.api).VIP.Address
		}, apiNames}, "shares:lb former:other ip", ""},
		"copy with its name":       {"api", changes{apiIsCopy, apiElsewhere, func(s *scene) { s.api.Name = "web" }}, "", ""},
		"VIP port of another":      {"api", changes{apiNamesPort}, "", "is the VIP port of"},
		"VIP port that is free":    {"api", changes{apiNamesPort, webNoStatus, func(s *scene) { s.Balancers = nil }}, "ip", ""},
		"VIP port with an address": {"api", changes{apiNamesPort, func(s *scene) { s.Balancers = nil }}, "", "has the address of Service shop/web"},
	})
}

func TestOf_Exposure(t *testing.T) {
	confined := func(s *scene) { s.lb.Listeners[1].Settings.AllowedCIDRs = []string{"10.0.0.0/24"} }
	external := func(s *scene) { delete(s.web.Annotations, internalKey) }
	check(t, map[string]row{
		"internal joins public":     {"api", changes{apiNames, apiInternal}, "", "make this internal Service public"},
		"internal joins soon so":    {"api", changes{apiNames, apiInternal, ipGone}, "", "make this internal Service public"},
		"internal joins internal":   {"api", changes{allPrivate, apiNames, apiInternal}, "shares:lb", ""},
		"guest becomes internal":    {"api", changes{apiShares, apiInternal}, "former:lb ip", "make this internal Service public"},
		"owner becomes internal":    {"web", changes{apiShares, webInternal}, "owns:lb ip exposed", ""},
		"owner becomes external":    {"web", changes{allPrivate, apiShares, apiInternal, confined, external}, "owns:lb withheld", ""},
		"address lost, guest open":  {"web", changes{apiShares, apiInternal, ipIdle}, "owns:lb ip withheld contested", ""},
		"address lost, guest shut":  {"web", changes{apiShares, apiInternal, ipIdle, confined}, "owns:lb ip contested", ""},
		"internal guest beside one": {"api", changes{apiShares, apiInternal, func(s *scene) { show(s.api, private) }}, "shares:lb ip exposed", ""},
	})
}

func TestOf_FollowsOwner(t *testing.T) {
	recreated := func(s *scene) { s.ip.PortID = s.create(otherID, s.web).VIP.PortID }
	check(t, map[string]row{
		"waits for it":            {"api", changes{apiShares, lbGone}, "missing awaited", "shop/web has to recreate it"},
		"joins the new one":       {"api", changes{apiShares, lbGone, recreated}, "shares:other ip missing", ""},
		"waits for the address":   {"api", changes{apiShares, ipIdle}, "shares:lb awaited", ""},
		"inherits the address":    {"api", changes{apiShares, lbGone, webGone}, "ip missing", ""},
		"does not become public":  {"api", changes{allPrivate, apiShares, lbGone, webGone}, "missing", "would make the Service public"},
		"only the older inherits": {"db", changes{apiShares, dbShares, lbGone, webGone}, "missing awaited", "shop/api has to recreate"},
	})
}

func TestOf_ReservedPorts(t *testing.T) {
	web, api, db := func(s *scene) { addPort(s.web, 443) }, func(s *scene) { addPort(s.api, 443) }, func(s *scene) { addPort(s.db, 443) }
	check(t, map[string]row{
		"the owner first":     {"api", changes{apiShares, web, api}, "shares:lb ip TCP/443:web", ""},
		"never for an owner":  {"web", changes{apiShares, web, api}, "owns:lb ip", ""},
		"the older guest":     {"api", changes{apiShares, dbShares, api, db}, "shares:lb ip", ""},
		"the younger guest":   {"db", changes{apiShares, dbShares, api, db}, "shares:lb ip TCP/443:api", ""},
		"the older one left":  {"db", changes{apiShares, dbShares, api, db, apiHasOwn}, "shares:lb ip", ""},
		"an older that joins": {"api", changes{dbShares, db, apiNames, func(s *scene) { s.api.Spec.Ports[0].Port = 443 }}, "", "TCP/443 belongs to kube_service_blue_shop_db"},
	})
}

func TestOf_AddressClaims(t *testing.T) {
	check(t, map[string]row{
		"shown before asked":      {"api", changes{ipIdle, apiAsks}, "", "belongs to Service shop/web"},
		"the one that shows it":   {"web", changes{ipIdle, apiAsks}, "owns:lb ip contested", ""},
		"shown by its creator":    {"web", changes{ipIdle, apiAsks, func(s *scene) { show(s.api, public) }}, "owns:lb ip contested", ""},
		"asked before created":    {"api", changes{ipIdle, webNoStatus, apiAsks}, "ip", ""},
		"the one that created it": {"web", changes{ipIdle, webNoStatus, apiAsks}, "owns:lb lost", ""},
		"the older that asks":     {"db", changes{ipIdle, webGone, apiAsks, dbAsks}, "", "belongs to Service shop/api"},
		"an internal has none":    {"db", changes{ipIdle, webGone, apiAsks, apiInternal, dbAsks}, "ip", ""},
		"an invalid has none":     {"db", changes{ipIdle, webGone, apiAsks, dbAsks, func(s *scene) { s.api.Annotations[spec.Prefix+"class"] = "many" }}, "ip contested", ""},
		"a refused has none":      {"db", changes{lbGone, webGone, apiAsks, apiNames, dbAsks}, "ip contested", ""},
		"restrict, same":          {"api", changes{restricted, ipIdle, webGone, apiAsks}, "ip", ""},
		"restrict, other":         {"api", changes{restricted, ipIdle, webGone, apiAsks, apiElsewhere}, "", "restrict=addresses"},
		"attached elsewhere":      {"web", changes{func(s *scene) { s.ip.PortID = "server" }}, "owns:lb ip lost", ""},
		"VIP is another's":        {"api", changes{func(s *scene) { show(s.api, private) }}, "lost", ""},
		"VIP shown by an older":   {"api", changes{allPrivate, lbGone, func(s *scene) { show(s.api, private) }}, "lost", ""},
	})
}

func TestOf_Leaving(t *testing.T) {
	check(t, map[string]row{
		"address asked for":     {"web", changes{leaving, apiAsks}, "owns:lb ip contested", ""},
		"idle address asked":    {"web", changes{leaving, ipIdle, apiAsks}, "owns:lb lost", ""},
		"guest":                 {"api", changes{leaving, apiShares}, "shares:lb ip", ""},
		"never admitted":        {"api", changes{leaving, apiNames, apiAt80}, "", ""},
		"VIP port of another":   {"api", changes{leaving, apiNamesPort}, "", ""},
		"that, and its address": {"api", changes{leaving, apiNamesPort, apiAsks}, "", ""},
		"ERROR, guest stays":    {"web", changes{leaving, apiShares, lbFailed}, "owns:lb ip", ""},
		"ERROR, guest leaves":   {"web", changes{leaving, apiShares, lbFailed, func(s *scene) { s.api.DeletionTimestamp = &metav1.Time{} }}, "owns:lb ip departing:api", ""},
		"ERROR, owner leaves":   {"api", changes{leaving, apiShares, lbFailed, func(s *scene) { s.web.DeletionTimestamp = &metav1.Time{} }}, "shares:lb ip", ""},
		"ERROR, owner has left": {"api", changes{leaving, apiShares, lbFailed, webGone}, "shares:lb ip departing:web", ""},
	})
}

func TestOf_GroupsAndOthers(t *testing.T) {
	s := newScene()
	apiNames(s)
	dbAsks(s)
	s.Groups = []*neutron.SecurityGroup{
		{ID: "named", Name: owner.SecurityGroupName(who(s.web))},
		{ID: "renamed", Description: blue.SecurityGroupDescription(who(s.web))},
		{ID: "twin's", Description: twin.SecurityGroupDescription(who(s.web))},
		{ID: "api's", Name: owner.SecurityGroupName(who(s.api)), Description: blue.SecurityGroupDescription(who(s.api))},
	}
	var got []string
	g := s.grant(s.web)
	for _, group := range g.SecurityGroups {
		got = append(got, group.ID)
	}
	for _, other := range g.Neighbours {
		got = append(got, other.Name)
	}
	if diff := cmp.Diff([]string{"named", "renamed", "db", "api"}, got); diff != "" {
		t.Errorf("groups and waiting Services (-want +got):\n%s", diff)
	}
}

func TestNeedsProof(t *testing.T) {
	s := newScene()
	if s.grant(s.web); assign.NeedsProof(&s.Input) {
		t.Error("a load balancer with our mark needs proof")
	}
	if unmarked(s); !assign.NeedsProof(&s.Input) {
		t.Error("one without a mark needs none")
	}
}

func TestClusterUID(t *testing.T) {
	tie := func(s *scene) { s.create(otherID, s.api).Tags[0] = twin.Tag(); show(s.api, "10.0.0.10") }
	for name, c := range map[string]struct {
		change func(*scene)
		want   string
	}{
		"named and shown": {func(*scene) {}, blue.UID}, "a copy": {webNoStatus, ""}, "no mark": {unmarked, ""}, "no majority": {tie, ""},
	} {
		s := newScene()
		s.Cluster.UID = ""
		c.change(s)
		if got := assign.ClusterUID(&s.Input); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
