package cni_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"underlay/cli/cni"
	"underlay/internal/testing/cnitest"
	"underlay/internal/testing/fixtest"
)

type cluster struct {
	*cnitest.Cluster
	nodes []v1.Node
}

func (c *cluster) flannelRuns(backends ...string) {
	for _, backend := range backends {
		c.nodes = append(c.nodes, v1.Node{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"flannel.alpha.coreos.com/backend-type": backend}}})
	}
}

// describe reads the plugin, and returns its settings with the commands that turn its tunnel off, or the error.
func (c *cluster) describe() string {
	p, err := cni.Reader{Kubernetes: c.Kube, Dynamic: c.Dynamic}.Read(c.T.Context(), c.nodes)
	if err != nil {
		return "error: " + err.Error()
	}
	modes := map[cni.Mode]string{cni.Tunnel: "tunnel", cni.CrossSubnet: "cross-subnet", cni.Direct: "direct", cni.ViaRouter: "router"}
	got := fmt.Sprintf("%s own=%t", p.Name, p.OwnIPAM)
	for _, pool := range p.Pools {
		got += fmt.Sprintf(" [%s %s %s]", pool.CIDR, modes[pool.Mode], pool.Encapsulation)
	}
	if p.TunnelPool() != nil {
		commands := p.TurnOff(p.ModeWithoutTunnel(false), []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")})
		fixtest.RunsAsPrinted(c.T, commands)
		got += fmt.Sprint(" ", commands)
	}
	return got + " " + p.NotApplied
}

func TestRead(t *testing.T) {
	const pool = "10.233.64.0/18"
	calico := func(backend, spec string, manifests ...string) func(*cluster) {
		return func(c *cluster) {
			c.Calico(backend)
			c.IPPool("default-pool", pool, spec)
			for _, manifest := range manifests {
				c.Custom(manifest)
			}
		}
	}
	cilium := func(pairs ...string) func(*cluster) {
		data := map[string]string{"ipam": "cluster-pool", "cluster-pool-ipv4-cidr": "10.0.0.0/8"}
		for _, pair := range pairs {
			key, value, _ := strings.Cut(pair, "=")
			data[key] = value
		}
		return func(c *cluster) { c.Cilium(data) }
	}
	flannel := func(backend string, running ...string) func(*cluster) {
		return func(c *cluster) {
			c.Flannel(`{"Network": "10.244.0.0/16", "EnableNFTables": false, "Backend": ` + backend + `}`)
			c.flannelRuns(running...)
		}
	}
	const (
		felix    = "{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: default}, spec: "
		block    = "{apiVersion: crd.projectcalico.org/v1, kind: IPAMBlock, metadata: {name: b}, spec: {cidr: 10.1.0.0/26, allocations: "
		disabled = "{apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: old}, spec: {cidr: 10.1.0.0/16, disabled: true}}"
		forLB    = "{apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: lb}, spec: {cidr: 192.0.2.0/24, allowedUses: [LoadBalancer]}}"
		managed  = "{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: p, labels: {app.kubernetes.io/managed-by: tigera-operator}}, spec: {cidr: 10.2.0.0/16, ipipMode: Always}}"
	)
	for name, tt := range map[string]struct {
		install func(*cluster)
		want    string
	}{
		"Calico with VXLAN": {calico("vxlan", "vxlanMode: Always, ipipMode: Never"),
			`Calico own=true [10.233.64.0/18 tunnel VXLAN] [kubectl patch ippools.crd.projectcalico.org default-pool --type merge -p '{"spec":{"vxlanMode":"CrossSubnet"}}' # with Kubespray, also set calico_vxlan_mode`},
		"Calico with IPIP":               {calico("bird", "ipipMode: Always"), `{"spec":{"ipipMode":"CrossSubnet"}}`},
		"Calico across subnets":          {calico("vxlan", "vxlanMode: CrossSubnet"), "[10.233.64.0/18 cross-subnet VXLAN]"},
		"Calico with BGP":                {calico("bird", "ipipMode: Never"), "[10.233.64.0/18 direct ]"},
		"Calico without BGP":             {calico("vxlan", "vxlanMode: Never"), "[10.233.64.0/18 router ]"},
		"Calico with routes of Felix":    {calico("vxlan", "vxlanMode: Never", felix+"{programClusterRoutes: Enabled}}"), "direct"},
		"Calico with WireGuard":          {calico("bird", "ipipMode: Never", felix+"{wireguardEnabled: true}}"), "tunnel WireGuard] []"},
		"a pool for load balancers":      {calico("bird", "ipipMode: Never", forLB), "own=true [10.233.64.0/18 direct ] "},
		"a disabled pool with a pod":     {calico("bird", "ipipMode: Never", disabled, block+"[null, 0]}}"), "[10.1.0.0/16 direct ]"},
		"a disabled pool that is unused": {calico("bird", "ipipMode: Never", disabled, block+"[null]}}"), "own=true [10.233.64.0/18 direct ] "},
		"Calico with host-local IPAM": {func(c *cluster) {
			c.Calico("none", v1.EnvVar{Name: "USE_POD_CIDR", Value: "true"})
			c.IPPool("p", pool, "vxlanMode: Never")
		}, "Calico own=false"},
		"host-local only in the CNI configuration": {func(c *cluster) {
			c.Agent("calico-node", cnitest.ConfigMap("calico-config", map[string]string{"cni_network_config": `{"ipam": {"type": "host-local"}}`}), v1.Container{Name: "calico-node"})
			c.IPPool("p", pool, "vxlanMode: Never")
		}, "Calico own=false"},
		"a pool of the operator": {func(c *cluster) {
			c.Calico("bird")
			c.Custom(managed)
			c.Custom("{apiVersion: operator.tigera.io/v1, kind: Installation, metadata: {name: default}, spec: {calicoNetwork: {ipPools: [{cidr: 'fd00::/48'}, {cidr: 10.2.0.0/16}]}}}")
		}, `default --type json -p '[{"op":"add","path":"/spec/calicoNetwork/ipPools/1/encapsulation","value":"IPIPCrossSubnet"}]'`},
		"the Installation is not visible": {func(c *cluster) { c.Calico("bird"); c.Custom(managed) }, "set encapsulation: IPIPCrossSubnet"},
		"Calico without a pool":           {func(c *cluster) { c.Calico("bird") }, "error: there is no IPPool"},
		"the pools are forbidden": {func(c *cluster) {
			c.Calico("bird")
			c.Dynamic.PrependReactor("list", "ippools", func(a clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no"))
			})
		}, "error: list ippools"},

		"Cilium by default":         {cilium("routing-mode=tunnel", "tunnel-protocol=vxlan"), "Cilium own=true [10.0.0.0/8 tunnel VXLAN] [# save these Cilium values as cilium-values.yaml: #   routingMode: native #   autoDirectNodeRoutes: true #   ipv4NativeRoutingCIDR: 10.244.0.0/16"},
		"Cilium with Geneve":        {cilium("tunnel-protocol=geneve"), "tunnel Geneve"},
		"Cilium with direct routes": {cilium("routing-mode=native", "auto-direct-node-routes=true"), "[10.0.0.0/8 direct ]"},
		"Cilium before 1.14":        {cilium("tunnel=disabled", "ipam=kubernetes"), "Cilium own=false [invalid Prefix router ]"},
		"Cilium with two families":  {cilium("enable-ipv6=true", "cluster-pool-ipv6-cidr=fd00::/104"), "[fd00::/104 tunnel VXLAN]"},
		"Cilium with WireGuard":     {cilium("routing-mode=native", "enable-wireguard=true"), "tunnel WireGuard"},
		"Cilium with several pools": {cilium("ipam=multi-pool"), "error: the IPAM mode multi-pool"},
		"Cilium in a chain":         {cilium("cni-chaining-mode=generic-veth"), "error: another plugin"},

		"flannel with VXLAN": {flannel(`{"Type": "vxlan", "Port": 4789}`, "vxlan"),
			`-p '{"data":{"net-conf.json":"{\"Backend\":{\"DirectRouting\":true,\"Port\":4789,\"Type\":\"vxlan\"},\"EnableNFTables\":false,\"Network\":\"10.244.0.0/16\"}"}}' kubectl -n kube-system rollout restart daemonset/kube-flannel-ds`},
		"flannel with DirectRouting":   {flannel(`{"Type": "vxlan", "DirectRouting": true}`, "vxlan"), "flannel own=false [10.244.0.0/16 cross-subnet VXLAN]"},
		"flannel with host-gw":         {flannel(`{"Type": "host-gw"}`, "host-gw"), "direct"},
		"flannel with alloc":           {flannel(`{"Type": "alloc"}`, "vxlan"), "router"},
		"flannel was not restarted":    {flannel(`{"Type": "host-gw"}`, "host-gw", "vxlan"), "error: flannel still runs with the backend vxlan"},
		"flannel with another backend": {flannel(`{"Type": "extension"}`), "error: the backend"},
		"flannel in k3s":               {func(c *cluster) { c.flannelRuns("vxlan", "vxlan") }, "flannel own=false [invalid Prefix tunnel VXLAN] [# set the backend of flannel to host-gw"},
		"k3s during a change":          {func(c *cluster) { c.flannelRuns("vxlan", "host-gw") }, "error: the nodes run flannel with different backends"},
		"Canal": {func(c *cluster) {
			settings := cnitest.ConfigMap("canal-config", map[string]string{"net-conf.json": `{"Network": "10.42.0.0/16", "Backend": {"Type": "vxlan"}}`})
			c.Agent("canal", settings, v1.Container{Name: "calico-node"}, v1.Container{Name: "kube-flannel"})
			c.IPPool("p", pool, "ipipMode: Never")
		}, "flannel own=false [10.42.0.0/16 tunnel VXLAN]"},

		"no plugin":                   {func(*cluster) {}, " own=false [invalid Prefix router ]"},
		"the pools of a former one":   {func(c *cluster) { c.IPPool("p", pool, "vxlanMode: Always") }, " own=false [invalid Prefix router ]"},
		"only Multus":                 {func(c *cluster) { c.Agent("kube-multus-ds", nil) }, " own=false [invalid Prefix router ]"},
		"a plugin that is not known":  {func(c *cluster) { c.Agent("antrea-agent", nil) }, "error: the settings of the network plugin kube-system/antrea-agent"},
		"two plugins during a change": {func(c *cluster) { c.Calico("bird"); cilium()(c) }, "error: the cluster runs Calico and Cilium"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &cluster{Cluster: cnitest.New(t, fake.NewClientset())}
			tt.install(c)
			if got := c.describe(); !strings.Contains(got, tt.want) {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestRead_AgentsOlderThanTheirSettings(t *testing.T) {
	changed := metav1.NewTime(time.Date(2027, time.January, 5, 12, 0, 0, 0, time.UTC))
	for started, want := range map[time.Duration]bool{-time.Minute: true, time.Minute: false} {
		c := &cluster{Cluster: cnitest.New(t, fake.NewSimpleClientset())} // NewClientset replaces the managed fields
		settings := cnitest.ConfigMap("cilium-config", map[string]string{"ipam": "kubernetes", "routing-mode": "native"})
		settings.ManagedFields = []metav1.ManagedFieldsEntry{
			{Manager: "helm", Time: &changed, FieldsV1: metav1.NewFieldsV1(`{"f:data":{"f:routing-mode":{}}}`)},
			{Manager: "kubectl", Time: new(metav1.NewTime(changed.Add(time.Hour))), FieldsV1: metav1.NewFieldsV1(`{"f:data":{"f:debug":{}}}`)},
		}
		c.Agent("cilium", settings, v1.Container{Name: "cilium-agent"})
		running := v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.NewTime(changed.Add(started))}}
		if err := c.Kube.Tracker().Add(&v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cilium-a", Labels: map[string]string{"k8s-app": "cilium"}},
			Status:     v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{Name: "cilium-agent", State: running}}},
		}); err != nil {
			t.Fatal(err)
		}
		if got := c.describe(); strings.Contains(got, "1 pod of DaemonSet kube-system/cilium started before") != want {
			t.Errorf("started %s after the change: got %s", started, got)
		}
	}
}
