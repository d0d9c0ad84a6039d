package cloudprovider

import (
	"strings"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

// cloudModel is a simulated cloud with properties that a provider documents. No provider's cloud was tested. Where the
// sources say nothing, a model has the simulator's defaults or an assumption that its comment names.
type cloudModel struct {
	options simulator.Options
	// externals are the names of the external networks. The router leads to the last.
	externals []string
	// shared is the name of a shared network that has public addresses and is not external. With onShared, the nodes are
	// there and use an overlay network; otherwise they have a network and a router of their own.
	shared   string
	onShared bool

	missingExtensions, missingServices []string
	zonalAttachments                   bool
	networkQuotas, volumeQuotas        map[string]int
	// advised are the lines for cloud.conf that the check should name.
	advised []string
}

// infomaniak has the networks of https://docs.infomaniak.cloud/documentation/02.network/010.scenarios/ and the quotas of
// https://docs.infomaniak.cloud/quotas. The zones, and that ext-net1 is not external, are as a customer reports them.
func infomaniak(onShared bool) cloudModel {
	return cloudModel{
		options:   simulator.Options{Zones: []string{"dc3-a-04", "dc3-a-09", "dc3-a-10"}, VolumeZones: []string{"nova"}, DisabledProviders: []string{"ovn"}},
		externals: []string{"ext-provider1", "ext-floating1"}, shared: "ext-net1", onShared: onShared,
		networkQuotas: map[string]int{"floatingip": 10, "port": 20, "security_group": 10, "security_group_rule": 100},
		volumeQuotas:  map[string]int{"volumes": 20, "gigabytes": 1000},
	}
}

var cloudModels = map[string]cloudModel{
	"one volume zone, like Infomaniak":       infomaniak(false),
	"shared public network, like Infomaniak": infomaniak(true),
	// https://github.com/ovh/docs, pages/public_cloud/public_cloud_cross_functional: 3az_ref_architecture and
	// increasing_public_cloud_quota. Assumed: the names of the zones, which Nova and Cinder share.
	"zonal volumes, like OVHcloud": {
		options:   simulator.Options{Zones: []string{"eu-west-par-a", "eu-west-par-b", "eu-west-par-c"}},
		externals: []string{"Ext-Net"}, zonalAttachments: true,
		networkQuotas: map[string]int{"floatingip": 30}, volumeQuotas: map[string]int{"volumes": 200, "gigabytes": 20000},
	},
	// https://github.com/catalyst-cloud/catalystcloud-docs, source: release-notes of 2025, load-balancer, and the list of
	// extensions in tutorials/compute/deploying-highly-available-instances-with-keepalived.rst.
	"older APIs, like Catalyst Cloud": {
		options: simulator.Options{
			Zones: []string{"nz-por-1a"}, MaxMicroversion: "2.79", MaxVolumeMicroversion: "3.64", DisabledProviders: []string{"ovn"},
		},
		externals: []string{"public-net"}, missingExtensions: []string{"extraroute-atomic", "port-security", "standard-attr-tag"},
	},
	// https://github.com/SovereignCloudStack/standards: scs-0121 (zones), scs-0123 (Barbican is optional) and scs-0126 (at
	// least one floating IP). Assumed: the only provider is ovn.
	"the minimum of Sovereign Cloud Stack": {
		options:   simulator.Options{Zones: []string{"az1", "az2", "az3"}, VolumeZones: []string{"nova"}, DisabledProviders: []string{"amphora", "octavia"}},
		externals: []string{"public"}, missingServices: []string{"key-manager"}, networkQuotas: map[string]int{"floatingip": 1},
		advised: []string{"lb-provider=ovn"},
	},
	// https://clouddocs.web.cern.ch/availability_techniques/: vm_placement.html and volume_placement.html. Assumed: volumes
	// attach across zones, and the networks.
	"unrelated volume zones, like CERN": {
		options: simulator.Options{
			Zones: []string{"cern-geneva-a", "cern-geneva-b", "cern-geneva-c"}, VolumeZones: []string{"ceph-geneva-1", "ceph-geneva-2", "ceph-geneva-3"},
		},
		externals: []string{"public"},
	},
	// https://github.com/safespring/docs, content/compute/getting-started.md, and
	// https://www.safespring.com/blogg/2022/2022-03-network/. Assumed: one zone, and no Octavia.
	"no tenant networks, like Safespring": {
		options: simulator.Options{Zones: []string{"nova"}},
		shared:  "public", onShared: true, missingServices: []string{"load-balancer"}, advised: []string{"enabled=false"},
	},
}

// build returns the cloud with the network for the nodes.
func (m cloudModel) build() *cloudtest.Cloud {
	c, provider := &cloudtest.Cloud{Cloud: simulator.New(m.options)}, strings.Repeat("f", 32)
	for i, name := range m.externals {
		cidr := []string{"203.0.113.0/25", "203.0.113.128/25"}[i]
		c.External = c.AddNetwork(simulator.NetworkSpec{Name: name, Subnets: []string{cidr}, External: true, ProjectID: provider})
	}
	if m.shared != "" {
		c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: m.shared, Subnets: []string{"198.51.100.0/24"}, Shared: true, ProjectID: provider})
	}
	if !m.onShared {
		c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		c.RouterID = c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: c.Nodes.SubnetIDs, ExternalNetworkID: c.External.ID})
	}
	for _, alias := range m.missingExtensions {
		c.SetExtension(alias, false)
	}
	for _, service := range m.missingServices {
		c.SetInCatalog(service, false)
	}
	for resource, limit := range m.networkQuotas {
		c.SetQuota(c.ProjectID(), resource, limit)
	}
	for resource, limit := range m.volumeQuotas {
		c.SetVolumeQuota(c.ProjectID(), resource, limit)
	}
	c.SetCrossZoneAttach(!m.zonalAttachments)
	return c
}
