package apply_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

type steps = []step.Step

// fixture has a load balancer with a listener at port 80, whose pool has the members 1 and 2.
type fixture struct {
	apply.Applier

	t        *testing.T
	cloud    *cloudtest.Cloud
	actual   tree.Actual
	lb       string
	listener string
	pool     plan.PoolRef
}

func withFixture(t *testing.T, name string, test func(*testing.T, *fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &fixture{t: t, cloud: cloudtest.New(simulator.Options{})}
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
			w.Cloud = cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{})
			w.Inventory = inventory.New(w.Cloud)
			w.must(w.create())
			lb := w.cloud.LoadBalancers()[0]
			w.lb, w.listener, w.pool = lb.ID, lb.Listeners[0].ID, plan.PoolRef{ID: lb.Pools[0].ID}
			w.observe()
			w.cloud.ResetCalls()
			test(t, w)
		})
	})
}

func members(numbers ...int) (all []tree.Member) {
	for _, n := range numbers {
		all = append(all, tree.Member{Target: tree.Target{Address: "10.0.9.1", Port: n}})
	}
	return all
}

func newPool() tree.Pool {
	return tree.Pool{Name: "pool", Protocol: tree.TCP, Settings: tree.PoolSettings{Method: new("ROUND_ROBIN")}}
}

func (f *fixture) create() plan.CreateLoadBalancer {
	pool := newPool()
	pool.Members = members(1, 2)
	return plan.CreateLoadBalancer{Desired: tree.Balancer{
		Name: "web", VIP: tree.VIP{SubnetID: f.cloud.Nodes.SubnetIDs[0]}, Listeners: []tree.Listener{{Protocol: tree.TCP, Port: 80, Pool: &pool}},
	}}
}

func (f *fixture) floatingIP() plan.CreateFloatingIP {
	return plan.CreateFloatingIP{Intent: tree.DesiredFloatingIP{NetworkID: f.cloud.External.ID}}
}

func (f *fixture) observe() {
	all, err := f.Inventory.Balancers(f.t.Context(), time.Now(), "", f.lb)
	if err == nil {
		f.actual.Balancer, err = f.Inventory.WithParts(f.t.Context(), all[0])
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) run(all ...step.Step) apply.Result {
	return f.Run(f.t.Context(), apply.Job{Actual: &f.actual, Steps: all, Certificates: noCertificates{}})
}

func (f *fixture) must(all ...step.Step) {
	f.t.Helper()
	if result := f.run(all...); result.Err != nil || len(result.Done) != len(all) {
		f.t.Fatalf("%d of %d steps are done: %v", len(result.Done), len(all), result.Err)
	}
}

type noCertificates struct{}

func (noCertificates) Store(context.Context, cloudapi.Certificates, string) error  { return nil }
func (noCertificates) Delete(context.Context, cloudapi.Certificates, string) error { return nil }

func TestRun_Stops(t *testing.T) {
	rename := func(w *fixture) step.Step { return plan.UpdateListener{ID: w.listener, Name: new("new")} }
	// Only the first step of each job is applied.
	for name, job := range map[string]func(*fixture) steps{
		"before a removal": func(w *fixture) steps { return steps{rename(w), plan.DeleteListener{ID: w.listener}} },
		"before a switch": func(w *fixture) steps {
			return steps{plan.CreatePool{Desired: newPool()}, plan.UpdateListener{ID: w.listener, Pool: &plan.PoolRef{}}}
		},
		"before a floating IP":       func(w *fixture) steps { return steps{rename(w), w.floatingIP()} },
		"before a rule goes":         func(w *fixture) steps { return steps{rename(w), plan.DeleteRule{}} },
		"before a port's group goes": func(w *fixture) steps { return steps{rename(w), plan.SetPortGroups{}} },
		"before another balancer":    func(w *fixture) steps { return steps{rename(w), plan.UpdateLoadBalancer{ID: "former"}} },
		"after certificates":         func(w *fixture) steps { return steps{plan.StoreCertificate{}, rename(w)} },
		"before the balancer's tags": func(w *fixture) steps { return steps{rename(w), plan.UpdateLoadBalancer{ID: w.lb}} },
		"before another balancer is deleted": func(w *fixture) steps {
			return steps{plan.DeleteListener{ID: w.listener}, plan.DeleteLoadBalancer{ID: "former"}}
		},
		"before a floating IP of a new ovn balancer": func(w *fixture) steps {
			create := w.create()
			create.Desired.Provider, create.Desired.Listeners, w.actual.Balancer = tree.OVN, nil, nil
			return steps{create, w.floatingIP()}
		},
		"before a floating IP of a pending ovn balancer": func(w *fixture) steps {
			w.actual.Balancer.Provider, w.actual.Balancer.Provisioning = tree.OVN, tree.PendingUpdate
			return steps{plan.DeleteCertificate{}, w.floatingIP()}
		},
		"after TLS settings": func(w *fixture) steps {
			return steps{plan.UpdateListener{ID: w.listener, Settings: tree.ListenerSettings{TLSVersions: []string{"TLSv1.3"}}}, rename(w)}
		},
		"after ERROR": func(w *fixture) steps {
			w.cloud.FailLoadBalancerChange(w.lb)
			return steps{plan.UpdateLoadBalancer{ID: w.lb, Name: new("new")}, rename(w)}
		},
		"at somebody's change": func(w *fixture) steps {
			w.actual.Balancer.Provisioning = tree.PendingUpdate
			return steps{plan.DeleteCertificate{}, rename(w)}
		},
		"at the wait limit": func(w *fixture) steps {
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: time.Hour})
			return steps{rename(w), rename(w)}
		},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			if result := w.run(job(w)...); len(result.Done) != 1 || result.Err != nil {
				t.Errorf("got %v, %v; want one step done", result.Done, result.Err)
			}
		})
	}
	withFixture(t, "when obsolete", func(t *testing.T, w *fixture) {
		result := w.Run(t.Context(), apply.Job{Actual: &w.actual, Steps: steps{rename(w), rename(w)}, Obsolete: func() bool { return true }})
		if len(result.Done) != 1 || result.Status != tree.Active {
			t.Errorf("got %+v, want one step done and finished", result)
		}
	})
	withFixture(t, "at a failure", func(t *testing.T, w *fixture) {
		w.cloud.DeleteLoadBalancerPart(w.listener)
		if result := w.run(rename(w), plan.CreatePool{Desired: newPool()}); len(result.Done) > 0 || result.Failed == nil || !apply.Stale(result.Err) {
			t.Errorf("got %+v, want the first step failed as stale", result)
		}
	})
}

func TestRun_Parts(t *testing.T) {
	withFixture(t, "refer to a new pool", func(t *testing.T, w *fixture) {
		pool := plan.PoolRef{Key: tree.Key{Transport: tree.TCP, Port: 81}}
		w.must(
			plan.CreatePool{Key: pool.Key, Desired: newPool()}, plan.SetMembers{Pool: pool, Members: members(3)}, plan.UpdatePool{Pool: pool, Name: new("new")},
			plan.CreateMonitor{Pool: pool, Desired: tree.Monitor{Type: "TCP", Delay: new(5), Timeout: new(3), MaxRetries: new(1)}},
			plan.CreateListener{Desired: tree.Listener{Protocol: tree.TCP, Port: 81}, Pool: &pool},
		)
		w.observe()
		got := w.actual.Balancer.Listener(pool.Key).Pool
		if got.Name != "new" || len(got.Members) != 1 || got.Monitor == nil {
			t.Fatalf("got %+v", got)
		}
		w.must(plan.DeleteMonitor{ID: got.Monitor.ID}, plan.DeleteListener{ID: w.listener}, plan.DeletePool{ID: w.pool.ID}, plan.DeletePool{ID: w.pool.ID})
		if w.observe(); len(w.actual.Balancer.AllPools()) != 1 || w.actual.Balancer.Listeners[0].Pool.Monitor != nil {
			t.Errorf("after the deletions: got %+v", w.actual.Balancer)
		}
	})
	for protocol, replaced := range map[tree.Protocol]bool{tree.HTTP: true, tree.TerminatedHTTPS: false} { // without a certificate
		withFixture(t, "replace by "+string(protocol), func(t *testing.T, w *fixture) {
			result := w.run(plan.DeleteListener{ID: w.listener, For: &plan.CreateListener{Desired: tree.Listener{Protocol: protocol, Port: 80}}})
			if left := w.cloud.LoadBalancer(w.lb).Listeners; (result.Err == nil) != replaced || (len(left) == 0) != replaced {
				t.Errorf("got %v and %d listeners", result.Err, len(left))
			}
		})
	}
}

func TestRun_Create(t *testing.T) {
	for name, c := range map[string]struct {
		change                 func(*fixture, *tree.Balancer, *apply.Job)
		done, listeners, posts int
	}{
		"whole": {func(*fixture, *tree.Balancer, *apply.Job) {}, 2, 1, 1},
		"bare":  {func(_ *fixture, _ *tree.Balancer, job *apply.Job) { job.Bare = true }, 1, 0, 1},
		"listener refused": {func(_ *fixture, b *tree.Balancer, _ *apply.Job) {
			b.Listeners[0].Protocol = tree.TerminatedHTTPS
		}, 1, 0, 2},
		"previous address taken": {func(w *fixture, b *tree.Balancer, _ *apply.Job) {
			b.VIP.Address, b.VIP.Kept = w.actual.Balancer.VIP.Address, true
		}, 2, 1, 2},
		"asked address taken": {func(w *fixture, b *tree.Balancer, _ *apply.Job) { b.VIP.Address = w.actual.Balancer.VIP.Address }, 0, 1, 1},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			create, job := w.create(), apply.Job{Actual: &tree.Actual{}}
			c.change(w, &create.Desired, &job)
			job.Steps = steps{create, w.floatingIP()}
			result, all := w.Run(t.Context(), job), w.cloud.LoadBalancers()
			if posts := w.cloud.Count("POST */loadbalancers"); len(result.Done) != c.done || len(all[len(all)-1].Listeners) != c.listeners || posts != c.posts {
				t.Errorf("got %+v and %+v with %d requests, want %+v", result, all[len(all)-1], posts, c)
			}
		})
	}
}

func TestRun_Repair(t *testing.T) {
	withFixture(t, "failover", func(t *testing.T, w *fixture) {
		if err := w.run(plan.FailoverLoadBalancer{ID: w.lb}).Err; !errors.Is(err, apply.ErrFailoverDenied) {
			t.Errorf("as a member: got %v", err)
		}
	})
}

func TestRun_Members(t *testing.T) {
	for name, c := range map[string]struct {
		quota int
		set   []int
		// want is how many members the pool has afterwards, old how many of 1 and 2.
		want, old int
		err       error
	}{
		"replaced":            {-1, []int{2, 3, 4}, 3, 1, nil},
		"replaced at a quota": {2, []int{3, 4}, 2, 0, nil},
		"as many as fit":      {5, []int{2, 3, 4, 5, 6, 7, 8}, 5, 1, plan.ErrPartial},
		"no room":             {2, []int{1, 2, 3}, 2, 2, plan.ErrPartial},
		"all refused":         {-1, []int{70000, 70001}, 2, 2, cloud.ErrInvalid},
		"one refused":         {-1, []int{2, 70000}, 1, 1, plan.ErrPartial},
	} {
		for _, serial := range []bool{false, true} {
			withFixture(t, fmt.Sprint(name, " serial=", serial), func(t *testing.T, w *fixture) {
				w.Serial = serial
				w.cloud.SetLoadBalancerQuota("", "member", c.quota)
				err := w.run(plan.SetMembers{Pool: w.pool, Members: members(c.set...)}).Err
				got := w.cloud.LoadBalancer(w.lb).Pools[0].Members
				old := slices.DeleteFunc(slices.Clone(got), func(m simulator.MemberState) bool { return m.Port > 2 })
				if !errors.Is(err, c.err) || len(got) != c.want || len(old) != c.old {
					t.Errorf("got %d members, %d of them old, and %v; want %+v", len(got), len(old), err, c)
				}
			})
		}
	}
}

func TestRun_FloatingIPs(t *testing.T) {
	withFixture(t, "inventory follows", func(t *testing.T, w *fixture) {
		began, create := time.Now(), w.floatingIP()
		known := func() []*tree.FloatingIP {
			all, _ := w.Inventory.FloatingIPs.Since(t.Context(), began)
			return all
		}
		known()
		create.Unattached = true
		w.must(create, plan.AttachFloatingIP{})
		ip := known()[0]
		w.must(plan.DescribeFloatingIP{ID: ip.ID, Description: "kept"}, plan.DetachFloatingIP{ID: ip.ID})
		if now := known()[0]; ip.PortID != w.actual.Balancer.VIP.PortID || now.PortID != "" || now.Description != "kept" {
			t.Errorf("got %+v, then %+v", ip, now)
		}
		if w.must(plan.DeleteFloatingIP{ID: ip.ID}); len(known()) > 0 || w.cloud.Count("GET */floatingips") != 1 {
			t.Errorf("got %v with %d lists, want none with one", known(), w.cloud.Count("GET */floatingips"))
		}
		w.cloud.AddFault(simulator.Fault{Match: "POST */floatingips", Kind: simulator.DropAfter, Times: 1})
		if err := w.run(create).Err; !apply.Stale(err) || len(known()) != 1 {
			t.Errorf("after a lost answer: got %v and %v", err, known())
		}
	})
}

func TestRun_Groups(t *testing.T) {
	withFixture(t, "two Services on one port", func(t *testing.T, w *fixture) {
		port, began := w.cloud.Port(w.cloud.Boot("node").PortIDs[0]), time.Now()
		known := func(name string) *neutron.SecurityGroup {
			all, _ := w.Inventory.Groups.Since(t.Context(), began)
			if at := slices.IndexFunc(all, func(g *neutron.SecurityGroup) bool { return g.Name == name }); at >= 0 {
				return all[at]
			}
			return nil
		}
		known("")
		rule := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 30080, PortMax: 30080}
		observed := plan.SetPortGroups{PortID: port.ID, Revision: port.Revision, GroupIDs: port.SecurityGroups}
		join, leave := observed, observed
		join.Add = &plan.GroupRef{}
		for _, name := range []string{"web", "api"} {
			w.must(plan.CreateSecurityGroup{Name: name}, plan.CreateRules{Rules: []neutron.RuleMatch{rule}}, join)
		}
		web := known("web")
		if !slices.ContainsFunc(web.Rules, func(r neutron.GroupRule) bool { return r.RuleMatch == rule }) {
			t.Errorf("the inventory has the rules %v", web.Rules)
		}
		leave.Remove = []string{web.ID}
		w.must(leave, plan.DeleteSecurityGroup{ID: web.ID})
		if got := w.cloud.Port(port.ID).SecurityGroups; known("web") != nil || len(got) != len(port.SecurityGroups)+1 || !slices.Contains(got, known("api").ID) {
			t.Errorf("the port has %q, want its own groups and that of api", got)
		}
	})
}

func TestCleanUp(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*fixture)
		left   int
		err    string
	}{
		"deleted": {func(*fixture) {}, 0, "<nil>"},
		"gone":    {func(w *fixture) { w.cloud.DeleteLoadBalancer(w.lb) }, 0, "<nil>"},
		"busy":    {func(w *fixture) { w.Cloud.DeleteListener(w.t.Context(), w.listener) }, 0, "<nil>"},
		"slow":    {func(w *fixture) { w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Delete: 10 * time.Minute}) }, 0, "<nil>"},
		"answer lost": {func(w *fixture) {
			w.cloud.AddFault(simulator.Fault{Match: "DELETE *", Kind: simulator.DropAfter, Times: 1})
		}, 0, "<nil>"},
		"denied": {func(w *fixture) { w.cloud.AddFault(simulator.Fault{Match: "DELETE *", Status: 403}) }, 1, "403"},
		"ERROR":  {func(w *fixture) { w.cloud.FailLoadBalancerChange(w.lb) }, 1, "went to ERROR"},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			c.before(w)
			err := w.CleanUp(t.Context(), w.lb, func(b *tree.Balancer) (step.Step, error) {
				if b == nil {
					return nil, nil
				}
				return plan.DeleteLoadBalancer{ID: b.ID, Cascade: true}, nil
			})
			if left := len(w.cloud.LoadBalancers()); left != c.left || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("got %v with %d left, want %s with %d", err, left, c.err, c.left)
			}
		})
	}
}

func TestRun_KeepsResources(t *testing.T) {
	withFixture(t, "members that cannot be listed", func(t *testing.T, w *fixture) {
		w.cloud.AddFault(simulator.Fault{Match: "GET */members", Status: 503})
		w.cloud.SetLoadBalancerQuota("", "member", 2)
		err := w.run(plan.SetMembers{Pool: w.pool, Members: members(3, 4, 1, 2)}).Err
		if got := w.memberPorts(); err == nil || !slices.Equal(got, []int{1, 2}) {
			t.Errorf("got the members %v and %v, want 1 and 2 and an error", got, err)
		}
	})
	withFixture(t, "members of an edited Service", func(t *testing.T, w *fixture) {
		w.Serial = true
		w.Run(t.Context(), apply.Job{Actual: &w.actual, Steps: steps{plan.SetMembers{Pool: w.pool, Members: members(3)}}, Obsolete: func() bool { return true }})
		if got := w.memberPorts(); !slices.Equal(got, []int{1, 2, 3}) {
			t.Errorf("got the members %v, want 1, 2 and 3", got)
		}
	})
	withFixture(t, "listener whose replacement cannot be checked", func(t *testing.T, w *fixture) {
		w.cloud.AddFault(simulator.Fault{Match: "POST */listeners", Status: 409, Message: "Load Balancer " + w.lb + " is immutable and cannot be updated."})
		err := w.run(plan.DeleteListener{ID: w.listener, For: &plan.CreateListener{Desired: tree.Listener{Protocol: tree.HTTP, Port: 80}}}).Err
		if left := w.cloud.LoadBalancer(w.lb).Listeners; !errors.Is(err, cloud.ErrBusy) || len(left) != 1 {
			t.Errorf("got %v and %d listeners", err, len(left))
		}
	})
	withFixture(t, "floating IP without a new VIP", func(t *testing.T, w *fixture) {
		w.must(w.floatingIP())
		w.actual.Balancer = nil
		err := w.run(plan.AttachFloatingIP{ID: w.cloud.FloatingIPs()[0].ID}).Err
		if got := w.cloud.FloatingIPs()[0]; !apply.Stale(err) || got.PortID == "" {
			t.Errorf("got %v and %+v, want it still attached", err, got)
		}
	})
	withFixture(t, "floating IP that was attached meanwhile", func(t *testing.T, w *fixture) {
		id := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).ID
		if _, err := w.Inventory.FloatingIPs.Since(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
		port, user := w.cloud.Boot("server").PortIDs[0], cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{})
		if _, err := user.UpdateFloatingIP(t.Context(), id, &tree.VIP{PortID: port}, nil); err != nil {
			t.Fatal(err)
		}
		allow := func(_ context.Context, _ step.Step, call func() error) error { return call() }
		err := w.Run(t.Context(), apply.Job{Actual: &w.actual, Steps: steps{plan.AttachFloatingIP{ID: id}}, Guard: allow}).Err
		if got := w.cloud.FloatingIPs()[0]; err == nil || got.PortID != port {
			t.Errorf("got %v and %+v, want it on port %s", err, got, port)
		}
	})
	withFixture(t, "security group after a failed addition", func(t *testing.T, w *fixture) {
		change := func(name string) plan.SetPortGroups {
			port := w.cloud.Port(w.cloud.Boot(name).PortIDs[0])
			return plan.SetPortGroups{PortID: port.ID, Revision: port.Revision, GroupIDs: port.SecurityGroups}
		}
		first, second, removal := change("first"), change("second"), change("old")
		first.Add, second.Add, removal.Remove = &plan.GroupRef{}, &plan.GroupRef{}, removal.GroupIDs
		w.cloud.AddFault(simulator.Fault{Match: "PUT */ports/" + second.PortID, Status: 400})
		err := w.run(plan.CreateSecurityGroup{Name: "web"}, first, second, removal).Err
		if got := w.cloud.Port(removal.PortID).SecurityGroups; err == nil || len(got) == 0 {
			t.Errorf("got %v and the groups %v, want an error and no removal", err, got)
		}
	})
}

func TestRun_RefreshesMembersOncePerStep(t *testing.T) {
	withFixture(t, "serial", func(t *testing.T, w *fixture) {
		w.Serial = true
		calls := 0
		result := w.Run(t.Context(), apply.Job{
			Actual: &w.actual, Steps: steps{plan.SetMembers{Pool: w.pool, Members: members(3, 4, 5)}},
			RefreshMembers: func(_ context.Context, s plan.SetMembers) plan.SetMembers {
				calls++
				s.Members = members(3, 4)
				return s
			},
		})
		if got := w.memberPorts(); calls != 1 || !slices.Equal(got, []int{3, 4}) || len(result.Done[0].(plan.SetMembers).Members) != 2 {
			t.Errorf("got the members %v after %d refreshes and %v, want 3 and 4 after one", got, calls, result.Done)
		}
	})
}
