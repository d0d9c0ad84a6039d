package readiness

import (
	"testing"
	"time"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestJudge(t *testing.T) {
	member := func(address string, port int, operating tree.Operating) tree.Member {
		return tree.Member{Target: tree.Target{Address: address, Port: port}, Provisioning: tree.Active, Operating: operating}
	}
	pending := member("10.244.0.2", 8080, tree.NoMonitor)
	pending.Provisioning = tree.PendingCreate
	ours, old, foreign := member("10.244.0.2", 8080, tree.NoMonitor), member("10.244.0.3", 8080, tree.NoMonitor), member("10.244.9.9", 8080, tree.NoMonitor)
	one := [][]tree.Target{{{Address: "10.244.0.2", Port: 8080}}}
	two := [][]tree.Target{one[0], one[0]}
	for name, tc := range map[string]struct {
		ports  [][]tree.Target
		pools  map[string][]tree.Member
		waited time.Duration
		// secret is the number of ports, from the first, that need a Secret.
		secret int
		want   memberState
	}{
		"a member":                             {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.NoMonitor)}}, want: joined},
		"no load balancer":                     {ports: one, waited: time.Hour, want: missing},
		"not in the EndpointSlices":            {pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Online)}}, want: missing},
		"another port":                         {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 80, tree.Online)}}, want: missing},
		"Octavia has not made it yet":          {ports: one, pools: map[string][]tree.Member{"a": {pending}}, want: missing},
		"the monitor has not asked":            {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Offline)}}, waited: time.Second, want: unchecked},
		"the monitor never answers":            {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Offline)}}, waited: monitorTimeout, want: joined},
		"the monitor fails for all":            {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Unhealthy), member("10.244.0.3", 8080, tree.Unhealthy)}}, waited: monitorTimeout, want: joined},
		"the monitor fails for it":             {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Unhealthy), member("10.244.0.3", 8080, tree.Online)}}, waited: time.Hour, want: failing},
		"one IP family of two":                 {ports: [][]tree.Target{{{Address: "fd00::2", Port: 8080}, one[0][0]}}, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Online)}}, waited: time.Minute, want: joined},
		"two ports, one pool":                  {ports: [][]tree.Target{one[0], one[0]}, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Online)}}, want: missing},
		"two ports with the same pods":         {ports: [][]tree.Target{one[0], one[0]}, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Online)}, "b": {member("10.244.0.2", 8080, tree.Online)}}, waited: time.Minute, want: joined},
		"ONLINE before its checks":             {ports: one, pools: map[string][]tree.Member{"a": {member("10.244.0.2", 8080, tree.Online)}}, waited: 27 * time.Second, want: onlineUnconfirmed},
		"a port without a certificate":         {ports: two, secret: 1, pools: map[string][]tree.Member{"a": {ours, old}}, want: joined},
		"and a pool of another Service":        {ports: two, secret: 1, pools: map[string][]tree.Member{"a": {ours}, "b": {foreign}}, want: joined},
		"the only port has none":               {ports: one, secret: 1, pools: map[string][]tree.Member{}, want: joined},
		"and no load balancer":                 {ports: one, secret: 1, want: missing},
		"its pool has other pods":              {ports: two, secret: 1, pools: map[string][]tree.Member{"a": {ours, old}, "b": {old}}, want: missing},
		"its pool is empty":                    {ports: two, secret: 1, pools: map[string][]tree.Member{"a": {ours}, "b": {}}, want: missing},
		"its pool has only pods that are gone": {ports: one, secret: 1, pools: map[string][]tree.Member{"a": {foreign}}, want: missing},
	} {
		var ports []spec.PodPort
		for i, targets := range tc.ports {
			ports = append(ports, spec.PodPort{
				Targets: map[string][]tree.Target{"new": targets, "old": {old.Target}}, NeedsSecret: i < tc.secret, Detection: 18 * time.Second,
			})
		}
		if got := evaluateMembers("new", ports, tc.pools, tc.waited); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
