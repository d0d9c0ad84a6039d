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
		cluster                           unreadCluster
		context                           string
		ownServers, otherServers, removed bool
	}{
		"refused":                             {cluster: refused, ownServers: true, removed: true},
		"no connection":                       {cluster: dropped, otherServers: true, removed: true},
		"no connection, servers live":         {cluster: dropped, ownServers: true},
		"no connection, --context":            {cluster: dropped, context: "prod", otherServers: true},
		"no connection, --context, no server": {cluster: dropped, context: "old", removed: true},
		"slow login":                          {cluster: slowLogin},
		"slow login, servers live":            {cluster: slowLogin, ownServers: true},
		"slow API server":                     {cluster: unreadCluster{dial: dialHangs}, otherServers: true},
		"expired login":                       {cluster: expired, otherServers: true},
		"expired login, no server":            {cluster: expired, removed: true},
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
