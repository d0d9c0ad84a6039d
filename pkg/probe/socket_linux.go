package probe

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// socketOptions has the socket options of IPv4 or IPv6 (ip(7), ipv6(7)).
type socketOptions struct {
	network                                   string
	level, mtu, discover, hopLimit, getErrors int
}

func socketOptionsFor(to netip.AddrPort) socketOptions {
	if to.Addr().Is6() {
		return socketOptions{"udp6", unix.IPPROTO_IPV6, unix.IPV6_MTU, unix.IPV6_MTU_DISCOVER, unix.IPV6_UNICAST_HOPS, unix.IPV6_RECVERR}
	}
	return socketOptions{"udp4", unix.IPPROTO_IP, unix.IP_MTU, unix.IP_MTU_DISCOVER, unix.IP_TTL, unix.IP_RECVERR}
}

func withFD(conn *net.UDPConn, use func(fd int) error) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = use(int(fd)) })
	return errors.Join(err, failed)
}

// openUnfragmented returns a socket that neither fragments packets nor adapts to ICMP errors, and the MTU of the route to
// the address. It uses the route's MTU because some network plugins leave a larger one on the interface.
func openUnfragmented(to netip.AddrPort) (conn *net.UDPConn, mtu int, err error) {
	f := socketOptionsFor(to)
	connected, err := net.DialUDP(f.network, nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return nil, 0, err
	}
	err = withFD(connected, func(fd int) (err error) {
		mtu, err = unix.GetsockoptInt(fd, f.level, f.mtu)
		return err
	})
	if err = errors.Join(err, connected.Close()); err != nil {
		return nil, 0, err
	}
	if conn, err = net.ListenUDP(f.network, nil); err != nil {
		return nil, 0, err
	}
	// IP_PMTUDISC_PROBE works for IPv6 too, because IPV6_PMTUDISC_PROBE has the same value.
	if err := withFD(conn, func(fd int) error { return unix.SetsockoptInt(fd, f.level, f.discover, unix.IP_PMTUDISC_PROBE) }); err != nil {
		return nil, 0, errors.Join(err, conn.Close())
	}
	return conn, min(mtu, maxPacket), nil
}

// traceHops is the number of hops to trace: the sender's node, two routers, the receiver's node and one more.
const traceHops = 5

// trace runs a traceroute. It sends datagrams with small hop limits, and reads the resulting ICMP errors from the error
// queues of its UDP sockets. Unlike a raw socket, that needs no privileges.
func trace(to netip.AddrPort, wait time.Duration) Trace {
	var reports [traceHops]icmpError
	var all sync.WaitGroup
	for i := range reports {
		all.Go(func() { reports[i] = sendWithHopLimit(to, i+1, wait) })
	}
	all.Wait()
	return traceOf(reports[:])
}

func traceOf(reports []icmpError) Trace {
	var t Trace
	for i, report := range reports {
		switch {
		case report.expired:
			t.Hops = append(append(t.Hops, make([]netip.Addr, i-len(t.Hops))...), report.from)
		case report.errno == unix.ENETUNREACH:
			t.NoRoute = report.from
		case report.errno == unix.EHOSTUNREACH:
			t.NoHost = report.from
		}
	}
	return t
}

type icmpError struct {
	from    netip.Addr
	errno   syscall.Errno
	expired bool
}

// sendWithHopLimit sends a datagram with a hop limit, up to twice, and returns the first ICMP error. It returns the zero
// value if none arrives.
func sendWithHopLimit(to netip.AddrPort, limit int, wait time.Duration) (report icmpError) {
	f := socketOptionsFor(to)
	conn, err := net.DialUDP(f.network, nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return report
	}
	defer func() { _ = conn.Close() }()
	_ = withFD(conn, func(fd int) error { // an error counts as a hop that does not reply
		if err := errors.Join(unix.SetsockoptInt(fd, f.level, f.hopLimit, limit), unix.SetsockoptInt(fd, f.level, f.getErrors, 1)); err != nil {
			return err
		}
		message := make([]byte, 256)
		for i := range attemptsPerTimeout {
			if i%(attemptsPerTimeout/2) == 0 {
				_, _ = unix.Write(fd, []byte{0})
			}
			time.Sleep(wait / attemptsPerTimeout)
			if _, n, _, _, err := unix.Recvmsg(fd, make([]byte, 1), message, unix.MSG_ERRQUEUE); err == nil {
				_, data, _, err := unix.ParseOneSocketControlMessage(message[:n])
				report = parseError(data)
				return err
			}
		}
		return nil
	})
	return report
}

// parseError reads a struct sock_extended_err of 16 bytes, and the socket address that follows it.
func parseError(data []byte) icmpError {
	const origin, icmpType, address = 4, 5, 16
	var report icmpError
	switch {
	case len(data) >= address+8 && data[origin] == unix.SO_EE_ORIGIN_ICMP:
		report.from, report.expired = netip.AddrFrom4([4]byte(data[address+4:])), data[icmpType] == 11
	case len(data) >= address+24 && data[origin] == unix.SO_EE_ORIGIN_ICMP6:
		report.from, report.expired = netip.AddrFrom16([16]byte(data[address+8:])), data[icmpType] == 3
	default:
		return report
	}
	report.errno = syscall.Errno(binary.NativeEndian.Uint32(data))
	return report
}
