package app

import (
	"time"

	"github.com/spf13/pflag"

	"underlay/pkg/volumes/block"
)

// flags holds the command's flags, except for the Kubernetes logging flags.
type flags struct {
	endpoint           string
	cloudConfig        []string
	cloudName          []string
	cluster            string
	attachMode         string
	topology           bool
	additionalTopology map[string]string
	http               string
	controller, node   bool
	claimAnnotations   bool
	userAgent          []string
	kubeconfig, master string
	qps                float32
	burst              int

	register                             bool
	registrationFolder, registrationPath string
	sysfs, deviceLinks, metadataURL      string
}

func (f *flags) addTo(set *pflag.FlagSet) {
	f.addUpstream(set)
	set.BoolVar(&f.register, "self-register", false,
		"Register the node plugin with the kubelet, as the node-driver-registrar sidecar does. Do not use together with that sidecar.")
	set.StringVar(&f.registrationFolder, "registration-folder", "/registration",
		"Path of the kubelet's plugins_registry directory in this container. Used with --self-register.")
	set.StringVar(&f.registrationPath, "kubelet-registration-path", "/var/lib/kubelet/plugins/"+block.DriverName+"/csi.sock",
		"Path of the --endpoint socket as the kubelet sees it. Used with --self-register. What precedes /plugins/ is taken as the kubelet's root directory.")
	set.StringVar(&f.sysfs, "sysfs", "/sys", "Where sysfs is mounted.")
	set.StringVar(&f.deviceLinks, "device-links", "/dev/disk/by-id", "Directory with the by-id links to block devices.")
	set.StringVar(&f.metadataURL, "metadata-url", "",
		"URL of meta_data.json at the metadata service. If empty, the standard IPv4 address is used, and then the link-local IPv6 address.")
}

// addUpstream adds the flags of cinder-csi-plugin in kubernetes/cloud-provider-openstack, with the
// same meaning.
func (f *flags) addUpstream(set *pflag.FlagSet) {
	set.StringVar(&f.endpoint, "endpoint", "unix:///csi/csi.sock",
		"The socket to serve on, as unix://PATH. unix://csi/csi.sock and unix:///csi/csi.sock are the same.")
	set.StringSliceVar(&f.cloudConfig, "cloud-config", nil,
		"Path of a cloud.conf. May be repeated: later files extend and override earlier ones. Optional for the node plugin.")
	set.StringSliceVar(&f.cloudName, "cloud-name", nil,
		`Name of a [Global "NAME"] section in cloud.conf. May be repeated; the first is used when a secret names no cloud. Default: all clouds, with [Global] first.`)
	set.StringVar(&f.cluster, "cluster", "", "The cluster's name, which is written into the metadata of all volumes, snapshots and backups.")
	set.StringVar(&f.attachMode, "attach-mode", block.AttachModeNova,
		"How volumes are attached. Only nova is supported. With upstream's mode direct, the driver does not start.")
	set.BoolVar(&f.topology, "with-topology", true, "Restrict volumes to the nodes in their availability zone.")
	set.StringToStringVar(&f.additionalTopology, "additional-topology", nil,
		"Topology segments (KEY=VALUE) in addition to the availability zone. With several clouds, they apply only to nodes.")
	set.StringVar(&f.http, "http-endpoint", "",
		"Address of the plain HTTP server for /metrics and /healthz, which returns 200 while the driver responds on its socket. Empty disables the server.")
	set.BoolVar(&f.controller, "provide-controller-service", true, "Run the controller plugin.")
	set.BoolVar(&f.node, "provide-node-service", true, "Run the node plugin.")
	set.BoolVar(&f.claimAnnotations, "pvc-annotations", false,
		"Read the affinity and anti-affinity annotations of PVCs, which place a new volume near or away from other volumes. Requires permission to get persistentvolumeclaims, and --extra-create-metadata on the external-provisioner.")
	set.StringVar(&f.kubeconfig, "kubeconfig", "",
		"Path of the kubeconfig used to read PVCs (--pvc-annotations) and record events. The KUBECONFIG environment variable takes precedence and may list several files. If neither is set, the Pod's service account is used.")
	set.StringVar(&f.master, "master", "", "URL of the API server. Overrides the address from the kubeconfig or the Pod's environment.")
	set.Float32Var(&f.qps, "kube-api-qps", 0, "Maximum requests per second to the API server. 0 means no limit; each new volume needs up to three requests.")
	set.IntVar(&f.burst, "kube-api-burst", 10, "Maximum burst of requests to the API server before --kube-api-qps applies.")
	set.Duration("min-resync-period", 12*time.Hour, "Has no effect.")
	set.StringArrayVar(&f.userAgent, "user-agent", nil,
		"Text to add to the User-Agent of every OpenStack request. May be repeated.")
	set.String("nodeid", "", "Has no effect.")
	set.Bool("node-service-no-os-client", true, "Has no effect.")
	for name, why := range map[string]string{
		"min-resync-period":         "it has no effect, because PVCs are read on demand",
		"nodeid":                    "the node ID is read from the instance metadata",
		"node-service-no-os-client": "the node service never talks to OpenStack",
	} {
		// It fails only for an unknown flag.
		_ = set.MarkDeprecated(name, why)
	}
}

// OwnFlags returns the flags that cinder-csi-plugin in kubernetes/cloud-provider-openstack does not
// have.
func OwnFlags() map[string]bool {
	all, upstream, own := pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError), map[string]bool{}
	(&flags{}).addTo(all)
	(&flags{}).addUpstream(upstream)
	all.VisitAll(func(f *pflag.Flag) { own[f.Name] = upstream.Lookup(f.Name) == nil })
	return own
}
