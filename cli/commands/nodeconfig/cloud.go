package nodeconfig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"

	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/internal/neutron"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

// network returns the nodes' network: from the options alone if they suffice and name no cloud. onLink is the setting of
// a cloud.conf that it reads.
func (o Options) network(ctx context.Context) (network Network, onLink bool, err error) {
	subnets, notCIDRs := ParseRanges("--subnet", o.Subnets)
	if len(subnets) > 0 && !o.namesCloud() {
		return Network{Subnets: subnets}, false, nil
	}
	cloud, err := o.open()
	if errors.Is(err, errNoNodeNetwork) {
		err = errors.Join(notCIDRs, err)
	}
	if err != nil {
		return Network{}, false, err
	}
	limited, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	network, err = nodeNetworkReader{cloud, o.Stderr}.read(limited, o.Subnets)
	return network, cloud.Config.Route.OnLink, errors.Join(err, ctx.Err())
}

var errNoNodeNetwork = errors.New("name a cloud with --cloud-config FILE, --os-cloud NAME, OS_CLOUD or an openrc, or do without: --subnet CIDR")

func (o Options) namesCloud() bool { return o.Cloud.CloudConfig != "" || o.Cloud.OSCloud != "" }

func (o Options) open() (*locate.Cloud, error) {
	machine := locate.ThisMachine(o.Stdin)
	if o.namesCloud() {
		return locate.Given(o.Cloud, machine, nil)
	}
	if os.Getenv("OS_CLOUD") == "" && os.Getenv("OS_AUTH_URL") == "" {
		return nil, errNoNodeNetwork
	}
	cfg, checked, from := machine.Credentials("")
	if err := checked.Err(); err != nil {
		return nil, fmt.Errorf("read the credentials of %s: %w", from, err)
	}
	client, err := openstack.New(cfg.Global, locate.ClientOptions(cfg, nil))
	return &locate.Cloud{Config: cfg, Client: client}, err
}

// nodeNetworkReader needs only the list of subnets. Any other answer that it lacks is a warning.
type nodeNetworkReader struct {
	*locate.Cloud
	stderr io.Writer
}

func (r nodeNetworkReader) warnUnread(what string, err error) {
	if err != nil {
		report.Line(r.stderr, "Warning: cannot read %s: %s", what, err)
	}
}

func (r nodeNetworkReader) read(ctx context.Context, names []string) (Network, error) {
	var network Network
	all, err := r.subnets(ctx)
	if err != nil {
		return network, fmt.Errorf("list the subnets: %w", err)
	}
	chosen, err := ChooseSubnets(all, names)
	if err != nil {
		return network, err
	}
	for _, subnet := range chosen {
		report.Line(r.stderr, "The nodes are on %s.", subnet.Range())
		network.Subnets = append(network.Subnets, subnet.Range())
	}
	network.IDs = NetworkIDs(chosen)
	for _, id := range network.IDs {
		mtu, err := r.Client.NetworkMTU(ctx, id)
		r.warnUnread("network "+id, err)
		if mtu == 0 {
			report.Line(r.stderr, "Warning: the MTU of network %s is unknown, so pods get that of the node's interface", id)
			continue
		}
		report.Line(r.stderr, "Network %s has an MTU of %d.", id, mtu)
		network.MTUs = append(network.MTUs, mtu)
	}
	network.Neighbors = r.neighbors(ctx, all, chosen)
	return network, nil
}

func (r nodeNetworkReader) subnets(ctx context.Context) ([]Subnet, error) {
	listed, err := r.Client.Subnets(ctx)
	if err != nil {
		return nil, err
	}
	externals, err := r.Client.ExternalNetworks(ctx)
	r.warnUnread("the external networks", err)
	var routed []routes.Interface
	if r.Config.Route.RouterID != "" {
		routed, err = r.Client.Interfaces(ctx, r.Config.Route.RouterID)
		r.warnUnread("the router of cloud.conf", err)
	}
	var subnets []Subnet
	for _, s := range listed {
		cidr, err := netip.ParsePrefix(s.CIDR)
		if err != nil {
			continue
		}
		external := slices.ContainsFunc(externals, func(n neutron.Network) bool { return n.ID == s.NetworkID })
		offRouter := len(routed) > 0 && !hasInterfaceOn(routed, s.ID)
		subnets = append(subnets, Subnet{ID: s.ID, Name: s.Name, NetworkID: s.NetworkID, CIDR: cidr, Unlikely: external || offRouter})
	}
	return subnets, nil
}

// neighbors returns the other subnets on the routers of the chosen subnets, external ones included.
func (r nodeNetworkReader) neighbors(ctx context.Context, all, chosen []Subnet) []Range {
	var ids []string
	for _, subnet := range chosen {
		ids = append(ids, subnet.ID)
	}
	routers, err := r.Client.RoutersOn(ctx, ids)
	r.warnUnread("the nodes' routers, to check for overlaps", err)
	var neighbors []Range
	for _, router := range routers {
		interfaces, err := r.Client.Interfaces(ctx, router)
		r.warnUnread("the router's subnets, to check for overlaps", err)
		external, _, err := r.Client.RouterSNAT(ctx, router)
		r.warnUnread("the router's gateway, to check for overlaps", err)
		for _, subnet := range all {
			attached := subnet.NetworkID == external || hasInterfaceOn(interfaces, subnet.ID)
			if attached && !slices.Contains(ids, subnet.ID) {
				neighbor := subnet.Range()
				neighbor.Name = "the router's " + neighbor.Name
				neighbors = append(neighbors, neighbor)
			}
		}
	}
	return neighbors
}

func hasInterfaceOn(interfaces []routes.Interface, subnetID string) bool {
	return slices.ContainsFunc(interfaces, func(i routes.Interface) bool { return i.SubnetID == subnetID })
}
