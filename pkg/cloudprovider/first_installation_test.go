package cloudprovider

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/cli/commands/cleanup"
	cli "underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/preflight"
	"underlay/internal/nodestate"
	"underlay/internal/testing/cloudmodel"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// cloud.conf has only the credentials, and the lines that config check --cloud advises.
func TestFirstInstallation(t *testing.T) {
	for name, model := range cloudmodel.All {
		model.BarbicanUnreachable = false // config check and cleanup run on a machine that reaches all APIs
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				i := newInstallation(t, model)
				if got := i.followCheck(); !slices.Equal(got, model.Advised) {
					t.Errorf("the check advises %q, want %q", got, model.Advised)
				}
				if got := i.followCheck(); len(got) > 0 {
					t.Errorf("the second check advises %q", got)
				}
				stop := i.start()
				i.serve(0)
				time.Sleep(2 * time.Minute)
				stop()
				i.wantNodes()
				i.wantService()
				i.wantNoFault()
				i.wantVolumes()
				i.cleanUp()
			})
		})
	}
}

const installationID = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"

// installation is a cluster with one node in each zone.
type installation struct {
	*manager
	zones   []string
	servers []simulator.Server
	// podCIDRs are empty with an overlay network.
	podCIDRs []netip.Prefix
}

func newInstallation(t *testing.T, model cloudmodel.Model) *installation {
	t.Helper()
	api := kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: installationID}})
	i := &installation{manager: &manager{t: t, cloud: model.Build(), api: api}, zones: model.Options.Zones}
	for n, zone := range i.zones {
		server := i.cloud.AddServer(simulator.ServerSpec{Name: fmt.Sprint("node-", n), Zone: zone, Networks: []simulator.NIC{{NetworkID: i.cloud.Nodes.ID}}})
		kubetest.Create(t, api.CoreV1().Nodes(), kubetest.NewNode(server.Name, fmt.Sprintf("10.244.%d.0/24", n)))
		i.servers = append(i.servers, server)
	}
	i.cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix("0.0.0.0/0"), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
	i.cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix("0.0.0.0/0"), Protocol: "udp", PortMin: 30000, PortMax: 32767})
	if model.OnShared {
		i.setup.flags = RouteFlags{ConfigureCloudRoutes: true}
		return i
	}
	i.podCIDRs = []netip.Prefix{netip.MustParsePrefix(routesOn.ClusterCIDR)}
	i.cloud.AllowIngress(simulator.IngressSpec{From: i.podCIDRs[0]})
	return i
}

func (i *installation) connect() (*config.Config, *openstack.Client) {
	return cloudtest.Config(i.t, i.cloud, i.setup.config), cloudtest.Client(i.t, i.cloud, openstack.New, openstack.Options{})
}

var advisedLine = regexp.MustCompile(`write (\S+=\S+) into (\[\w+])`)

// followCheck adds the lines that the check advises to cloud.conf, and returns them.
func (i *installation) followCheck() (lines []string) {
	cfg, client := i.connect()
	for _, r := range preflight.Check(i.t.Context(), client, cli.Storage(cfg, client), preflight.Options{Config: cfg, ClusterCIDRs: i.podCIDRs}) {
		if r.State == preflight.OK || r.State == preflight.Skipped {
			continue
		}
		advice := advisedLine.FindStringSubmatch(fmt.Sprint(r.Fix))
		if advice == nil {
			i.t.Errorf("the check names no setting: %+v", r)
			continue
		}
		lines = append(lines, advice[1])
		i.setup.config += advice[2] + "\n" + advice[1] + "\n"
	}
	return lines
}

func (i *installation) wantNodes() {
	for n, server := range i.servers {
		node := kubetest.Get(i.t, i.api.CoreV1().Nodes(), server.Name)
		if nodestate.Uninitialized(node) || node.Labels[v1.LabelTopologyZone] != i.zones[n] {
			i.t.Errorf("node %s has the taints %v and the labels %v", node.Name, node.Spec.Taints, node.Labels)
		}
	}
	if got := i.cloud.Router(i.cloud.RouterID).Routes; len(got) != len(i.podCIDRs)*len(i.servers) {
		i.t.Errorf("got the routes %v", got)
	}
}

func (i *installation) wantService() {
	if cfg, _ := i.connect(); !cfg.LoadBalancer.Enabled {
		return
	}
	ingress := kubetest.Get(i.t, i.api.CoreV1().Services("shop"), "web-0").Status.LoadBalancer.Ingress
	if len(ingress) != 1 || netip.MustParseAddr(ingress[0].IP).IsPrivate() {
		i.t.Fatalf("got the addresses %v, want a public one", ingress)
	}
	if got := i.cloud.LoadBalancers()[0].Pools[0].Members; len(got) != len(i.servers) {
		i.t.Errorf("got the members %v", got)
	}
	for range len(i.events.Events) {
		if event := <-i.events.Events; strings.HasPrefix(event, v1.EventTypeWarning) {
			i.t.Error(event)
		}
	}
}

func (i *installation) wantNoFault() {
	i.must(i.api.Tracker().Add(&discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{discovery.LabelServiceName: "web-0"}},
		AddressType: discovery.AddressTypeIPv4,
		Ports:       []discovery.EndpointPort{{Name: new("p80"), Port: new(int32(8080))}, {Name: new("p443"), Port: new(int32(8080))}},
		Endpoints:   []discovery.Endpoint{{Addresses: []string{"10.244.0.5"}, NodeName: new("node-0")}},
	}))
	cfg, client := i.connect()
	cfg.Route.Present = len(i.podCIDRs) > 0
	reader := explain.Reader{Kubernetes: i.api, Cloud: client, Config: cfg, ClusterName: "kubernetes", ClusterCIDRs: i.podCIDRs, OnlyAPIs: true}
	overview, err := reader.Cluster(i.t.Context())
	i.must(err)
	for _, f := range overview.Findings {
		if f.State != explain.None && cfg.LoadBalancer.Enabled {
			i.t.Errorf("explain reports %+v", f)
		}
	}
}

// wantVolumes makes the sidecars' calls for a PVC on each node, with WaitForFirstConsumer.
func (i *installation) wantVolumes() {
	cfg, client := i.connect()
	driver, err := controller.New(map[string]controller.Cloud{"": cli.Storage(cfg, client)}, "", "kubernetes", controller.LogOnly{},
		controller.Options{Topology: true, IgnoreVolumeZone: cfg.BlockStorage.IgnoreVolumeAZ})
	i.must(err)
	ctx, cancel := context.WithTimeout(i.t.Context(), time.Minute)
	defer cancel()
	var all []*csi.Topology
	for _, zone := range i.zones {
		all = append(all, &csi.Topology{Segments: map[string]string{block.TopologyZone: zone}})
	}
	capability := &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
	}
	for n, server := range i.servers {
		created, err := driver.CreateVolume(ctx, &csi.CreateVolumeRequest{
			Name: "pvc-" + server.Name, VolumeCapabilities: []*csi.VolumeCapability{capability},
			AccessibilityRequirements: &csi.TopologyRequirement{Requisite: all, Preferred: slices.Concat(all[n:], all[:n])},
		})
		i.must(err)
		if got := created.GetVolume().GetAccessibleTopology(); len(got) > 0 && got[0].GetSegments()[block.TopologyZone] != i.zones[n] {
			i.t.Errorf("the volume for %s has the topology %v", i.zones[n], got)
		}
		_, err = driver.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{VolumeId: created.GetVolume().GetVolumeId(), NodeId: server.ID, VolumeCapability: capability})
		i.must(err)
	}
}

func (i *installation) cleanUp() {
	for _, server := range i.servers {
		i.cloud.DeleteServer(server.ID)
	}
	var out strings.Builder
	err := cleanup.Run(i.t.Context(), cleanup.Options{
		Target: cli.Options{
			CloudConfig: "-", Stdin: strings.NewReader(i.cloud.CloudConf(simulator.Endpoint) + "\n" + i.setup.config), Transport: i.cloud.Transport(),
			Dial: func(string) (kubernetes.Interface, error) { return nil, clientcmd.ErrEmptyConfig },
		},
		ClusterID: installationID, CIDRs: i.podCIDRs, VolumeCluster: "kubernetes", DeleteVolumes: true, Yes: true, Timeout: time.Hour,
	}, &out)
	left := len(i.cloud.LoadBalancers()) + len(i.cloud.FloatingIPs()) + len(i.cloud.Volumes()) + len(i.cloud.Router(i.cloud.RouterID).Routes)
	if err != nil || left > 0 {
		i.t.Errorf("cleanup left %d objects, with %v and\n%s", left, err, &out)
	}
}

func (i *installation) must(err error) {
	if i.t.Helper(); err != nil {
		i.t.Fatal(err)
	}
}
