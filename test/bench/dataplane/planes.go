//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/test/internal/flannel"
	"underlay/test/internal/lab"
	"underlay/test/internal/machine"
)

// plane is a way for packets from pod to pod. It is installed and removed while no
// pod is there.
type plane struct {
	name            string
	title           string // over its columns
	daemon          string // the name of its process on each node; "" when it has none
	install, remove func(ctx context.Context, c *cluster) error
	// boot is what a node that joins does beside manifests/node; nil for nothing.
	boot func(*lab.Machine, context.Context) error
}

var (
	routed = plane{name: "routes", title: "routes", install: installRoutes, remove: removeRoutes}
	tunnel = plane{name: "flannel", title: "flannel vxlan", daemon: flannel.Daemon, install: onFlannel(flannel.VXLAN), remove: offFlannel(flannel.VXLAN)}
	// onLink has the nodes route to each other without a daemon, by the script of `underlay node-config --on-link`.
	onLink = plane{name: "on-link", title: "on-link routes", install: installOnLink, remove: removeOnLink, boot: (*lab.Machine).RouteOnLink}
	// direct has the nodes route to each other, past the router: the ports' address pairs let the pods through.
	direct = plane{name: "direct", title: "flannel host-gw", daemon: flannel.Daemon, install: onFlannel(flannel.HostGateway), remove: offFlannel(flannel.HostGateway)}
)

// planesOf returns those that are measured in a cloud. What it saves to bypass the router is of
// interest only where the router is a real one.
func planesOf(options lab.Options) []plane {
	if options.MovesPackets() {
		return []plane{routed, onLink, direct, tunnel}
	}
	return []plane{routed, tunnel}
}

// networks is the CNI configuration of manifests/node, with a node's pod CIDR.
const networks = `{"name": "pods", "cniVersion": "0.3.1", "plugins": [
  {"type": "ptp", "ipMasq": false, "ipam": {"type": "host-local", "ranges": [[{"subnet": %q}]], "routes": [{"dst": "0.0.0.0/0"}]}},
  {"type": "portmap", "capabilities": {"portMappings": true}}
]}
`

const networksFile = "/etc/cni/net.d/05-pods.conflist"

// installRoutes does what manifests/node does, so that routes and flannel, which runs
// with --ip-masq, both look at each connection whether to change its source.
func installRoutes(ctx context.Context, c *cluster) error {
	masquerade, err := c.Masquerade()
	if err != nil {
		return err
	}
	for _, m := range c.Machines() {
		node, err := c.Client.CoreV1().Nodes().Get(ctx, m.Name, metav1.GetOptions{})
		if err != nil {
			return fmt.Errorf("read the pod CIDR of %s: %w", m.Name, err)
		}
		text := fmt.Sprintf(networks, node.Spec.PodCIDR)
		if _, err := m.Exec(ctx, "sh", "-c", `printf %s "$1" > `+networksFile+`; printf %s "$2" | nft -f -`, "write", text, masquerade); err != nil {
			return err
		}
	}
	return c.ready(ctx)
}

func removeRoutes(ctx context.Context, c *cluster) error {
	return c.everywhere(ctx, "rm "+networksFile+" && nft delete table ip pods")
}

// installOnLink leaves the router's routes, which no packet between the nodes reaches.
func installOnLink(ctx context.Context, c *cluster) error {
	if err := installRoutes(ctx, c); err != nil {
		return err
	}
	for _, m := range c.Machines() {
		if err := m.RouteOnLink(ctx); err != nil {
			return err
		}
	}
	return nil
}

func removeOnLink(ctx context.Context, c *cluster) error {
	if err := c.everywhere(ctx, "ip route flush root "+lab.ClusterCIDR.String()+" dev "+machine.Interface); err != nil {
		return err
	}
	return removeRoutes(ctx, c)
}

func onFlannel(backend string) func(context.Context, *cluster) error {
	device := flannel.Device
	if backend == flannel.HostGateway {
		device = machine.Interface
	}
	return func(ctx context.Context, c *cluster) error {
		manifest, err := flannel.Manifest(backend)
		if err != nil {
			return err
		}
		if err := c.apply(ctx, "apply", manifest); err != nil {
			return err
		}
		err = c.until(ctx, "flannel knows the way to each node", func(ctx context.Context) (bool, error) {
			err := c.everywhere(ctx, "test -e /run/flannel/subnet.env && ip route show dev "+device+" root "+lab.ClusterCIDR.String()+" | grep -q .")
			return err == nil, err
		})
		return errors.Join(err, c.ready(ctx))
	}
}

// offFlannel also takes away what flannel leaves.
func offFlannel(backend string) func(context.Context, *cluster) error {
	return func(ctx context.Context, c *cluster) error {
		manifest, err := flannel.Manifest(backend)
		if err != nil {
			return err
		}
		if err := c.apply(ctx, "delete", manifest); err != nil {
			return err
		}
		return c.everywhere(ctx, leftByFlannel)
	}
}

var leftByFlannel = `set -eu
ip link delete ` + flannel.Device + ` 2>/dev/null || true
ip link delete ` + flannel.Bridge + `
ip route flush root ` + lab.ClusterCIDR.String() + ` dev ` + machine.Interface + `
for table in nat filter; do
  iptables -t $table -S | sed -n '/-j FLANNEL/s/^-A/-D/p' | xargs -r -L1 iptables -t $table
  iptables -t $table -S | sed -n 's/^-N FLANNEL/-F FLANNEL/p' | xargs -r -L1 iptables -t $table
  iptables -t $table -S | sed -n 's/^-N FLANNEL/-X FLANNEL/p' | xargs -r -L1 iptables -t $table
done
rm -rf /run/flannel /etc/cni/net.d/10-flannel.conflist`

func (c *cluster) everywhere(ctx context.Context, script string) error {
	for _, m := range c.Machines() {
		if _, err := m.Exec(ctx, "sh", "-c", script); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) ready(ctx context.Context) error {
	_, err := c.Kubectl(ctx, "wait", "--for=condition=Ready", "--timeout=60s", "nodes", "--all")
	return err
}
