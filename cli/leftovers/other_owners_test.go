package leftovers_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/leftovers"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
)

// removedIDs returns the load balancers, floating IPs and security groups that the jobs delete or untag.
func removedIDs(f leftovers.Found) string {
	f.Ports = nil
	return strings.Join(touched(f), " ")
}

func TestFind_LeavesResourcesOfOthers(t *testing.T) {
	web := owner.Service{Namespace: "shop", Name: "web"}
	for name, tc := range map[string]struct {
		edit func(*leftovers.Project)
		want string
	}{
		"user's address": {func(p *leftovers.Project) { p.FloatingIPs[0].Description = "mine" }, "lb0 sg0"},
		"user's address, legacy name": {func(p *leftovers.Project) {
			p.FloatingIPs[0].Description, p.Balancers[0].Description = "", ""
			p.Balancers[0].Name = owner.LegacyBalancerName(owner.Service{UID: green.UID})
		}, "lb0 sg0"},
		"address with another cluster ID": {func(p *leftovers.Project) { p.FloatingIPs[0].Description = twin.FloatingIPDescription(web) }, "lb0 sg0"},
		"address with another cluster name": {func(p *leftovers.Project) {
			p.FloatingIPs[0].Description = owner.FloatingIPPrefix + "shop/web from cluster red"
		}, "lb0 sg0"},
		"address of no proven owner, no VIP port": {func(p *leftovers.Project) {
			p.Balancers[0].VIP.PortID, p.FloatingIPs[0].PortID = "", ""
			p.FloatingIPs[0].Description = owner.FloatingIPPrefix + "shop/api from cluster blue"
		}, "lb0 sg0"},
		"protected address": {func(p *leftovers.Project) { p.Spared = map[string]string{"fip0": "needed"} }, "lb0 sg0"},
		"unattached address to keep": {func(p *leftovers.Project) {
			p.FloatingIPs[0].PortID, p.Keep = "", map[string]leftovers.KeepReason{"fip0": {Why: "needed"}}
		}, "lb0 sg0"},
		"renamed group": {func(p *leftovers.Project) { p.Groups[0].Name = "mine" }, "fip0 lb0"},
		"group that a remaining pool needs": {func(p *leftovers.Project) {
			addPool(p, "web", "subnet", "10.0.0.2")
			p.Ports[1].SecurityGroupIDs, p.Balancers[0].Tags[1] = []string{"sg0"}, twin.Tag()
		}, ""},
		"two cluster IDs lose only a tag": {func(p *leftovers.Project) {
			addPool(p, "web", "subnet", "10.0.0.2")
			p.Pools[0].Tags = []string{"kube_service_blue_shop_api"}
			p.Balancers[0].Tags = append(p.Balancers[0].Tags, twin.Tag())
			p.Groups[0].Description = "Security Group for shop/web Service LoadBalancer in cluster blue"
		}, "lb0"},
	} {
		p := inhabited()
		made(p, blue, "web", true)
		tc.edit(p)
		if got := removedIDs(leftovers.Find(*p, leftovers.Selector{UID: blue.UID})); got != tc.want {
			t.Errorf("%s: got %q removed, want %q", name, got, tc.want)
		}
	}
}

func TestFindOrphans_LeavesResourcesOfOthers(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster owner.Cluster
		byName  bool
		spared  map[string]string
		want    string
	}{
		"own":                 {cluster: blue, want: "fip0 lb0 sg0"},
		"protected":           {cluster: blue, spared: map[string]string{"lb0": "needed"}, want: "fip0 sg0"},
		"same name":           {cluster: upstream},
		"same name, selected": {cluster: upstream, byName: true, want: "fip0 lb0 sg0"},
		"other name":          {cluster: owner.Cluster{Name: "red"}, byName: true},
		"other ID":            {cluster: twin, byName: true},
	} {
		p := leftovers.Project{Spared: tc.spared}
		made(&p, tc.cluster, "web", true)
		p.FloatingIPs[0].PortID = ""
		if _, found := leftovers.FindOrphans(p, nil, leftovers.Running{Cluster: blue, ByName: tc.byName}); removedIDs(found) != tc.want {
			t.Errorf("%s: got %q removed, want %q", name, removedIDs(found), tc.want)
		}
	}
}

func TestSpare_WhatAnotherClusterMayUse(t *testing.T) {
	type input struct {
		*leftovers.Project
		leftovers.Witness

		service *v1.Service
	}
	serves := func(in *input) { addPool(in.Project, "web", "subnet", "10.0.0.2") }
	carries := func(in *input) { in.Ports[1].SecurityGroupIDs = []string{"sg0"} }
	for name, tc := range map[string]struct {
		edit func(*input)
		want string
	}{
		"no sign of use":     {func(*input) {}, "fip0 lb0 sg0"},
		"Service has its ID": {func(in *input) { in.service.Annotations = map[string]string{spec.LoadBalancerID: "lb0"} }, "sg0"},
		"Service has its address": {func(in *input) {
			in.service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.0"}}
		}, "sg0"},
		"Service has its name":          {func(in *input) { in.service.Name = "web" }, "sg0"},
		"Service requests the address":  {func(in *input) { in.service.Spec.LoadBalancerIP = "203.0.113.0" }, "lb0 sg0"},
		"Services are unreadable":       {func(in *input) { in.OtherServicesErr = errors.New("forbidden") }, "sg0"},
		"members are unreadable":        {func(in *input) { serves(in); in.Pools[0].Members = nil }, ""},
		"untagged pool serves a server": {func(in *input) { serves(in); carries(in); in.Pools[0].Tags = nil }, ""},
		"pool serves a newer server": {func(in *input) {
			serves(in)
			in.Created = map[string]time.Time{"member": time.Unix(1, 0), "other": time.Unix(2, 0)}
		}, "sg0"},
		"unattached address with a name in use": {func(in *input) { serves(in); in.FloatingIPs[0].PortID = "" }, "sg0"},
		"group is on a server":                  {func(in *input) { carries(in); in.Balancers = nil }, ""},
	} {
		in := &input{Project: inhabited(), service: &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "api"}}}
		in.OtherServices = []*v1.Service{in.service}
		made(in.Project, upstream, "web", true)
		tc.edit(in)
		if got := removedIDs(findSparing(in.Project, leftovers.Selector{Name: "blue"}, in.Witness)); got != tc.want {
			t.Errorf("%s: got %q removed, want %q", name, got, tc.want)
		}
	}
}

func TestKeep_MarksRequestedAddressOnlyIfOwn(t *testing.T) {
	w := leftovers.Witness{OtherServices: []*v1.Service{{Spec: v1.ServiceSpec{LoadBalancerIP: "203.0.113.0"}}}}
	selector := leftovers.Selector{UID: blue.UID, Name: "blue"}
	for cluster, want := range map[owner.Cluster]int{blue: 1, upstream: 0} {
		p := inhabited()
		made(p, cluster, "web", true)
		p.Keep = leftovers.Keep(*p, leftovers.FindOwners(*p, selector, w), "")
		if got := findSparing(p, selector, w).Shared; len(got) != want {
			t.Errorf("cluster %v: got jobs %v, want %d", cluster, got, want)
		}
	}
}

func TestFindOwners_InfersOnlyFromClearEvidence(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster, second owner.Cluster
		secondMember    string // empty if the members are unreadable
		nodes, want     []string
		twins           bool
	}{
		"unrelated cluster":                  {cluster: blue, second: green, secondMember: "10.0.0.2", want: []string{"blue-0"}},
		"member of two clusters":             {cluster: blue, second: green, secondMember: "10.0.0.1"},
		"own members unreadable":             {cluster: blue, second: blue},
		"members of another ID unreadable":   {cluster: blue, second: green},
		"members of another name unreadable": {cluster: blue, second: owner.Cluster{Name: "red"}},
		"nodes of an unrelated cluster":      {cluster: upstream, second: green, secondMember: "10.0.0.9", nodes: []string{"other"}, want: []string{"blue-0"}},
		"member is not among the nodes":      {cluster: upstream, second: upstream, secondMember: "10.0.0.2", nodes: []string{"other"}, want: []string{"other"}},
		"pools have no server in common":     {cluster: upstream, second: upstream, secondMember: "10.0.0.9", want: []string{"blue-0"}, twins: true},
		"default cluster name":               {cluster: owner.Cluster{Name: "kubernetes"}, second: green, secondMember: "10.0.0.9"},
	} {
		p := inhabited()
		p.Servers = map[string]string{"blue-0": "blue-kubernetes-0", "other": "blue-kubernetes-1"}
		made(p, tc.cluster, "web", true)
		addPool(p, "web", "subnet", "10.0.0.1")
		made(p, tc.second, "api", true)
		addPool(p, "api", "subnet", tc.secondMember)
		p.Pools[0].Tags, p.Pools[1].Tags = nil, nil
		if tc.secondMember == "" {
			p.Pools[1].Members = nil
		}
		got := leftovers.FindOwners(*p, leftovers.Selector{UID: tc.cluster.UID, Name: tc.cluster.Name}, leftovers.Witness{Nodes: sets.New(tc.nodes...)})
		if !slices.Equal(sets.List(got.Own), tc.want) || got.Twins != tc.twins {
			t.Errorf("%s: got servers %v and twins: %t, want %v and %t", name, got.Own, got.Twins, tc.want, tc.twins)
		}
	}
}

func TestStrayPorts_OnlyVIPPorts(t *testing.T) {
	if got := leftovers.StrayPorts(leftovers.Project{Ports: []neutron.Port{{DeviceOwner: "Octavia", DeviceID: "amphora"}}}); len(got) > 0 {
		t.Errorf("got %v, want none", got)
	}
}

// Without a cluster ID, nothing shows that the second tag is from an earlier name of the same cluster.
func TestFind_KeepsAddressOfSameNamedGuest(t *testing.T) {
	p := inhabited()
	made(p, upstream, "web", true)
	p.Balancers[0].Tags = append(p.Balancers[0].Tags, "kube_service_red_shop_web")
	if got := removedIDs(leftovers.Find(*p, leftovers.Selector{Name: "blue"})); strings.Contains(got, "fip0") {
		t.Errorf("got %q removed, want the floating IP to stay", got)
	}
}
