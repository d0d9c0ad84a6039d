// Package localport reserves TCP ports for servers that cannot be handed a listener, such as child processes.
package localport

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"syscall"
)

// canHold: Linux lets a server listen at a port to which another socket is only bound, if both have
// SO_REUSEADDR (socket(7)). Every listener of Go has that option.
const canHold = runtime.GOOS == "linux"

// Port is a reserved port.
type Port struct {
	Number int
	socket int
}

// Reserve returns a port that Linux chooses for no other socket until ctx ends. A server that names the port can
// listen there, again after a restart, and connections are refused while none does. On other systems the port is
// only free at the time of the call.
func Reserve(ctx context.Context) (Port, error) {
	socket, err := newSocket()
	if err != nil {
		return Port{}, fmt.Errorf("reserve a port: %w", err)
	}
	release := func() { _ = syscall.Close(socket) }
	number, err := bind(socket)
	if err != nil {
		release()
		return Port{}, fmt.Errorf("reserve a port: %w", err)
	}
	if canHold {
		context.AfterFunc(ctx, release)
	} else {
		release()
	}
	return Port{Number: number, socket: socket}, nil
}

// Loopback returns the port's address on 127.0.0.1.
func (p Port) Loopback() string { return "127.0.0.1:" + strconv.Itoa(p.Number) }

// KeepAcrossExec passes the reservation on to the programs that this process executes.
func (p Port) KeepAcrossExec() error {
	if !canHold {
		return nil
	}
	if _, err := syscall.Dup(p.socket); err != nil { // a duplicate lacks FD_CLOEXEC
		return fmt.Errorf("keep port %d: %w", p.Number, err)
	}
	return nil
}

// newSocket returns a TCP socket that child processes do not inherit.
func newSocket() (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(socket)
	}
	return socket, err
}

// bind binds a socket to a port that is free on all addresses, and returns the port.
func bind(socket int) (int, error) {
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return 0, err
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{}); err != nil {
		return 0, err
	}
	address, err := syscall.Getsockname(socket)
	if err != nil {
		return 0, err
	}
	return address.(*syscall.SockaddrInet4).Port, nil
}
