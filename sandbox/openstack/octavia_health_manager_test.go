package openstack_test

import (
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

func TestHealthManager_Failover(t *testing.T) {
	const create, unreachable, end = 75 * time.Second, 10 * time.Minute, 20 * time.Minute
	type state = simulator.LoadBalancerState
	kill := func(b *balancing, lb state) { b.KillAmphora(lb.ID) }
	killAndWrite := func(write func(*balancing, state)) func(*balancing, state) {
		return func(b *balancing, lb state) { kill(b, lb); write(b, lb) }
	}
	members := func(lb state) string { return "/pools/" + lb.Pools[0].ID + "/members" }
	for name, tt := range map[string]struct {
		fault   func(*balancing, state)
		stopped bool
		// begins is when the failover begins; 0 if none succeeds.
		begins time.Duration
	}{
		"dead":            {fault: kill, begins: time.Minute},
		"not started":     {fault: kill, stopped: true},
		"healthy":         {fault: func(*balancing, state) {}},
		"lost heartbeats": {fault: func(b *balancing, lb state) { b.StopAmphoraHeartbeats(lb.ID) }, begins: time.Minute},
		"stopped agent":   {fault: func(b *balancing, lb state) { b.StopAmphoraAgent(lb.ID) }},
		"locked by a change of the load balancer": {begins: unreachable + 3*time.Second, fault: killAndWrite(func(b *balancing, lb state) {
			b.write("PUT", "/loadbalancers/"+lb.ID, object{"loadbalancer": object{"name": "new"}})
		})},
		"locked by a change of a member": {begins: unreachable + 3*time.Second, fault: killAndWrite(func(b *balancing, lb state) {
			b.write("PUT", members(lb)+"/"+lb.Pools[0].Members[0].ID, object{"member": object{"weight": 0}})
		})},
		"failed list of members": {fault: killAndWrite(func(b *balancing, lb state) { b.setMembers(lb.Pools[0], "10.0.0.103") })},
		"failed new member": {fault: killAndWrite(func(b *balancing, lb state) {
			b.write("POST", members(lb), object{"member": memberAt("10.0.0.103")})
		})},
		"failed failover": {fault: func(b *balancing, lb state) {
			b.SetAmphoraBootFault(simulator.BootWithoutHost)
			kill(b, lb)
			time.Sleep(61 * time.Second)
			b.SetAmphoraBootFault(simulator.NoBootFault)
		}},
		"missing listener": {begins: unreachable + 63*time.Second, fault: func(b *balancing, lb state) {
			b.StopAmphoraAgent(lb.ID)
			b.write("POST", "/listeners", object{"listener": object{"loadbalancer_id": lb.ID, "protocol": "TCP", "protocol_port": 81}})
		}},
	} {
		// The result must not depend on how often somebody looks.
		for _, interval := range []time.Duration{5 * time.Second, end} {
			t.Run(name+"/"+interval.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBalancing(t, simulator.Options{})
					b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: create, Update: time.Second, Unreachable: unreachable})
					lb, began := b.AddLoadBalancer(b.tree("web")), time.Now()
					if !tt.stopped {
						b.StartHealthManager()
					}
					tt.fault(b, lb)
					for range end / interval {
						time.Sleep(interval)
						lb = b.LoadBalancer(lb.ID)
					}
					// Only the create and a failover write to a monitor.
					got := at(b.call("GET", "/healthmonitors/"+lb.Pools[0].Monitor.ID, nil).body, "healthmonitor", "updated_at")
					if want := began.Add(tt.begins + create).UTC().Format("2006-01-02T15:04:05"); got != want {
						t.Errorf("the last amphora started at %v, want %v", got, want)
					}
				})
			})
		}
	}
}
