package loadbalancer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// repairLimit is the time within which drift has to be repaired.
const repairLimit = 90 * time.Second

// drifts are changes that others make to a Service's load balancer.
var drifts = []struct {
	what string
	do   func(ctx context.Context, w *fixture, c *openstack.Client) error
}{
	{"load balancer deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.DeleteLoadBalancer(ctx, w.balancer("web").ID, true)
	}},
	{"load balancer changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.UpdateLoadBalancer(ctx, w.balancer("web").ID, cloudapi.BalancerChange{Tags: []string{}})
	}},
	{"listener deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.DeleteListener(ctx, w.balancer("web").Listeners[0].ID)
	}},
	{"listener changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.UpdateListener(ctx, w.balancer("web").Listeners[0].ID, cloudapi.ListenerChange{
			Settings: tree.ListenerSettings{ConnectionLimit: new(3)},
		})
	}},
	{"pool deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.DeletePool(ctx, w.balancer("web").Pools[0].ID)
	}},
	{"pool changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.UpdatePool(ctx, w.balancer("web").Pools[0].ID, cloudapi.PoolChange{Settings: tree.PoolSettings{Method: new("SOURCE_IP")}})
	}},
	{"member deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		pool := w.balancer("web").Pools[1]
		return c.DeleteMember(ctx, pool.ID, pool.Members[0].ID)
	}},
	{"member changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		pool := w.balancer("web").Pools[1]
		return c.UpdateMember(ctx, pool.ID, pool.Members[0].ID, tree.Member{Weight: new(0)})
	}},
	{"monitor deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.DeleteMonitor(ctx, w.balancer("web").Pools[0].Monitor.ID)
	}},
	{"monitor changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.UpdateMonitor(ctx, w.balancer("web").Pools[0].Monitor.ID, tree.Monitor{Delay: new(55)})
	}},
	{"floating IP deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		return c.DeleteFloatingIP(ctx, w.floatingIP("web").ID)
	}},
	{"floating IP changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		_, err := c.UpdateFloatingIP(ctx, w.floatingIP("web").ID, &tree.VIP{}, nil)
		return err
	}},
	{"security group deleted", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		group := w.securityGroup("web")
		ports, err := c.Ports(ctx, 0)
		for _, p := range ports {
			if err == nil && slices.Contains(p.SecurityGroupIDs, group.ID) {
				others := slices.DeleteFunc(slices.Clone(p.SecurityGroupIDs), func(id string) bool { return id == group.ID })
				err = c.SetPortGroups(ctx, p.ID, p.Revision, others)
			}
		}
		return errors.Join(err, c.DeleteSecurityGroup(ctx, group.ID))
	}},
	{"security group changed", func(ctx context.Context, w *fixture, c *openstack.Client) error {
		groups, err := c.SecurityGroups(ctx, w.securityGroup("web").Name)
		for _, r := range groups[0].Rules {
			if err == nil && r.Direction == "ingress" {
				err = c.DeleteRule(ctx, r.ID)
			}
		}
		return err
	}},
}

// TestDrift_RepairedInTime: at rest, and where somebody changes things in the seconds after
// this controller has written the same ones, as soon as Octavia lets them. The change comes right
// after a check, so that it waits longest for the next.
func TestDrift_RepairedInTime(t *testing.T) {
	skip.Slow(t)
	for _, d := range drifts {
		for _, when := range []string{"at rest", "after our own write"} {
			t.Run(d.what+" "+when, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 2, configured("manage-security-groups=true", "create-monitor=true"))
					p := w.start()
					for _, name := range []string{"web", "twin"} {
						w.service(name, nil, ports(2)...)
					}
					w.settle(2 * time.Minute)
					pass(7 * time.Minute)
					w.awaitDriftCheck()
					if when != "at rest" {
						w.join(2)
						pass(2 * time.Second)
					}
					client, _ := w.client()
					err := d.do(t.Context(), w, client)
					for range 300 {
						if !errors.Is(err, cloud.ErrBusy) {
							break
						}
						pass(100 * time.Millisecond)
						err = d.do(t.Context(), w, client)
					}
					if err != nil {
						t.Fatal(err)
					}
					began := time.Now()
					if w.drifted() == "" {
						t.Fatal("nothing has changed")
					}
					for time.Since(began) < repairLimit {
						pass(time.Second)
						if w.drifted() == "" {
							break
						}
					}
					if wrong := w.drifted(); wrong != "" {
						t.Errorf("after %v: %s", repairLimit, wrong)
					}
					p.end()
				})
			})
		}
	}
}

// awaitDriftCheck lets time go by until Controller.Run has read the cloud once more, and has
// been quiet for half a second.
func (f *fixture) awaitDriftCheck() {
	f.t.Helper()
	reads := func() int { return f.cloud.Count("GET *") }
	first := reads()
	for began := time.Now(); time.Since(began) < 10*time.Minute; {
		before := reads()
		pass(500 * time.Millisecond)
		if before > first && reads() == before {
			return
		}
	}
	f.t.Fatal("no check for drift has ended within ten minutes")
}

// drifted says in what the Service web differs from what it wants or from the untouched twin.
func (f *fixture) drifted() string {
	f.t.Helper()
	if wrong := f.flaw("web"); wrong != "" {
		return wrong
	}
	if got, want := f.shape("web"), f.shape("twin"); got != want {
		return fmt.Sprintf("got\n%s\nwant\n%s", got, want)
	}
	return ""
}

// shape is a Service's load balancer and security group without names and ids.
func (f *fixture) shape(name string) string {
	f.t.Helper()
	b := f.balancer(name)
	tags := slices.DeleteFunc(b.Tags, func(tag string) bool { return strings.HasPrefix(tag, "underlay_replaces_") })
	text := []string{fmt.Sprintf("%d tags", len(tags))}
	for _, l := range b.Listeners {
		text = append(text, fmt.Sprint("listener ", l.Protocol, l.Port, l.ConnectionLimit, l.AllowedCIDRs, l.DefaultPoolID != ""))
	}
	for _, p := range b.Pools {
		for _, m := range p.Members {
			text = append(text, fmt.Sprint("member ", p.Algorithm, m.Address, m.Port, m.Weight))
		}
		if p.Monitor != nil {
			text = append(text, fmt.Sprint("monitor ", p.Monitor.Type, p.Monitor.Delay, p.Monitor.Timeout))
		}
	}
	group := f.securityGroup(name)
	for _, r := range group.Rules {
		text = append(text, fmt.Sprint("rule ", r.Direction, r.Protocol, r.PortMin, r.PortMax, r.RemotePrefix))
	}
	for _, p := range f.cloud.Ports() {
		if slices.Contains(p.SecurityGroups, group.ID) {
			text = append(text, "on port "+p.ID)
		}
	}
	slices.Sort(text)
	return strings.Join(text, "\n")
}

func (f *fixture) securityGroup(name string) simulator.SecurityGroupState {
	for _, g := range f.cloud.SecurityGroups() {
		if strings.HasSuffix(g.Name, "-shop-"+name) {
			return g
		}
	}
	return simulator.SecurityGroupState{}
}

func (f *fixture) floatingIP(name string) simulator.FloatingIPState {
	port := f.balancer(name).VIPPortID
	all := f.cloud.FloatingIPs()
	return all[slices.IndexFunc(all, func(ip simulator.FloatingIPState) bool { return ip.PortID == port })]
}
