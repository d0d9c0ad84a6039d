//go:build !linux

package probe

import (
	"errors"
	"net"
	"net/netip"
	"time"
)

// Probes run only on Linux. On other systems, underlay verify uses only this package's types and its HTTP client.

func openUnfragmented(netip.AddrPort) (*net.UDPConn, int, error) {
	return nil, 0, errors.ErrUnsupported
}

func trace(netip.AddrPort, time.Duration) Trace { return Trace{} }
