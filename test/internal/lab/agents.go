//go:build linux

package lab

import (
	"context"

	"underlay/test/internal/hosts"
)

// OnAgents reports whether the cloud moves packets with ML2/OVS and Neutron's own L3 agent.
func (o Options) OnAgents() bool { return o.MovesPackets() && o.Hosts != "" }

// openHosts has the operator of such a cloud make the router, since a member cannot choose its
// kind. It returns the router's id; "" on any other cloud.
//
// The router is disabled until it is complete. An agent that reads a distributed router between
// the creation of its gateway and that of its SNAT port never adds the way out
// (external_gateway_added in Neutron's dvr_local_router.py).
func (l *Lab) openHosts(ctx context.Context) (routerID string, err error) {
	if !l.opts.OnAgents() {
		return "", nil
	}
	place := hosts.Place{Dir: l.opts.Hosts, Root: l.opts.CloudRoot, Proc: l.opts.processes()}
	if l.Hosts, err = hosts.Open(ctx, place, l.Account); err != nil {
		return "", err
	}
	if routerID, err = l.Hosts.MakeRouter(ctx, "kubernetes", l.opts.Router); err != nil {
		return "", err
	}
	return routerID, l.Cloud.EnableRouter(ctx, routerID, false)
}

func (l *Lab) enableOnAgents(ctx context.Context) error {
	if !l.opts.OnAgents() {
		return nil
	}
	return l.Cloud.EnableRouter(ctx, l.Network.RouterID, true)
}
