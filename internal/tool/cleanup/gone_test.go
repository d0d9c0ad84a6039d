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

	"underlay/internal/tool/connect"
	"underlay/pkg/loadbalancer/leftovers"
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
		"no connection, --context":                  {cluster: dropped, context: "prod", otherServers: true},
		"no connection, --context, no server":       {cluster: dropped, context: "old", removed: true},
		"no connection, servers stopped":            {cluster: dropped, ownServers: true, stopped: true, otherServers: true, removed: true},
		"no connection, --context, stopped":         {cluster: dropped, context: "old", ownServers: true, stopped: true, removed: true},
		"no connection, --context, stopped, others": {cluster: dropped, context: "prod", ownServers: true, stopped: true, otherServers: true},
		"slow login, servers stopped":               {cluster: slowLogin, ownServers: true, stopped: true},
		"slow login":                                {cluster: slowLogin},
		"slow login, servers live":                  {cluster: slowLogin, ownServers: true},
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
		{"https://192.0.2.10", dropped, false},
	} {
		o := newJob(Options{ClusterID: dead.UID, Target: connect.Options{Context: "old"}})
		err := o.guardUnidentified(t.Context(), io.Discard, &connect.Kube{REST: &rest.Config{Host: c.server}}, c.err, project)
		if err != nil || o.atHand.Stays == c.gone {
			t.Errorf("%s, %v: got %v, and protected: %t", c.server, c.err, err, o.atHand.Stays)
		}
	}
}

// A script for 0.3.0 stops the controller manager, and removes the routes before it deletes the servers.
func TestCleanup_RouterOfCloudConf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			prepare func(*tenant)
			routes  int
		}{
			"the only cluster":           {func(w *tenant) { w.volumeOf(dead, "data") }, 0},
			"with access rules":          {func(w *tenant) { w.Restrict() }, 0},
			"a volume of another":        {func(w *tenant) { w.volumeOf(alive, "data") }, 3},
			"a load balancer of another": {func(w *tenant) { w.Service(w.overlay("next"), alive, "web") }, 3},
		} {
			w := newBubbleTenant(t, simulator.Options{})
			s := w.AddStack("only", "192.168.11.0/24", "10.244", 3)
			c.prepare(w)
			w.ConfigureRouter(s)
			code, out := w.cleanup(Options{ClusterID: dead.UID, CIDRs: podCIDRs, Yes: true})
			if (code == 0) != (c.routes == 0) || len(w.Cloud.Router(s.Router).Routes) != c.routes {
				t.Errorf("%s: got exit code %d and\n%s", name, code, out)
			}
		}
	})
}
