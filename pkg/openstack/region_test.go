package openstack_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// regionless is a client without a configured region, of a cloud with a second one, for a cluster with these nodes.
func regionless(t *testing.T, sim *cloudtest.Cloud, other *cloudtest.OtherRegion, nodes ...*v1.Node) *openstack.Client {
	t.Helper()
	cluster := kubetest.NewAPI()
	for _, node := range nodes {
		kubetest.Create(t, cluster.CoreV1().Nodes(), node)
	}
	other.Next = sim.Transport()
	global := cloudtest.Config(t, sim).Global
	global.Region = ""
	client, err := openstack.New(global, openstack.Options{Transport: other, Nodes: openstack.NodesOf(cluster)})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestRegion_Choice(t *testing.T) {
	twin := simulator.Server{ID: "11111111-1111-4111-8111-111111111111", Name: "node-1"}
	database := simulator.Server{ID: "22222222-2222-4222-8222-222222222222", Name: "database"}
	initialized := func(s simulator.Server) []*v1.Node { return []*v1.Node{kubetest.Node(s)} }
	byName := func(s simulator.Server) []*v1.Node { return []*v1.Node{kubetest.NewNode(s.Name)} }
	noNodes := func(simulator.Server) []*v1.Node { return nil }
	for name, tc := range map[string]struct {
		nodes     func(simulator.Server) []*v1.Node
		elsewhere []simulator.Server
		status    int
		noServer  bool
		class     error
		message   string
	}{
		"a namesake elsewhere":           {nodes: initialized, elsewhere: []simulator.Server{twin}},
		"the other region is down":       {nodes: initialized, status: http.StatusServiceUnavailable},
		"the other region is closed":     {nodes: noNodes, status: http.StatusForbidden},
		"a node with only its name":      {nodes: byName, elsewhere: []simulator.Server{database}},
		"no node yet, servers only here": {nodes: noNodes},
		"a new node's system UUID": {elsewhere: []simulator.Server{twin}, nodes: func(s simulator.Server) []*v1.Node {
			node := kubetest.NewNode(s.Name)
			node.Status.NodeInfo.SystemUUID = strings.ToUpper(s.ID)
			return []*v1.Node{node}
		}},
		"a node joins from elsewhere": {elsewhere: []simulator.Server{database}, nodes: func(s simulator.Server) []*v1.Node {
			joining := kubetest.NewNode(database.Name)
			joining.Status.NodeInfo.SystemUUID = database.ID
			return []*v1.Node{kubetest.Node(s), joining}
		}},
		"a node that another region serves": {elsewhere: []simulator.Server{database}, nodes: func(s simulator.Server) []*v1.Node {
			regional := kubetest.Node(database)
			regional.Spec.ProviderID = "openstack://Another/" + database.ID
			return []*v1.Node{kubetest.Node(s), regional}
		}},
		"nodes in both": {
			nodes:     func(s simulator.Server) []*v1.Node { return []*v1.Node{kubetest.Node(s), kubetest.Node(database)} },
			elsewhere: []simulator.Server{database}, class: cloud.ErrUnsupported, message: `servers of the nodes in ["Another" "RegionOne"]`,
		},
		"a name in both":      {nodes: byName, elsewhere: []simulator.Server{twin}, class: cloud.ErrUnsupported, message: "names of nodes"},
		"no server anywhere":  {nodes: noNodes, noServer: true, class: cloud.ErrUnsupported, message: "no region shows a server"},
		"a name in an outage": {nodes: byName, status: http.StatusServiceUnavailable, class: cloud.ErrUnavailable, message: `"Another" does not answer`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sim := cloudtest.New(simulator.Options{})
				server := sim.Boot("node-1")
				if tc.noServer {
					sim.DeleteServer(server.ID)
				}
				client := regionless(t, sim, &cloudtest.OtherRegion{Servers: tc.elsewhere, Status: tc.status}, tc.nodes(server)...)
				_, err := client.Router(t.Context(), sim.RouterID)
				if !errors.Is(err, tc.class) {
					t.Fatalf("got %v, want %v", err, tc.class)
				}
				if err != nil && (!strings.Contains(err.Error(), tc.message) || !strings.Contains(err.Error(), "set region in [Global]")) {
					t.Errorf("got %q, want %q and what to set", err, tc.message)
				}
			})
		})
	}
}

func TestRegion_SearchedAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim, other := cloudtest.New(simulator.Options{}), &cloudtest.OtherRegion{}
		client := regionless(t, sim, other, kubetest.Node(sim.Boot("node-1")))
		var log []string
		ctx := klog.NewContext(t.Context(), funcr.New(func(_, line string) { log = append(log, line) }, funcr.Options{}))
		for range 5 { // and as many tokens
			if _, err := client.Router(ctx, sim.RouterID); err != nil {
				t.Fatal(err)
			}
			time.Sleep(24 * time.Hour)
		}
		if len(log) != 1 || !strings.Contains(log[0], `"region"="RegionOne"`) || other.Requests.Load() > 1 {
			t.Errorf("got %d requests in the other region and the log %q, want one line and no second request", other.Requests.Load(), log)
		}
	})
}

// Callers with a short timeout would never see the end of a search that waits for such a region.
func TestRegion_NoWaitForASilentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := cloudtest.New(simulator.Options{})
		client := regionless(t, sim, &cloudtest.OtherRegion{Silent: true}, kubetest.Node(sim.Boot("node-1")))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := client.Router(ctx, sim.RouterID); err != nil {
			t.Error(err)
		}
	})
}

func TestRegion_ServersCannotBeListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := cloudtest.New(simulator.Options{})
		sim.AddFault(simulator.Fault{Match: "GET /servers", Kind: simulator.FailBefore, Status: http.StatusUnauthorized})
		other := &cloudtest.OtherRegion{Servers: []simulator.Server{{ID: "22222222-2222-4222-8222-222222222222", Name: "database"}}}
		client := regionless(t, sim, other, kubetest.Node(sim.Boot("node-1")))
		if _, err := client.Router(t.Context(), sim.RouterID); err != nil || sim.Count("GET /servers/*") != 1 {
			t.Errorf("got %v and %d reads of a server, want one", err, sim.Count("GET /servers/*"))
		}
	})
}

func TestRegion_GuessSurvivesAnOutageElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim, other := cloudtest.New(simulator.Options{}), &cloudtest.OtherRegion{}
		sim.Boot("node-1")
		client := regionless(t, sim, other)
		for _, other.Status = range []int{0, http.StatusServiceUnavailable} {
			if _, err := client.Router(t.Context(), sim.RouterID); err != nil {
				t.Errorf("with status %d elsewhere: %v", other.Status, err)
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestBeforeWrite_HoldsBackOnlyWrites(t *testing.T) {
	sim, expired := cloudtest.New(simulator.Options{}), errors.New("expired")
	client := cloudtest.Client(t, sim, openstack.New, openstack.Options{BeforeWrite: func(context.Context) error { return expired }})
	router, err := client.Router(t.Context(), sim.RouterID)
	if err != nil {
		t.Fatalf("login and read: %v", err)
	}
	_, err = client.SetRoutes(t.Context(), router.ID, router.Revision, nil)
	if !errors.Is(err, expired) || !errors.Is(err, cloud.ErrUnavailable) || sim.Count("PUT *") > 0 {
		t.Errorf("got %v and %d writes, want an unsent write", err, sim.Count("PUT *"))
	}
}
