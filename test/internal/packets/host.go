//go:build linux

package packets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Namespaces is the environment variable with the folder that has a file for each server
// of the cloud, with the id of a process in its network namespace. make openstack-up
// writes it.
const Namespaces = "UNDERLAY_OPENSTACK_NAMESPACES"

// Host is a network namespace: a server of the cloud, or the computer outside.
type Host struct {
	Name string
	pid  string
}

// Outside is a computer on the external network, and whatever is behind it.
const Outside = "outside"

// NewHost finds a server by its id, or Outside. name is what it answers with.
func NewHost(t *testing.T, name, file string) Host {
	t.Helper()
	pid, err := os.ReadFile(filepath.Join(os.Getenv(Namespaces), file))
	if err != nil {
		t.Fatal(err)
	}
	return Host{Name: name, pid: strings.TrimSpace(string(pid))}
}

// Within runs a function in the namespace. Sockets that it opens belong there, whoever
// uses them later. It must not leave the opening to other goroutines.
func (h Host) Within(run func() error) error {
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		ended <- func() error {
			namespace, err := os.Open("/proc/" + h.pid + "/ns/net")
			if err != nil {
				return err
			}
			defer func() { _ = namespace.Close() }() // it was only read
			if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("enter the network of %s: %w", h.Name, err)
			}
			return run()
		}()
	}()
	return <-ended
}

// IP runs one of ip's commands there.
func (h Host) IP(t *testing.T, command string) {
	t.Helper()
	args := append([]string{"--net=/proc/" + h.pid + "/ns/net", "ip"}, strings.Fields(command)...)
	if out, err := exec.CommandContext(t.Context(), "nsenter", args...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s on %s: %v\n%s", command, h.Name, err, out)
	}
}

// Serve answers over TCP (HTTP) and UDP at a port who asked whom, until the returned
// function is called, or the test ends.
func (h Host) Serve(t *testing.T, port int32) (stop func()) {
	t.Helper()
	address := fmt.Sprintf(":%d", port)
	var stream net.Listener
	var packets net.PacketConn
	err := h.Within(func() (err error) {
		if stream, err = new(net.ListenConfig).Listen(t.Context(), "tcp", address); err != nil {
			return err
		}
		packets, err = new(net.ListenConfig).ListenPacket(t.Context(), "udp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	answer := func(from string) string {
		client, _, _ := net.SplitHostPort(from) // both kinds of sockets say host and port
		return client + " asked " + h.Name
	}
	server := &http.Server{ReadHeaderTimeout: Patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, answer(r.RemoteAddr)) // the client says if it comes
	})}
	server.SetKeepAlivesEnabled(false)
	go func() { _ = server.Serve(stream) }() // it ends with an error, always
	go func() {
		buffer := make([]byte, 1<<10)
		for {
			_, from, err := packets.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = packets.WriteTo([]byte(answer(from.String())), from)
		}
	}()
	stop = func() { _, _ = server.Close(), packets.Close() }
	t.Cleanup(stop)
	return stop
}

// Patience is how long one question may take; a packet that is dropped costs it.
const Patience = 2 * time.Second

// Ask gives what answers at an address and port. from is the address to ask from; the
// zero value leaves that to the kernel.
func (h Host) Ask(network string, from netip.Addr, to string) (string, error) {
	dialer := net.Dialer{Timeout: Patience}
	switch {
	case !from.IsValid():
	case network == "tcp":
		dialer.LocalAddr = &net.TCPAddr{IP: from.AsSlice()}
	default:
		dialer.LocalAddr = &net.UDPAddr{IP: from.AsSlice()}
	}
	var conn net.Conn
	if err := h.Within(func() (err error) {
		conn, err = dialer.DialContext(context.Background(), network, to)
		return err
	}); err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(Patience)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return "", err
	}
	buffer := make([]byte, 4<<10)
	if network == "udp" {
		n, err := conn.Read(buffer)
		return string(buffer[:n]), err
	}
	text, err := io.ReadAll(conn)
	_, body, _ := strings.Cut(string(text), "\r\n\r\n")
	return body, err
}

// Lost reports whether an error of Ask means that packets did not arrive, and not that asking failed.
func Lost(err error) bool {
	var network net.Error
	return errors.As(err, &network) && network.Timeout() || errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.ENETUNREACH)
}
