package app

import (
	"strings"

	"underlay/pkg/config"
	"underlay/pkg/volumes/device"
	"underlay/pkg/volumes/metadata"
	"underlay/pkg/volumes/node"
)

// newNode creates the node service. It reads nothing of the machine.
func newNode(f *flags, cfg *config.Config) (*node.Service, error) {
	o := nodeOptions(f, cfg)
	return node.New(o.Host, metadata.New(o.Metadata), o.Service)
}

// nodeSettings are the flags and keys of the node service, by the part that they configure.
type nodeSettings struct {
	Host     device.Host
	Metadata metadata.Options
	Service  node.Options
}

func nodeOptions(f *flags, cfg *config.Config) nodeSettings {
	host := device.Local()
	host.Sys, host.Links = f.sysfs, f.deviceLinks
	if i := strings.LastIndex(f.registrationPath, "/plugins/"); i > 0 {
		host.Kubelet = f.registrationPath[:i]
	}
	return nodeSettings{
		Host:     host,
		Metadata: metadata.Options{Order: cfg.Metadata.SearchOrder, Timeout: cfg.Metadata.RequestTimeout, URL: f.metadataURL, Sys: f.sysfs},
		Service: node.Options{
			AttachLimit: cfg.BlockStorage.NodeVolumeAttachLimit,
			Zone:        f.topology,
			Segments:    f.additionalTopology,
			Rescan:      cfg.BlockStorage.RescanOnResize,
		},
	}
}
