package preflight_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

func (p *project) class(keys config.LoadBalancerClass) {
	p.Config.LoadBalancerClasses = map[string]*config.LoadBalancerClass{"gold": &keys}
}

func (p *project) secondExternal(cidr string) simulator.Network {
	return p.AddNetwork(simulator.NetworkSpec{Name: "dmz", Subnets: []string{cidr}, External: true})
}

// onHiddenNetwork gives the project a server's port on a network that it does not see.
func (p *project) onHiddenNetwork() simulator.Network {
	hidden := p.neighbor(false)
	p.AddPort(simulator.PortSpec{NetworkID: hidden.ID, DeviceOwner: "compute:nova", DeviceID: absent})
	return hidden
}

// namedCloud adds [Global "second"] with the credentials of [Global].
func (p *project) namedCloud() {
	p.Config.Clouds = map[string]*config.Global{"second": new(p.Config.Global)}
}

// Each key is the beginning of the result that the change causes.
var objectChanges = map[string]func(*project, *config.LoadBalancer){
	"subnet-id fails the project sees no subnet": func(p *project, lb *config.LoadBalancer) { lb.SubnetID = p.neighbor(false).SubnetIDs[0] },
	"subnet-id fails " + absent + " is a network": func(p *project, lb *config.LoadBalancer) {
		lb.SubnetID = p.AddNetwork(simulator.NetworkSpec{ID: absent, Subnets: []string{"192.168.0.0/24"}}).ID
	},
	"subnet-id fails nodes-0 (10.0.0.0/16) is not in public": func(p *project, lb *config.LoadBalancer) {
		lb.SubnetID, lb.NetworkID = p.Nodes.SubnetIDs[0], p.External.ID
	},
	"subnet-id ok the project has ports":  func(p *project, lb *config.LoadBalancer) { lb.SubnetID = p.onHiddenNetwork().SubnetIDs[0] },
	"network-id ok the project has ports": func(p *project, lb *config.LoadBalancer) { lb.NetworkID = p.onHiddenNetwork().ID },
	"internal-network-name skipped not checked": func(p *project, _ *config.LoadBalancer) {
		p.Config.Networking.InternalNetworkNames = []string{p.onHiddenNetwork().Name}
	},
	"internal-network-name fails the project sees no network Nodes, only: nodes, public": func(p *project, _ *config.LoadBalancer) {
		p.Config.Networking.InternalNetworkNames = []string{"Nodes"}
	},
	"internal-network-name warning": func(p *project, _ *config.LoadBalancer) {
		p.Config.Networking.InternalNetworkNames = []string{"nodes", "later"}
	},
	"floating-subnet-id fails nodes-0 (10.0.0.0/16) is not in an external": func(p *project, lb *config.LoadBalancer) {
		lb.FloatingSubnetID = p.Nodes.SubnetIDs[0]
	},
	"floating-subnet-id fails dmz-0 (2001:db8::/64) has no floating IPs": func(p *project, lb *config.LoadBalancer) {
		lb.FloatingSubnetID = p.secondExternal("2001:db8::/64").SubnetIDs[0]
	},
	"floating-subnet fails the project sees no IPv4 subnet of public with the name dmz-*, only: public-0": func(p *project, lb *config.LoadBalancer) {
		p.secondExternal("198.51.100.0/24")
		lb.FloatingSubnet = "dmz-*"
	},
	"gold: floating-subnet fails the project sees no IPv4 subnet of dmz": func(p *project, lb *config.LoadBalancer) {
		lb.FloatingSubnet = "public-*"
		p.class(config.LoadBalancerClass{FloatingNetworkID: p.secondExternal("198.51.100.0/24").ID})
	},
	"gold: floating-network-id warning router router leads to public": func(p *project, _ *config.LoadBalancer) {
		p.class(config.LoadBalancerClass{FloatingNetworkID: p.secondExternal("198.51.100.0/24").ID})
	},
	"external network skipped dmz exists": func(p *project, lb *config.LoadBalancer) {
		lb.FloatingNetworkID = p.secondExternal("198.51.100.0/24").ID
		p.secondRouter(lb.FloatingNetworkID)
		lb.SubnetID, p.Subnet = p.Subnet, p.Nodes.SubnetIDs[0]
	},
	"floating-subnet skipped it has no effect": func(_ *project, lb *config.LoadBalancer) { lb.FloatingSubnet, lb.InternalLB = "none", true },
	"flavor-id fails Octavia has no flavor " + absent + ", only: small": func(p *project, lb *config.LoadBalancer) {
		p.AddLoadBalancerFlavor("small", "amphora")
		lb.FlavorID = absent
	},
	"gold: flavor-id warning it is ignored": func(p *project, _ *config.LoadBalancer) {
		p.class(config.LoadBalancerClass{LBProvider: "ovn", FlavorID: absent})
	},
	"availability-zone warning it is ignored: with API 2.13": func(p *project, lb *config.LoadBalancer) {
		p.SetOctaviaVersion("2.13")
		lb.AvailabilityZone = "az1"
	},
	"availability-zone unknown not checked: no answer": func(p *project, lb *config.LoadBalancer) {
		p.AddFault(simulator.Fault{Match: "GET */availabilityzones", Kind: simulator.Hang})
		lb.AvailabilityZone = "az1"
	},
	"default-tls-container-ref fails it does not end": func(_ *project, lb *config.LoadBalancer) { lb.DefaultTLSContainerRef = absent },
	"default-tls-container-ref fails the catalog has no Barbican": func(p *project, lb *config.LoadBalancer) {
		p.SetInCatalog("key-manager", false)
		lb.DefaultTLSContainerRef = "https://barbican.example.com/v1/secrets/" + absent
	},
	"default-tls-container-ref skipped not checked": func(_ *project, lb *config.LoadBalancer) {
		lb.DefaultTLSContainerRef, lb.ContainerStore = "vault/web", "external"
	},
	"cloud second fails": func(p *project, _ *config.LoadBalancer) {
		p.namedCloud()
		p.SetInCatalog("block-storage", false)
		p.SetInCatalog("volumev3", false)
	},
}

func TestObjects_Results(t *testing.T) {
	for want, change := range objectChanges {
		t.Run(want, func(t *testing.T) {
			if got := check(t, func(p *project) { change(p, &p.Config.LoadBalancer) }); !strings.Contains(got, "\n"+want) {
				t.Errorf("got%s", got)
			}
		})
	}
}

func (p *project) nameAbsentObjects() {
	lb := &p.Config.LoadBalancer
	lb.FlavorID, lb.AvailabilityZone = absent, absent
	lb.DefaultTLSContainerRef = "https://barbican.example.com/v1/secrets/" + absent
	lb.ManageSecurityGroups = true
	p.ClusterCIDRs = nil
}

func TestObjects_ShippedAccessRulesCauseNoFailure(t *testing.T) {
	content, err := os.ReadFile("../../manifests/examples/access-rules.json")
	if err != nil {
		t.Fatal(err)
	}
	var rules []simulator.AccessRule
	if err := json.Unmarshal(content, &rules); err != nil {
		t.Fatal(err)
	}
	got := check(t, func(p *project) {
		p.credential(simulator.ApplicationCredentialSpec{AccessRules: rules})
		p.nameAbsentObjects()
		p.namedCloud()
		p.Config.LoadBalancer.NetworkID = p.Nodes.ID
	})
	for _, check := range []string{"flavor-id", "availability-zone", "default-tls-container-ref", "cloud second"} {
		if !strings.Contains(got, "\n"+check+" skipped not checked: these credentials may not") {
			t.Errorf("%s: got%s", check, got)
		}
	}
	if strings.Contains(got, " fails ") || strings.Contains(got, " unknown ") || !strings.Contains(got, "\nnetwork-id ok nodes") {
		t.Errorf("got%s", got)
	}
}

func TestObjects_RefusedListsAreNotChecked(t *testing.T) {
	got := check(t, func(p *project) {
		lb := &p.Config.LoadBalancer
		lb.NetworkID, lb.SubnetID, lb.FloatingSubnet = absent, absent, absent
		p.AddFault(simulator.Fault{Match: "GET /v2.0/networks", Status: 403})
		p.AddFault(simulator.Fault{Match: "GET /v2.0/subnets", Status: 403})
	})
	if strings.Count(got, " skipped not checked: these credentials may not") != 3 {
		t.Errorf("got%s", got)
	}
}

func TestObjects_NoneWithoutLoadBalancers(t *testing.T) {
	got := check(t, func(p *project) {
		p.nameAbsentObjects()
		p.Config.LoadBalancer.Enabled = false
	})
	if strings.Contains(got, " fails ") {
		t.Errorf("got%s", got)
	}
}
