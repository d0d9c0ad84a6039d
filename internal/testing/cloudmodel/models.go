package cloudmodel

import (
	"time"

	simulator "underlay/sandbox/openstack"
)

// infomaniak has the networks of https://docs.infomaniak.cloud/documentation/02.network/010.scenarios/ and the quotas of
// https://docs.infomaniak.cloud/quotas. The zones, and that ext-net1 is not external, are as a customer reports them.
func infomaniak() Model {
	return Model{
		Summary:   "Cinder has the single zone nova, like Infomaniak.",
		Options:   simulator.Options{Zones: []string{"dc3-a-04", "dc3-a-09", "dc3-a-10"}, VolumeZones: []string{"nova"}, DisabledProviders: []string{"ovn"}},
		Externals: []string{"ext-provider1", "ext-floating1"}, Shared: "ext-net1",
		NetworkQuotas: map[string]int{"floatingip": 10, "port": 20, "security_group": 10, "security_group_rule": 100},
		VolumeQuotas:  map[string]int{"volumes": 20, "gigabytes": 1000},
	}
}

// sharedNetwork is infomaniak with the nodes on ext-net1. Assumed: the project's quota allows no backups.
func sharedNetwork() Model {
	m := infomaniak()
	m.Summary = "The nodes are on a shared public network, like Infomaniak. Assumed: a quota of 0 backups."
	m.OnShared, m.VolumeQuotas["backups"] = true, 0
	return m
}

// defaultVolumeQuotas are those of cinder/quota.py.
var defaultVolumeQuotas = map[string]int{"volumes": 10, "snapshots": 10, "gigabytes": 1000, "backups": 10, "backup_gigabytes": 1000}

// All has the models by name. A name is also that of the model's table in test/week/testdata.
var All = map[string]Model{
	"one-volume-zone": infomaniak(),
	"shared-network":  sharedNetwork(),
	// https://github.com/ovh/docs, pages/public_cloud/public_cloud_cross_functional: 3az_ref_architecture and
	// increasing_public_cloud_quota. Assumed: the names of the zones, which Nova and Cinder share.
	"zonal-volumes": {
		Summary:   "Volumes attach only within their zone, like OVHcloud.",
		Options:   simulator.Options{Zones: []string{"eu-west-par-a", "eu-west-par-b", "eu-west-par-c"}},
		Externals: []string{"Ext-Net"}, ZonalAttachments: true,
		NetworkQuotas: map[string]int{"floatingip": 30}, VolumeQuotas: map[string]int{"volumes": 200, "gigabytes": 20000},
	},
	// https://github.com/catalyst-cloud/catalystcloud-docs, source: release-notes of 2025, load-balancer, and the list of
	// extensions in tutorials/compute/deploying-highly-available-instances-with-keepalived.rst.
	"older-apis": {
		Summary: "Older APIs, like Catalyst Cloud.",
		Options: simulator.Options{
			Zones: []string{"nz-por-1a"}, MaxMicroversion: "2.79", MaxVolumeMicroversion: "3.64", DisabledProviders: []string{"ovn"},
		},
		Externals: []string{"public-net"}, MissingExtensions: []string{"extraroute-atomic", "port-security", "standard-attr-tag"},
	},
	// https://github.com/SovereignCloudStack/standards: scs-0121 (zones), scs-0123 (Barbican is optional) and scs-0126 (at
	// least one floating IP). Assumed: the only provider is ovn.
	"minimal": {
		Summary:   "The minimum of Sovereign Cloud Stack: one floating IP, no Barbican. Assumed: only the provider ovn, which has no TLS, and volumes on NFS.",
		Options:   simulator.Options{Zones: []string{"az1", "az2", "az3"}, VolumeZones: []string{"nova"}, DisabledProviders: []string{"amphora", "octavia"}},
		Externals: []string{"public"}, MissingServices: []string{"key-manager"}, NetworkQuotas: map[string]int{"floatingip": 1},
		Advised: []string{"lb-provider=ovn"}, FileVolumes: true,
	},
	// https://clouddocs.web.cern.ch/availability_techniques/: vm_placement.html and volume_placement.html. Assumed: volumes
	// attach across zones, the networks, the release and the backup driver.
	"unrelated-zones-ceph": {
		Summary: "Cinder's zones are unrelated to Nova's, like CERN. Assumed: Cinder 2025.1 with backups in Ceph.",
		Cinder:  simulator.CinderEpoxy, Ceph: true,
		Options: simulator.Options{
			Zones: []string{"cern-geneva-a", "cern-geneva-b", "cern-geneva-c"}, VolumeZones: []string{"ceph-geneva-1", "ceph-geneva-2", "ceph-geneva-3"},
		},
		Externals: []string{"public"},
	},
	// https://github.com/safespring/docs, content/compute/getting-started.md, and
	// https://www.safespring.com/blogg/2022/2022-03-network/. Assumed: one zone, no Octavia and no backup service.
	"no-tenant-networks": {
		Summary:         "No tenant networks, like Safespring. Assumed: no Octavia and no backup service.",
		NoBackupService: true,
		Options:         simulator.Options{Zones: []string{"nova"}},
		Shared:          "public", OnShared: true, MissingServices: []string{"load-balancer"}, Advised: []string{"enabled=false"},
	},

	// The remaining models describe no particular provider.
	"default-quotas": {
		Summary: "Cinder 2025.1 with its default quotas and chunked backups.",
		Options: simulator.Options{Zones: []string{"nova"}}, Externals: []string{"public"},
		Cinder: simulator.CinderEpoxy, VolumeQuotas: defaultVolumeQuotas,
	},
	"train-slow-copy": {
		Summary: "Cinder of Train with volumes on NFS and chunked backups. Creating a volume from a snapshot takes 15 minutes.",
		Options: simulator.Options{Zones: []string{"nova"}}, Externals: []string{"public"},
		Cinder: simulator.CinderTrain, FileVolumes: true, SnapshotCopyTime: 15 * time.Minute,
	},
	"zed-ceph": {
		Summary: "Cinder of Zed with backups in Ceph.",
		Options: simulator.Options{Zones: []string{"nova"}}, Externals: []string{"public"},
		Cinder: simulator.CinderZed, Ceph: true,
	},
	"zed-unreachable-barbican": {
		Summary: "Cinder of Zed with chunked backups. The cluster cannot reach Barbican, and cloud.conf names the certificate.",
		Options: simulator.Options{Zones: []string{"nova"}}, Externals: []string{"public"},
		Cinder: simulator.CinderZed, BarbicanUnreachable: true,
	},
}
