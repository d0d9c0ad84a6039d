//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"

	"golang.org/x/sys/unix"
)

// echoPort is where every byte and every datagram comes back.
const echoPort = "8081"

// echo serves TCP and UDP until the context ends.
func echo(ctx context.Context) error {
	var listen net.ListenConfig
	stream, err := listen.Listen(ctx, "tcp", ":"+echoPort)
	if err != nil {
		return err
	}
	packets, err := listenForDatagrams(":" + echoPort)
	if err != nil {
		return errors.Join(err, stream.Close())
	}
	go func() {
		<-ctx.Done()
		_, _ = stream.Close(), packets.Close()
	}()
	go echoPackets(packets)
	go func() {
		for {
			conn, err := stream.Accept()
			if err != nil {
				return // closed
			}
			go func() {
				_, _ = io.Copy(conn, conn) // the other side says when it ends
				_ = conn.Close()
			}()
		}
	}()
	return nil
}

// listenForDatagrams returns a socket that reports the IPv4 address to which each datagram was sent.
func listenForDatagrams(address string) (*net.UDPConn, error) {
	local, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	conn, err := net.ListenUDP("udp", local)
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err == nil {
		var refused error
		err = raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1) })
		err = errors.Join(err, refused)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// echoPackets answers from the address that was asked. A node would otherwise choose the address of its route to the
// sender, such as that of cilium_host, and the sender would discard the answer.
func echoPackets(packets *net.UDPConn) {
	buffer, control := make([]byte, 64<<10), make([]byte, unix.CmsgSpace(unix.SizeofInet4Pktinfo))
	for {
		n, controlLength, _, from, err := packets.ReadMsgUDP(buffer, control)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil { // an ICMP error of an earlier answer is not the end
			_, _, _ = packets.WriteMsgUDP(buffer[:n], replySource(control[:controlLength]), from)
		}
	}
}

// replySource returns the control message that makes a datagram's destination the source of the answer, or nil.
func replySource(control []byte) []byte {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil || len(messages) == 0 {
		return nil
	}
	var received unix.Inet4Pktinfo
	if _, err := binary.Decode(messages[0].Data, binary.NativeEndian, &received); err != nil {
		return nil
	}
	return unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: received.Spec_dst})
}
