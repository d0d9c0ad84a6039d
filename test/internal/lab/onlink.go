//go:build linux

package lab

import (
	"context"
	"net/netip"

	"underlay/cli/commands/nodeconfig"
	"underlay/test/internal/onlink"
)

// RouteOnLink gives a running machine the routes and the masquerading of `underlay node-config --on-link`.
// A machine has no systemd, so the script runs only once.
func (m *Machine) RouteOnLink(ctx context.Context) error {
	files, err := onlink.Build([]netip.Prefix{ClusterCIDR}, []netip.Prefix{nodeSubnet})
	if err != nil {
		return err
	}
	const install = `mkdir -p "${1%/*}"; printf %s "$2" >"$1"; sh "$1"; printf %s "$3" | nft -f -`
	_, err = m.Exec(ctx, "sh", "-ec", install, "install", nodeconfig.OnLinkPath, files.Script, files.Masquerade)
	return err
}
