package guide_test

import (
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"underlay/test/internal/guide"
)

// host is a thread in a network namespace of its own, which ends with the test.
type host struct {
	t      *testing.T
	thread int
	work   chan func()
}

func newHost(t *testing.T) *host {
	t.Helper()
	h := &host{t: t, work: make(chan func())}
	entered := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		h.thread = syscall.Gettid()
		entered <- syscall.Unshare(syscall.CLONE_NEWNET)
		for f := range h.work {
			f()
		}
	}()
	t.Cleanup(func() { close(h.work) })
	need(t, <-entered == nil, "the right to create network namespaces")
	return h
}

// do runs f in the namespace.
func (h *host) do(f func() error) {
	h.t.Helper()
	done := make(chan error)
	h.work <- func() { done <- f() }
	check(h.t, <-done)
}

func (h *host) run(stdin string, args ...string) {
	h.t.Helper()
	h.do(func() error {
		command := exec.CommandContext(h.t.Context(), args[0], args[1:]...)
		command.Stdin = strings.NewReader(stdin)
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w: %s", args, err, out)
		}
		return nil
	})
}

// attach cables a host to h, which becomes its gateway. subnet is the first three bytes of a /24.
func (h *host) attach(subnet string, other *host) {
	h.t.Helper()
	h.run("", "sysctl", "-qw", "net.ipv4.ip_forward=1")
	h.run(fmt.Sprintf("link add %[1]s up type veth peer name uplink netns %[2]d\naddress add %[1]s.1/24 dev %[1]s\n", subnet, other.thread), "ip", "-batch", "-")
	other.run(fmt.Sprintf("link set uplink up\naddress add %[1]s.2/24 dev uplink\nroute add default via %[1]s.1\n", subnet), "ip", "-batch", "-")
}

// sourceAt returns the source address with which a datagram of h arrives at an address of another host.
func (h *host) sourceAt(other *host, address string) string {
	h.t.Helper()
	var server, client *net.UDPConn
	other.do(func() (err error) {
		server, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(address)})
		return err
	})
	defer func() { _ = server.Close() }()
	h.do(func() (err error) {
		client, err = net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(server.LocalAddr().(*net.UDPAddr).AddrPort()))
		return err
	})
	defer func() { _ = client.Close() }()
	_, err := client.Write([]byte("?"))
	check(h.t, err)
	check(h.t, server.SetReadDeadline(time.Now().Add(30*time.Second)))
	_, from, err := server.ReadFromUDP(make([]byte, 1))
	check(h.t, err)
	return from.IP.String()
}

// The router translates only its own subnet, as a distributed one and OVN do. The outside can answer only its address.
func TestMasquerade_RouterWithoutIndirectSNAT(t *testing.T) {
	for _, program := range []string{"ip", "nft", "sysctl"} {
		_, err := exec.LookPath(program)
		need(t, err == nil, "the program "+program)
	}
	for name, c := range map[string]struct{ rule, subnet string }{
		"the guide":      {guide.Block(t, "run-without-a-cni-plugin.md", "Masquerading", "masquerade"), "10.0.0"},
		"masquerade.nft": {read(t, guide.Root, "manifests/node/masquerade.nft"), "192.168.11"},
	} {
		t.Run(name, func(t *testing.T) {
			pod, node, router, otherPod, outside := newHost(t), newHost(t), newHost(t), newHost(t), newHost(t)
			node.attach("10.244.1", pod)
			router.attach(c.subnet, node)
			router.attach("10.244.2", otherPod)
			router.attach("203.0.113", outside)
			router.run("", "ip", "route", "add", "10.244.1.0/24", "via", c.subnet+".2")
			router.run("table ip router {\nchain out {\ntype nat hook postrouting priority srcnat\n"+
				"ip saddr "+c.subnet+".0/24 ip daddr 203.0.113.0/24 masquerade\n}\n}\n", "nft", "-f", "-")
			if got := pod.sourceAt(outside, "203.0.113.2"); got != "10.244.1.2" {
				t.Fatalf("without the rule: the outside sees %s, want the pod's own address", got)
			}

			node.run(c.rule, "nft", "-f", "-")
			for _, to := range []struct {
				host          *host
				address, want string
			}{{outside, "203.0.113.2", "203.0.113.1"}, {otherPod, "10.244.2.2", "10.244.1.2"}, {router, c.subnet + ".1", "10.244.1.2"}} {
				if got := pod.sourceAt(to.host, to.address); got != to.want {
					t.Errorf("%s sees %s, want %s", to.address, got, to.want)
				}
			}
		})
	}
}
