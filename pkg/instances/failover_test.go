package instances_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/internal/nodeidentity"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/instances"
	"underlay/pkg/openstack"
)

const (
	grace = 2 * time.Minute
	// kubeletSilence is how long Kubernetes takes to notice a stopped node.
	kubeletSilence = 50 * time.Second
)

// failoverCluster has Nodes whose Ready condition follows the status of their servers.
type failoverCluster struct {
	*disks
	workers []*v1.Node
	status  map[*v1.Node]string
	changed map[*v1.Node]time.Time
}

func newFailoverCluster(t *testing.T, controlPlane, workers int) *failoverCluster {
	t.Helper()
	c := &failoverCluster{disks: newDisks(t), status: map[*v1.Node]string{}, changed: map[*v1.Node]time.Time{}}
	for n := range controlPlane + workers {
		_, node := c.joined(fmt.Sprint("n", n), holds(1), turns(v1.ConditionTrue))
		if n < workers {
			c.workers = append(c.workers, node)
		} else {
			node.Labels = map[string]string{"node-role.kubernetes.io/control-plane": ""}
		}
		c.status[node] = "ACTIVE"
	}
	c.restartWith(grace)
	time.Sleep(time.Minute)
	return c
}

func (c *failoverCluster) restartWith(grace time.Duration) {
	c.restart(func(o *instances.Options) { o.FailoverGracePeriod = grace })
}

func serverOf(node *v1.Node) string { return nodeidentity.Of(node).FromProviderID }

func (c *failoverCluster) set(node *v1.Node, status string) {
	c.cloud.SetServerStatus(serverOf(node), status)
	c.status[node], c.changed[node] = status, time.Now()
}

// run runs Kubernetes and the controller manager, and returns the Nodes that were removed.
func (c *failoverCluster) run(long time.Duration) (removed []string) {
	for range long / period {
		for node, status := range c.status {
			want, after := v1.ConditionUnknown, kubeletSilence
			if status == "ACTIVE" {
				want, after = v1.ConditionTrue, 2*period
			}
			if time.Since(c.changed[node]) >= after && kubetest.Condition(node, v1.NodeReady) != want {
				turns(want)(node)
			}
		}
		c.inst.RestoreReadyNodes(c.ctx)
		removed = append(removed, c.passes(1)...)
	}
	return removed
}

func TestFailover_AfterGracePeriod(t *testing.T) {
	for name, tt := range map[string]struct {
		then    func(*failoverCluster, *v1.Node)
		removed []string
	}{
		"started":           {then: func(c *failoverCluster, n *v1.Node) { c.set(n, "ACTIVE") }},
		"option turned off": {then: func(c *failoverCluster, _ *v1.Node) { c.restartWith(0) }},
		"deleted":           {func(c *failoverCluster, n *v1.Node) { c.cloud.DeleteServer(serverOf(n)) }, []string{"n0"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFailoverCluster(t, 1, 2)
				node := c.workers[0]
				c.set(node, "SHUTOFF")
				if c.run(kubeletSilence + grace); c.writes != 0 {
					t.Fatal("tainted within the grace period")
				}
				if c.run(period); outOfService(node) != "server-deleted" || c.count("NodeFailover") != 1 {
					t.Fatalf("taints %v, events %v; want the taint that 0.4.0 removes, and an event", node.Spec.Taints, c.events)
				}
				c.restartWith(grace)
				if removed := c.run(10 * time.Minute); removed != nil || c.writes != 1 {
					t.Fatalf("removed %v, %d writes; want the Node and its taint kept", removed, c.writes)
				}
				tt.then(c, node)
				if removed := c.run(3 * period); !slices.Equal(removed, tt.removed) || removed == nil && outOfService(node) != "" {
					t.Errorf("removed %v, taints %v", removed, node.Spec.Taints)
				}
			})
		})
	}
}

// editedResponses replaces a text in the cloud's responses.
type editedResponses struct {
	next     http.RoundTripper
	from, to string
}

func (e editedResponses) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := e.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	err = errors.Join(err, response.Body.Close())
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(e.from), []byte(e.to)))), -1
	return response, err
}

func novaReplaces(from, to string) func(*failoverCluster, *v1.Node) {
	return func(c *failoverCluster, _ *v1.Node) {
		c.client = cloudtest.Client(c.T, c.cloud, openstack.New, openstack.Options{Transport: editedResponses{c.cloud.Transport(), from, to}})
		c.restartWith(grace)
	}
}

func TestFailover_Conditions(t *testing.T) {
	type change = func(*failoverCluster, *v1.Node)
	allowed := map[string]change{
		"no volumes":   func(_ *failoverCluster, n *v1.Node) { holds(0)(n) },
		"new leader":   func(c *failoverCluster, _ *v1.Node) { c.run(time.Minute); c.restartWith(grace) },
		"half are off": func(c *failoverCluster, _ *v1.Node) { c.set(c.workers[1], "SHUTOFF") },
		"scale-down":   func(c *failoverCluster, _ *v1.Node) { c.withoutServers(8, cordoned) },
		"no zone":      novaReplaces("OS-EXT-AZ", "hidden"),
		"scale-up": func(c *failoverCluster, _ *v1.Node) {
			c.run(time.Minute)
			for n := range 8 {
				c.joined(fmt.Sprint("new-", n), turns(v1.ConditionTrue))
			}
		},
	}
	prevented := map[string]change{
		"off by default":   func(c *failoverCluster, _ *v1.Node) { c.again() },
		"powering on":      novaReplaces(`task_state":null`, `task_state":"powering-on"`),
		"guest runs":       novaReplaces(`power_state":4`, `power_state":1`),
		"status unknown":   novaReplaces(`"status":"SHUTOFF"`, `"status":"UNKNOWN"`),
		"no task_state":    novaReplaces("task_state", "hidden"),
		"no vm_state":      novaReplaces("vm_state", "hidden"),
		"no power_state":   novaReplaces("power_state", "hidden"),
		"no updated":       novaReplaces(`"updated"`, `"hidden"`),
		"locked":           func(c *failoverCluster, n *v1.Node) { c.cloud.SetServerLocked(serverOf(n), true) },
		"host is down":     func(c *failoverCluster, n *v1.Node) { c.cloud.SetHostStatus(serverOf(n), "UNKNOWN", true) },
		"cell is down":     func(c *failoverCluster, _ *v1.Node) { c.cloud.SetCellDown(true) },
		"operator's taint": func(_ *failoverCluster, n *v1.Node) { byHand(nil)(n) },
		"kubelet reports":  func(c *failoverCluster, n *v1.Node) { delete(c.status, n); turns(v1.ConditionFalse)(n) },
		"another machine":  func(c *failoverCluster, n *v1.Node) { systemUUID(c.cloud.Boot("successor").ID)(n) },
		"others cordoned":  func(c *failoverCluster, _ *v1.Node) { cordoned(c.workers[1]); cordoned(c.workers[2]) },
	}
	for _, status := range append([]string{"ACTIVE"}, otherStatuses...) {
		prevented[status] = func(c *failoverCluster, n *v1.Node) { c.cloud.SetServerStatus(serverOf(n), status) }
	}
	for want, cases := range map[bool]map[string]change{true: allowed, false: prevented} {
		for name, apply := range cases {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newFailoverCluster(t, 1, 4)
					node := c.workers[0]
					c.set(node, "SHUTOFF")
					apply(c, node)
					if c.run(2 * grace); (c.writes > 0) != want {
						t.Errorf("taints %v, events %v; want a failover: %v", node.Spec.Taints, c.events, want)
					}
				})
			})
		}
	}
}

// startsDuringList starts a server right after a list has shown it as shut off.
type startsDuringList struct {
	instances.Cloud
	start func()
}

func (s startsDuringList) Servers(ctx context.Context, maxAge time.Duration) ([]instances.Server, error) {
	defer s.start()
	return s.Cloud.Servers(ctx, maxAge)
}

func TestFailover_ReadsServerBeforeTaint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFailoverCluster(t, 0, 2)
		node := c.workers[0]
		c.inst = instances.New(startsDuringList{c.client, func() { c.set(node, "ACTIVE") }}, c.list, c, c, c.inst.Options)
		c.set(node, "SHUTOFF")
		if c.run(2 * grace); c.writes != 0 || c.status[node] != "ACTIVE" {
			t.Errorf("%d writes, and the server is %s", c.writes, c.status[node])
		}
	})
}

func TestFailover_Forbidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFailoverCluster(t, 0, 2)
		c.refuse = apierrors.NewForbidden(v1.Resource("nodes"), "n0", errors.New("not allowed"))
		c.set(c.workers[0], "SHUTOFF")
		if c.run(10 * time.Minute); c.logged("patch on nodes") != 1 || !c.ask(c.workers[0]).shutdown {
			t.Errorf("log %v; want the fix once, and the server reported as shut down", c.log)
		}
		c.refuse = nil
		if c.run(time.Minute); outOfService(c.workers[0]) == "" {
			t.Error("no failover after the permission was granted")
		}
	})
}
