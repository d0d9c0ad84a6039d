package openstack_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

func numberedAddress(i int) string { return fmt.Sprintf("10.1.%d.%d", i/250, 1+i%250) }

// wideTree returns a load balancer with a monitored pool for each port.
func (b *balancing) wideTree(ports, members int, edit func(listener, member object)) simulator.Attributes {
	var listeners []any
	for port := range ports {
		listener := object{"protocol": "TCP", "protocol_port": 2000 + port}
		var list []any
		for i := range members {
			member := memberAt(numberedAddress(i))
			member["subnet_id"] = b.subnet
			if edit != nil {
				edit(listener, member)
			}
			list = append(list, member)
		}
		listener["default_pool"] = object{
			"name": fmt.Sprint("pool-", port), "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT", "members": list,
			"healthmonitor": object{"type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1},
		}
		listeners = append(listeners, listener)
	}
	return simulator.Attributes{"vip_subnet_id": b.subnet, "listeners": listeners}
}

func TestHeartbeat_Size(t *testing.T) {
	for name, tt := range map[string]struct {
		ports, members int
		edit           func(listener, member object)
		provider       string
		fits           bool
	}{
		"2,900 members":       {ports: 2, members: 1450, fits: true},
		"3,000 members":       {ports: 10, members: 300},
		"100 ports, 24 nodes": {ports: 100, members: 24, fits: true},
		"100 ports, 25 nodes": {ports: 100, members: 25},
		"weight 0":            {ports: 10, members: 300, edit: func(_, m object) { m["weight"] = 0 }},
		"disabled members":    {ports: 10, members: 300, edit: func(_, m object) { m["admin_state_up"] = false }},
		"disabled listeners":  {ports: 10, members: 300, edit: func(l, _ object) { l["admin_state_up"] = false }, fits: true},
		"ovn":                 {ports: 10, members: 300, provider: "ovn", fits: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBalancing(t, simulator.Options{})
			tree := b.wideTree(tt.ports, tt.members, tt.edit)
			if tt.provider != "" {
				tree["provider"] = tt.provider
			}
			lb := b.AddLoadBalancer(tree)
			if got := b.HeartbeatFits(lb.ID); got != tt.fits {
				t.Errorf("HeartbeatFits: got %t, want %t", got, tt.fits)
			}
			if offline := lb.OperatingStatus == "OFFLINE"; offline == tt.fits {
				t.Errorf("the load balancer is %s", lb.OperatingStatus)
			}
		})
	}
}

func TestHeartbeat_TooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const create = 75 * time.Second
		b := newBalancing(t, simulator.Options{})
		b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: create})
		lb := b.AddLoadBalancer(b.wideTree(10, 280, nil))
		resize := func(members int) {
			var addresses []string
			for i := range members {
				addresses = append(addresses, numberedAddress(i))
			}
			b.setMembers(lb.Pools[0], addresses...)
		}
		expect := func(when string, want map[string]int) {
			t.Helper()
			got := map[string]int{}
			for _, m := range b.LoadBalancer(lb.ID).Pools[0].Members {
				got[m.OperatingStatus]++
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: got the members %v, want %v", when, got, want)
			}
		}
		connections := func() any {
			return at(b.call("GET", "/loadbalancers/"+lb.ID+"/stats", nil).body, "stats", "total_connections")
		}

		resize(400)
		before := connections()
		b.SetBackendAnswers(numberedAddress(0), 0, false)
		time.Sleep(5 * time.Minute)
		expect("without heartbeats", map[string]int{"ONLINE": 280, "OFFLINE": 120})
		if after := connections(); after != before {
			t.Errorf("the connections went from %v to %v without heartbeats", before, after)
		}
		if got := len(b.ServedLoadBalancer(lb.ID).Pools[0].Members); got != 400 {
			t.Errorf("the amphora serves %d members, want 400", got)
		}

		b.StartHealthManager()
		for i := range 3 {
			for _, phase := range []struct {
				lasts  time.Duration
				status string
			}{{time.Minute, "ACTIVE"}, {create, "PENDING_UPDATE"}} {
				time.Sleep(phase.lasts - time.Second)
				if got := b.LoadBalancer(lb.ID).ProvisioningStatus; got != phase.status {
					t.Fatalf("amphora %d: got %s, want %s", i, got, phase.status)
				}
				time.Sleep(time.Second)
			}
		}

		resize(300)
		time.Sleep(90 * time.Second)
		expect("with fewer members", map[string]int{"ONLINE": 299, "ERROR": 1})
		if got := b.LoadBalancer(lb.ID).ProvisioningStatus; got != "ACTIVE" {
			t.Errorf("with fewer members: got %s, want ACTIVE", got)
		}
	})
}
