// Package cloudmodel has simulated clouds that differ as real ones do: in networks, zones, releases, backends and quotas.
package cloudmodel

import (
	"strings"
	"time"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

// Model describes a simulated cloud. One that names a provider has properties that the provider documents; no provider's
// cloud was tested. Where the sources say nothing, it has the simulator's defaults or an assumption that its comment names.
type Model struct {
	// Summary says what distinguishes the cloud.
	Summary string
	Options simulator.Options
	// Externals are the names of the external networks. The router leads to the last.
	Externals []string
	// Shared is the name of a shared network that has public addresses and is not external. With OnShared, the nodes are
	// there and use an overlay network; otherwise they have a network and a router of their own.
	Shared   string
	OnShared bool

	MissingExtensions, MissingServices []string
	ZonalAttachments                   bool
	NetworkQuotas, VolumeQuotas        map[string]int
	// BarbicanUnreachable drops the cluster's connections to Barbican. Octavia and Cinder still reach it.
	BarbicanUnreachable bool

	// Cinder is the release. By default it follows from Options.MaxVolumeMicroversion.
	Cinder simulator.CinderRelease
	// Ceph stores volumes and backups in Ceph. Otherwise the backup driver is a chunked one, such as Swift, S3 or NFS.
	Ceph            bool
	NoBackupService bool
	// FileVolumes stores each volume in a file, as NFS does.
	FileVolumes bool
	// SnapshotCopyTime is how much longer it takes to create a volume from a snapshot, as on NFS and thick LVM.
	SnapshotCopyTime time.Duration

	// Advised are the lines for [LoadBalancer] in cloud.conf that config check should name.
	Advised []string
}

// Build returns the cloud with the network for the nodes.
func (m Model) Build() *cloudtest.Cloud {
	c, provider := &cloudtest.Cloud{Cloud: simulator.New(m.Options)}, strings.Repeat("f", 32)
	for i, name := range m.Externals {
		cidr := []string{"203.0.113.0/25", "203.0.113.128/25"}[i]
		c.External = c.AddNetwork(simulator.NetworkSpec{Name: name, Subnets: []string{cidr}, External: true, ProjectID: provider})
	}
	if m.Shared != "" {
		c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: m.Shared, Subnets: []string{"198.51.100.0/24"}, Shared: true, ProjectID: provider})
	}
	if !m.OnShared {
		c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		c.RouterID = c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: c.Nodes.SubnetIDs, ExternalNetworkID: c.External.ID})
	}
	for _, alias := range m.MissingExtensions {
		c.SetExtension(alias, false)
	}
	for _, service := range m.MissingServices {
		c.SetInCatalog(service, false)
	}
	for resource, limit := range m.NetworkQuotas {
		c.SetQuota(c.ProjectID(), resource, limit)
	}
	for resource, limit := range m.VolumeQuotas {
		c.SetVolumeQuota(c.ProjectID(), resource, limit)
	}
	c.SetCrossZoneAttach(!m.ZonalAttachments)
	if m.Cinder != 0 {
		c.SetCinderRelease(m.Cinder)
	}
	c.SetCeph(m.Ceph)
	c.SetFileVolumes(m.FileVolumes)
	c.SetBackupService(!m.NoBackupService)
	c.SetSnapshotCopyTime(m.SnapshotCopyTime)
	if m.BarbicanUnreachable {
		c.AddFault(simulator.Fault{Match: "* /v1/secrets*", Kind: simulator.DropBefore})
		c.AddFault(simulator.Fault{Match: "* /v1/containers*", Kind: simulator.DropBefore})
	}
	return c
}
