//go:build linux

package packets

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// PodPort is where everything that stands for a pod answers.
const PodPort = 8080

// Soon is more than a change takes until packets follow it, on a busy machine.
const Soon = time.Minute

// Pod is an address on a server that no subnet of the cloud has.
type Pod struct {
	Host
	Address netip.Addr
}

// NewPod gives a server the address of a pod.
func NewPod(t *testing.T, on Host, cidr netip.Prefix) Pod {
	t.Helper()
	p := Pod{Host: on, Address: cidr.Masked().Addr().Next()}
	on.IP(t, fmt.Sprintf("addr replace %s/%d dev lo", p.Address, p.Address.BitLen()))
	return p
}

// Asks is a question of a pod to another address, at the port of pods.
func (p Pod) Asks(to netip.Addr) (string, error) {
	return p.Ask("tcp", p.Address, netip.AddrPortFrom(to, PodPort).String())
}

// Becomes waits until an answer is what is wanted; "" is that none comes.
func Becomes(t *testing.T, within time.Duration, want string, ask func() (string, error)) {
	t.Helper()
	var got string
	var err error
	for until := time.Now().Add(within); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
		if got, err = ask(); got == want && (err == nil) == (want != "") {
			return
		}
	}
	t.Fatalf("after %s: got %q (%v), want %q", within, got, err, want)
}
