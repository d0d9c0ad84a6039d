package cleanup

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// unreadCluster is a real HTTP client with a login like that of a credential plugin, and a network that fails.
type unreadCluster struct {
	login    time.Duration
	loginErr error
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c unreadCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Sleep(c.login); c.loginErr != nil {
		return nil, c.loginErr
	}
	return (&http.Transport{DialContext: c.dial}).RoundTrip(r)
}

func (c unreadCluster) client(string) (kubernetes.Interface, error) {
	return kubernetes.NewForConfig(&rest.Config{Host: "http://127.0.0.1", Transport: c})
}

func dialFails(after time.Duration, err error) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) {
		time.Sleep(after)
		return nil, &net.OpError{Op: "dial", Err: err}
	}
}

func dialHangs(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, server) }()
	return client, nil
}

var slowLogin = unreadCluster{login: time.Minute, dial: dialHangs}

func TestCleanup_WhenClusterIsGone(t *testing.T) {
	refused, dropped := unreadCluster{dial: dialFails(0, syscall.ECONNREFUSED)}, unreadCluster{dial: dialFails(30*time.Second, syscall.ETIMEDOUT)}
	expired := unreadCluster{loginErr: errors.New("getting credentials: exec: exit code 1")}
	for name, c := range map[string]struct {
		cluster                                    unreadCluster
		context                                    string
		ownServers, stopped, otherServers, removed bool
	}{
		"refused":                                   {cluster: refused, ownServers: true, removed: true},
		"no connection":                             {cluster: dropped, otherServers: true, removed: true},
		"no connection, servers live":               {cluster: dropped, ownServers: true},
		"no connection, --context":                  {cluster: dropped, context: "old", otherServers: true, removed: true},
		"no connection, --context, no server":       {cluster: dropped, context: "old", removed: true},
		"no connection, servers stopped":            {cluster: dropped, ownServers: true, stopped: true, otherServers: true, removed: true},
		"no connection, --context, stopped":         {cluster: dropped, context: "old", ownServers: true, stopped: true, removed: true},
		"no connection, --context, stopped, others": {cluster: dropped, context: "prod", ownServers: true, stopped: true, otherServers: true},
		"slow login, servers stopped":               {cluster: slowLogin, ownServers: true, stopped: true},
		"slow login":                                {cluster: slowLogin},
		"slow login, servers live":                  {cluster: slowLogin, ownServers: true},
		"slow login, then refused":                  {cluster: unreadCluster{login: 7 * time.Second, dial: refused.dial}, ownServers: true, removed: true},
		"slow API server":                           {cluster: unreadCluster{dial: dialHangs}, otherServers: true},
		"expired login":                             {cluster: expired, otherServers: true},
		"expired login, no server":                  {cluster: expired, removed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleTenant(t, simulator.Options{})
				own := w.AddStack("old", "192.168.11.0/24", "10.244", 1)
				w.serviceWithMembers(own, dead, "web")
				w.volumeOf(dead, "data")
				if !c.ownServers {
					w.Die(own)
				}
				if c.stopped {
					w.Cloud.SetServerStatus(own.Servers[0].ID, "SHUTOFF")
				}
				if c.otherServers {
					w.overlay("other")
				}
				o := Options{ClusterID: dead.UID, DeleteVolumes: true, Yes: true}
				o.Target.Context, o.Target.Dial = c.context, c.cluster.client
				code, out := w.cleanup(o)
				left, advises := len(w.VolumeNames())+len(w.Cloud.FloatingIPs()), strings.Contains(out, "KUBECONFIG=/dev/null") || strings.Contains(out, "--force")
				if (code == 0 && left == 0) != c.removed || (left == 2 && advises) == c.removed {
					t.Errorf("got exit code %d and\n%s", code, out)
				}
				time.Sleep(time.Hour) // logins end
			})
		})
	}
}

// A script deletes the control plane and keeps its floating IP. A bastion host or the workers still exist.
func TestGuard_AddressOfAPIServer(t *testing.T) {
	project := leftovers.Project{
		Servers:     map[string]string{"server": "bastion"},
		FloatingIPs: []tree.FloatingIP{{Address: "192.0.2.1"}, {Address: "192.0.2.2", PortID: "port"}},
	}
	dropped := &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
	for _, c := range []struct {
		server string
		err    error
		gone   bool
	}{
		{"https://192.0.2.1:6443", dropped, true},
		{"192.0.2.1:6443", dropped, true},
		{"https://192.0.2.1:6443", context.DeadlineExceeded, false},
		{"https://192.0.2.2:6443", dropped, false},
		{"https://192.0.2.10", dropped, true},
	} {
		o := newJob(Options{ClusterID: dead.UID, Target: connect.Options{Context: "old"}})
		err := o.guardUnidentified(t.Context(), io.Discard, &connect.Kube{REST: &rest.Config{Host: c.server}}, c.err, project)
		if err != nil || o.kubeCluster.Protected == c.gone {
			t.Errorf("%s, %v: got %v, and protected: %t", c.server, c.err, err, o.kubeCluster.Protected)
		}
	}
}

// A refusal by this machine or by a proxy, and an invalid kubeconfig, say nothing about the cluster.
func TestCleanup_LocalFailureIsNoDeletedCluster(t *testing.T) {
	refusedAt := func(ip string) error {
		return &net.OpError{Op: "dial", Net: "tcp", Addr: &net.TCPAddr{IP: net.ParseIP(ip), Port: 6443}, Err: syscall.ECONNREFUSED}
	}
	for name, failure := range map[string]error{
		"closed tunnel":      refusedAt("127.0.0.1"),
		"closed IPv6 tunnel": refusedAt("::1"),
		"dead proxy":         &net.OpError{Op: "proxyconnect", Net: "tcp", Err: refusedAt("192.0.2.1")},
		"invalid kubeconfig": nil,
	} {
		for _, target := range []connect.Options{{}, {Context: "prod"}, {Kubeconfig: "the test's own"}} {
			if failure == nil && target.Context+target.Kubeconfig != "" {
				continue // those flags require a valid kubeconfig
			}
			t.Run(name+" "+target.Context+target.Kubeconfig, func(t *testing.T) {
				if failure == nil {
					t.Setenv("KUBECONFIG", (&tooltest.Tenant{T: t}).WriteFile("kubeconfig", "clusters: ["))
				} else {
					target.Dial = unreadCluster{loginErr: failure}.client
				}
				synctest.Test(t, func(t *testing.T) { cleanUpUnreadCluster(t, target) })
			})
		}
	}
}

// cleanUpUnreadCluster checks that a cluster is kept while its servers run, and removed once they are deleted.
func cleanUpUnreadCluster(t *testing.T, target connect.Options) {
	w := newBubbleTenant(t, simulator.Options{})
	w.overlay("bastion")
	s := w.AddStack("prod", "192.168.11.0/24", "10.244", 1)
	w.volumeOf(dead, "data")
	o := Options{Target: target, ClusterID: dead.UID, DeleteVolumes: true, Yes: true}
	if code, out := w.cleanup(o); code != exitRemaining || len(w.VolumeNames()) != 1 {
		t.Errorf("without a load balancer: got exit code %d and\n%s", code, out)
	}
	w.serviceWithMembers(s, dead, "web")
	if code, out := w.cleanup(o); code != exitRemaining || len(w.VolumeNames())+len(w.BalancerNames()) != 2 {
		t.Errorf("with a load balancer: got exit code %d and\n%s", code, out)
	}
	w.Die(s)
	if code, out := w.cleanup(o); code != 0 || len(w.VolumeNames())+len(w.BalancerNames()) > 0 {
		t.Errorf("without servers: got exit code %d and\n%s", code, out)
	}
}

// The tunnel to the running cluster of --context is closed. That cluster may use volumes of the deleted one.
func TestCleanup_ClosedTunnelToSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old := w.overlay("old")
		w.serviceWithMembers(old, dead, "web")
		w.volumeOf(dead, "data")
		w.Die(old)
		w.serviceWithMembers(w.AddStack("next", "192.168.12.0/24", "10.244", 1), alive, "web")
		closed := unreadCluster{loginErr: &net.OpError{Op: "dial", Addr: &net.TCPAddr{IP: net.IPv6loopback}, Err: syscall.ECONNREFUSED}}
		o := Options{Target: connect.Options{Context: "next", Dial: closed.client}, ClusterID: dead.UID, DeleteVolumes: true, Yes: true}
		if code, out := w.cleanup(o); code != exitRemaining || len(w.VolumeNames()) != 1 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

// No server is known to be the selected cluster's, so every server may be a node behind the closed tunnel.
func TestGuard_ClosedTunnelProtectsVolumes(t *testing.T) {
	project := leftovers.Project{Servers: map[string]string{"server-1": "prod-control-plane", "server-2": "prod-worker"}}
	refused := &net.OpError{Op: "dial", Net: "tcp", Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 6443}, Err: syscall.ECONNREFUSED}
	o := newJob(Options{ClusterID: dead.UID, DeleteVolumes: true, Yes: true, Target: connect.Options{Context: "prod"}})
	err := o.guardUnidentified(t.Context(), io.Discard, &connect.Kube{REST: &rest.Config{Host: "https://127.0.0.1:6443"}}, refused, project)
	if err == nil && !o.kubeCluster.protectsAllVolumes() {
		t.Error("the cluster of --context counts as deleted, so its volumes are not protected")
	}
}

// The script passes the deleted cluster's context. Its first step removes the load balancer that showed the servers.
func TestCleanup_TeardownBesideBastion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, failure := range []error{&net.DNSError{Err: "no such host", IsNotFound: true}, syscall.ETIMEDOUT} {
			w := newBubbleTenant(t, simulator.Options{})
			w.overlay("bastion")
			old := w.AddStack("old", "192.168.11.0/24", "10.244", 2)
			w.serviceWithMembers(old, dead, "web")
			w.volumeOf(dead, "data")
			w.Die(old)
			o := Options{Target: connect.Options{Context: "old", Dial: unreadCluster{dial: dialFails(0, failure)}.client}, ClusterID: dead.UID, Yes: true}
			for _, o.DeleteVolumes = range []bool{false, true} {
				if code, out := w.cleanup(o); code != 0 || len(w.Cloud.FloatingIPs()) > 0 || o.DeleteVolumes && len(w.VolumeNames()) > 0 {
					t.Errorf("%v: got exit code %d and\n%s", failure, code, out)
				}
			}
		}
	})
}

// The cluster of --context runs behind a VPN, and has routes but no load balancer.
func TestCleanup_UnreachableClusterWithPodCIDRs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newTaggedCluster(t)
		o := removeRoutesOfDead()
		o.Target = connect.Options{Context: "prod", Dial: unreadCluster{dial: dialFails(0, syscall.ETIMEDOUT)}.client}
		if code, out := w.cleanup(o); code != exitRemaining || w.routesAndPairsOf(s) != 6 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}
