package explain_test

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	simulator "underlay/sandbox/openstack"
)

func (cl *cluster) setStrictARP(mode string) {
	_, err := cl.kube.CoreV1().ConfigMaps("kube-system").Create(cl.t.Context(), &v1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: "kube-proxy"},
		Data:       map[string]string{"config.conf": "ipvs: {strictARP: true}\nmode: " + mode},
	}, metav1.CreateOptions{})
	cl.must(err)
}

func TestNode_OnLink(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*cluster)
		want   want
	}{
		"healthy":                {func(*cluster) {}, want{cause: "10.244.0.0/24 via 10.244.0.1"}},
		"strictARP":              {func(w *cluster) { w.setStrictARP("ipvs") }, want{"route", "strictARP", "#on-link-routes-and-strictarp"}},
		"strictARP without IPVS": {func(w *cluster) { w.setStrictARP("nftables") }, want{}},
		"strictARP with a network plugin": {func(w *cluster) {
			w.setStrictARP("ipvs")
			w.conf.Route.OnLink = false
		}, want{cause: "the network plugin routes"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 3)
				w.conf.Route.AddressPairsOnly = true
				w.conf.Route.OnLink = true
				w.routes()
				tt.change(w)
				chain, err := w.reader().Node(t.Context(), "worker-0")
				w.check(chain, err, tt.want)
			})
		})
	}
}

func TestNode_OnLinkOtherNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		w.conf.Route.AddressPairsOnly = true
		w.conf.Route.OnLink = true
		w.routes()
		w.detach()
		network := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.1.0.0/24"}})
		w.cloud.AttachSubnet(w.cloud.RouterID, network.SubnetIDs[0])
		w.cloud.AddPort(simulator.PortSpec{NetworkID: network.ID, FixedIPs: []string{"10.1.0.9"}, DeviceID: w.servers[0].ID, DeviceOwner: "compute:nova"})
		w.changeNode(func(n *v1.Node) {
			n.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.1.0.9"}}
		})
		for node, blamed := range map[string]bool{"worker-0": true, "worker-1": false} {
			chain, err := w.reader().Node(t.Context(), node)
			w.must(err)
			if strings.Contains(show(chain), "on a different network from") != blamed {
				t.Errorf("%s: want blamed %t, got %s", node, blamed, show(chain))
			}
		}
	})
}

func TestService_OnLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		w.conf.Route.AddressPairsOnly = true
		w.conf.Route.OnLink = true
		w.routes()
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{cause: "if the nodes have their on-link routes"})

		w.setStrictARP("ipvs")
		chain, err = w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"node to pod", "strictARP", "#on-link-routes-and-strictarp"})
	})
}
