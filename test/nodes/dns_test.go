//go:build linux

package nodes

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"underlay/cli/verify"
	"underlay/internal/testing/skip"
	"underlay/test/internal/coredns"
	"underlay/test/internal/hosts"
	"underlay/test/internal/lab"
	"underlay/test/internal/testbed"
)

var resolvingNodes = []string{"node-1", "node-2"}

// TestDNS_L3Agent: the nodes' subnet names no name server, so Neutron's DHCP agent is theirs. Keystone has a name and
// an address outside, and the distributed router translates no pod's address. `make test-dns` runs it.
func TestDNS_L3Agent(t *testing.T) {
	needAgents(t)
	if _, err := os.Stat(filepath.Join(built.Hosts, "compute-1/dhcp-agent")); err != nil {
		skip.Missing(t, "l3agent", "needs an OpenStack with Neutron's DHCP agent; `make test-dns` starts one")
	}
	skip.Program(t, "nodes", "busybox", "busybox")
	options := built
	options.Name, options.Router, options.CoreDNS = "dns", hosts.Distributed, true
	w := startLab(t, options)
	for _, name := range resolvingNodes {
		w.add(lab.MachineSpec{Name: name, Images: []string{built.ControllerImage, coredns.Archive(built.Dir)}})
	}
	w.must(w.Label(t.Context(), resolvingNodes[0], "node-role.kubernetes.io/control-plane="))
	w.takeNameServersFromDHCP()
	w.deployDaemonSet(strings.Replace(w.CloudConf(), w.Account.AuthURL, w.serveKeystoneOutside(), 1))
	w.untilReady(resolvingNodes...)
	w.untilRouterFollows()
	w.applyText(string(coredns.Manifest))

	w.step("pods resolve names and get out", (*testLab).wantResolved)
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("the rule of 0.3.0 leaves the DHCP agent silent", func(w *testLab) {
		w.onResolvingNodes(`grep -v 'dport 53' /etc/nftables.d/pods.nft | nft -f -`)
		w.restartCoreDNS()
		w.showVerify(0)
		w.onResolvingNodes(w.fixLines(w.wantWarning(verify.NameServerIgnoresPods), ""))
		w.restartCoreDNS()
		w.wantResolved()
	})
	w.step("a flushed firewall leaves no way out", func(w *testLab) {
		w.onResolvingNodes(`grep -v 'daddr !=' /etc/nftables.d/pods.nft | nft -f -`)
		w.onResolvingNodes(w.fixLines(w.wantWarning(verify.NoSNAT), ""))
		w.wantResolved()
	})
	w.step("a DNS without pods fails", func(w *testLab) {
		w.kubectl("-n", "kube-system", "patch", "service", "kube-dns", "-p", `{"spec":{"selector":{"k8s-app":"other"}}}`)
		w.wantCause(verify.NameNotResolved, resolvingNodes)
	})
}

// takeNameServersFromDHCP has each node ask the agent. This process, which runs the tool, gets the same ones.
func (l *testLab) takeNameServersFromDHCP() {
	const ask = `printf '%s\n' '#!/bin/sh' '[ -z "$dns" ] || printf "nameserver %s\n" $dns >/etc/resolv.conf' >/run/lease
		chmod +x /run/lease; busybox udhcpc -f -n -q -s /run/lease >/dev/null 2>&1; grep nameserver /etc/resolv.conf`
	var resolvConf string
	for _, m := range l.Machines() {
		l.until(3*time.Minute, func(ctx context.Context) string {
			var err error
			if resolvConf, err = m.Exec(ctx, "sh", "-ec", ask); err != nil {
				return err.Error()
			}
			return ""
		})
		l.log(m.Name + ": " + strings.TrimSpace(resolvConf))
	}
	file := filepath.Join(l.t.TempDir(), "resolv.conf")
	l.must(os.WriteFile(file, []byte(resolvConf), 0o644))
	l.must(unix.Mount(file, "/etc/resolv.conf", "", unix.MS_BIND, "")) // the mounts of an enclosure are its own
	l.t.Cleanup(func() { l.must(unix.Unmount("/etc/resolv.conf", unix.MNT_DETACH)) })
}

// serveKeystoneOutside makes Keystone answer on the computer outside, and returns its URL there.
func (l *testLab) serveKeystoneOutside() string {
	keystone, err := url.Parse(l.Account.AuthURL)
	l.must(err)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: keystone.Scheme, Host: keystone.Host})
	server := &httptest.Server{Config: &http.Server{Handler: proxy, ReadHeaderTimeout: time.Minute}}
	namespace, err := l.OutsideNamespace()
	l.must(err)
	server.Listener, err = listenIn(l.t.Context(), namespace, ":"+keystone.Port())
	l.must(err)
	server.Start()
	l.t.Cleanup(server.Close)
	keystone.Host = net.JoinHostPort(testbed.OutsideName, keystone.Port())
	return keystone.String()
}

// listenIn opens a socket in another network namespace.
func listenIn(ctx context.Context, namespace, address string) (listener net.Listener, err error) {
	file, err := os.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err == nil {
			listener, err = new(net.ListenConfig).Listen(ctx, "tcp", address)
		}
	}()
	<-done
	return listener, err
}

// restartCoreDNS ends its cache, and the connections that the kernel has translated before.
func (l *testLab) restartCoreDNS() {
	l.kubectl("-n", "kube-system", "delete", "pods", "-l", "k8s-app=kube-dns")
	l.kubectl("-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s")
}

func (l *testLab) onResolvingNodes(script string) {
	l.t.Helper()
	for _, m := range l.Machines() {
		_, err := m.Exec(l.t.Context(), "sh", "-ec", `sudo() { "$@"; }`+"\n"+script)
		l.must(err)
	}
}

func (l *testLab) wantResolved() {
	l.t.Helper()
	checks := l.report(l.startVerify(), 0, verify.Passed).Checks
	for _, name := range []string{verify.CheckDNS, verify.CheckKeystone} {
		if !slices.ContainsFunc(checks, func(c verify.Check) bool { return c.Name == name && c.State == verify.Passed }) {
			l.t.Errorf("got %+v, want the check %s to pass", checks, name)
		}
	}
}

// wantWarning returns the only warning of a run that keeps the exit code 0.
func (l *testLab) wantWarning(reason verify.Reason) verify.Finding {
	l.t.Helper()
	report := l.readReport(l.startVerify(), 0)
	if got := report.Warnings; len(got) != 1 || got[0].Reason != reason || !slices.Equal(got[0].Nodes, resolvingNodes) {
		l.t.Fatalf("got the warnings %+v, want only %s on both nodes", got, reason)
	}
	return report.Warnings[0]
}
