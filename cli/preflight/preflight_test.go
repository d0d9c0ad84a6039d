package preflight_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/preflight"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/fixtest"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
)

type project struct {
	*cloudtest.Cloud
	preflight.Options
	lastTrust simulator.Trust
}

func (p *project) credential(spec simulator.ApplicationCredentialSpec) {
	c, g := p.AddApplicationCredential(spec), &p.Config.Global
	g.Username, g.Password, g.TenantName, g.ApplicationCredentialID, g.ApplicationCredentialSecret = "", "", "", c.ID, c.Secret
}

func (p *project) secondRouter(gateway string) {
	other := p.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"192.168.0.0/24"}})
	p.AddRouter(simulator.RouterSpec{Name: "second", SubnetIDs: other.SubnetIDs, ExternalNetworkID: gateway})
	p.Subnet = other.SubnetIDs[0]
}

func (p *project) routeToNode(podCIDR string) {
	node := p.Boot("node")
	p.SetAddressPairs(node.PortIDs[0], simulator.AddressPairState{IPAddress: podCIDR})
	p.SetRoutes(p.RouterID, []simulator.RouteState{{Destination: podCIDR, NextHop: node.Addresses[0]}})
}

func (p *project) hostRoutes(all ...map[string]string) {
	client, err := p.Connect(p.Config.Global)
	if err == nil {
		err = client.Session().Send(context.Background(), session.Request{
			Op: session.Operation{Name: "edit", Method: http.MethodPut}, Service: session.Service{Kind: "network", Version: "v2.0"},
			Path: []string{"subnets", p.Nodes.SubnetIDs[0]}, Body: map[string]any{"subnet": map[string]any{"host_routes": all}},
		})
	}
	if err != nil {
		panic(err)
	}
}

// Each key is the beginning of the result that the change causes.
var changes = map[string]func(p *project){
	"pod routes ok room for 30 nodes":        func(*project) {},
	"pod rules warning possibly not allowed": func(p *project) { p.Boot("node") },
	"pod rules ok this cloud has no":         func(p *project) { p.Boot("node"); p.SetExtension("security-group", false) },
	"pod rules fails the project has no":     func(p *project) { p.Group = "none" },
	"pod rules skipped pod routes are off":   func(p *project) { p.ClusterCIDRs = nil },
	"NodePort rules fails not allowed":       func(p *project) { p.Config.LoadBalancer.LBProvider = "ovn" },
	"NodePort rules ok":                      func(p *project) { p.Config.LoadBalancer.ManageSecurityGroups = true },
	"login fails Keystone refuses":           func(p *project) { p.Config.Global.Password = "wrong" },
	"roles fails reader":                     func(p *project) { p.credential(simulator.ApplicationCredentialSpec{Roles: []string{"reader"}}) },
	"extensions fails Neutron lacks":         func(p *project) { p.SetExtension("extraroute", false) },
	"extensions warning":                     func(p *project) { p.SetExtension("allowed-address-pairs", false) },
	"router fails none has an interface":     func(p *project) { p.DetachSubnet(p.RouterID, p.Nodes.SubnetIDs[0]) },
	"router fails the project has no":        func(p *project) { p.Config.Route.RouterID = "11111111-1111-4111-8111-111111111111" },
	"router warning it may be any of":        func(p *project) { p.secondRouter(p.External.ID); p.Subnet = "" },
	"external network fails router second":   func(p *project) { p.secondRouter("") },
	"external network fails floating":        func(p *project) { p.Config.LoadBalancer.FloatingNetworkID = p.Nodes.ID },
	"pod routes fails 10.0.0.0/8 overlaps":   func(p *project) { p.ClusterCIDRs[0] = netip.MustParsePrefix("10.0.0.0/8") },
	"providers fails":                        func(p *project) { p.Config.LoadBalancer.LBProvider = "f5" },
	"network quotas fails used up: floatin":  func(p *project) { p.SetQuota("", "floatingip", 0) },
	"Octavia quotas fails used up: listene":  func(p *project) { p.SetLoadBalancerQuota("", "listener", 0) },
	"volumes warning used up":                func(p *project) { p.SetVolumeQuota("", "volumes", 0) },
	"load balancers skipped":                 func(p *project) { p.Config.LoadBalancer.Enabled = false },
	"pod rules fails not allowed by group default: packets from pods (with OVN,": func(p *project) {
		p.AddPort(simulator.PortSpec{NetworkID: p.Nodes.ID, DeviceID: "ovnmeta-" + p.Nodes.ID, DeviceOwner: "network:distributed"})
	},
	"pod rules fails not allowed by a port without groups": func(p *project) {
		port := p.Boot("node").PortIDs[0]
		p.SetPortSecurity(port, false) // takes the groups away
		p.SetPortSecurity(port, true)
	},
	"router fails none has an interface on a subnet for the nodes": func(p *project) {
		p.DetachSubnet(p.RouterID, p.Nodes.SubnetIDs[0])
		p.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"192.168.0.0/24"}})
	},
	"pod rules ok group default allows": func(p *project) {
		p.AddPort(simulator.PortSpec{NetworkID: p.Nodes.ID, DeviceID: "dhcp1-" + p.Nodes.ID, DeviceOwner: "network:dhcp"})
	},
	"load balancers unknown GET": func(p *project) {
		p.AddFault(simulator.Fault{Match: "GET /v2/lbaas/*", Status: http.StatusNotFound})
	},
	"load balancers unknown no answer": func(p *project) {
		p.AddFault(simulator.Fault{Match: "GET /v2/lbaas/*", Kind: simulator.Hang})
	},
	"pod routes fails 203.0.0.0/16 overlaps 203.0.113.0/24 of the router's external": func(p *project) {
		p.ClusterCIDRs[0] = netip.MustParsePrefix("203.0.0.0/16")
	},
	"pod routes warning a host route": func(p *project) {
		p.hostRoutes(map[string]string{"destination": "10.0.0.0/8", "nexthop": "10.0.0.200"})
	},
	"pod routes ok room for 30 nodes, at": func(p *project) {
		p.hostRoutes(map[string]string{"destination": "10.0.0.0/8", "nexthop": "10.0.0.200"}, map[string]string{"destination": "10.244.0.0/16", "nexthop": "10.0.0.1"})
	},
	"pod routes ok room for 29 nodes, at Neutron's default limit of 30 routes; the router has 1 route to servers outside": func(p *project) {
		p.routeToNode("10.42.0.0/24")
	},
	"router ok router, on": func(p *project) {
		p.routeToNode("10.244.0.0/24")
		p.secondRouter(p.External.ID)
		p.Subnet = ""
	},
	"pod routes warning the router already": func(p *project) {
		p.SetRoutes(p.RouterID, []simulator.RouteState{{Destination: "10.244.1.0/24", NextHop: "10.0.0.9"}})
	},
	"certificates ok Barbican lists them; but Octavia 11.0.0": func(p *project) {
		p.SetOctaviaVersion("2.26")
		p.credential(simulator.ApplicationCredentialSpec{})
	},
	"access rules fails": func(p *project) {
		p.credential(simulator.ApplicationCredentialSpec{AccessRules: []simulator.AccessRule{
			{Service: "network", Method: "GET", Path: "/**"}, {Service: "load-balancer", Method: "GET", Path: "/**/loadbalancers"},
		}})
	},
}

// check returns the results of a changed project, a line for each and one for each line of its fix.
func check(t *testing.T, change func(*project)) string {
	t.Helper()
	var got strings.Builder
	synctest.Test(t, func(t *testing.T) {
		p := &project{Cloud: cloudtest.New(simulator.Options{})}
		p.Options = preflight.Options{Config: cloudtest.Config(t, p.Cloud), ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, Timeout: 30 * time.Second}
		p.Connect = func(g config.Global) (*openstack.Client, error) {
			return openstack.New(g, openstack.Options{Transport: p.Transport()})
		}
		change(p)
		client, err := p.Connect(p.Config.Global)
		if err != nil {
			t.Fatal(err)
		}
		p.ResetCalls()
		for _, r := range preflight.Check(t.Context(), client, storage.New(client.Session(), storage.Options{}), p.Options) {
			fmt.Fprintf(&got, "\n%s %s %s", r.Check, r.State, r.Detail)
			for _, line := range r.Fix {
				fmt.Fprintf(&got, "\n\t%s", line)
			}
			fixtest.RunsAsPrinted(t, r.Fix)
			if preflight.Count([]preflight.Result{r}, preflight.Fails, preflight.Warning) > 0 && len(r.Fix) == 0 {
				t.Errorf("%s has no fix", r.Check)
			}
		}
		for _, call := range p.Calls() {
			if call.Method != http.MethodGet && call.Service != "identity" {
				t.Errorf("it wrote: %s %s", call.Method, call.Path)
			}
		}
		time.Sleep(time.Hour) // reads that were given up end
	})
	return got.String()
}

func TestCheck_Results(t *testing.T) {
	for want, change := range changes {
		t.Run(want, func(t *testing.T) {
			if got := check(t, change); !strings.Contains(got, "\n"+want) {
				t.Errorf("got%s", got)
			}
		})
	}
}

func TestCheck_WrongRegionIsOneFailure(t *testing.T) {
	got := check(t, func(p *project) { p.Config.Global.Region = "Elsewhere" })
	if strings.Count(got, " fails ") != 1 || !strings.Contains(got, `in region "Elsewhere"; it has`) || strings.Contains(got, "Octavia") {
		t.Errorf("got%s", got)
	}
}

func TestCheck_EmptyProject(t *testing.T) {
	got := check(t, func(p *project) {
		p.Cloud = &cloudtest.Cloud{Cloud: simulator.New(simulator.Options{})}
		p.AddNetwork(simulator.NetworkSpec{Name: "public", Subnets: []string{"172.20.0.0/22"}, External: true})
		p.Config, p.ClusterCIDRs[0] = cloudtest.Config(t, p.Cloud), netip.MustParsePrefix("192.168.0.0/16")
	})
	if !strings.Contains(got, "openstack subnet create --network kubernetes --subnet-range 10.10.0.0/24") || strings.Contains(got, "SUBNET") {
		t.Errorf("got%s", got)
	}
}
