package instances_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// takenOver is a silent Node with a volume whose provider ID names a server that was
// replaced under its name: the kubelet of the new one found the Node and went on with it.
func (d *disks) takenOver() (before, now simulator.Server, node *v1.Node) {
	before, node = d.joined("db-1", ready(v1.ConditionUnknown), holds(1))
	now = d.cloud.Boot("db-1")
	systemUUID(strings.ToUpper(now.ID))(node)
	return before, now, node
}

// TestReplacedServer_KeepsVolumes: the machine that runs the Node is not the one
// that its provider ID names, and loses nothing when that one is gone.
func TestReplacedServer_KeepsVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		before, now, node := d.takenOver()
		d.cloud.DeleteServer(before.ID)
		if got := d.passes(6); got != nil || d.writes != 0 {
			t.Errorf("removed %v, %d writes, taints %v; want nothing", got, d.writes, node.Spec.Taints)
		}
		if got := d.count("NodeServerReplaced"); got != 1 {
			t.Errorf("%d events NodeServerReplaced, want one: %v", got, d.events)
		}
		d.cloud.DeleteServer(now.ID)
		d.passes(10) // a list of half a minute may show it still
		if outOfService(node) == "" {
			t.Error("the new server is gone too: want the node out of service")
		}
	})
}

// TestReplacedServer_Metadata: the Node shows the machine that runs it, and a
// person learns what to do before anything breaks.
func TestReplacedServer_Metadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		before, now, node := d.takenOver()
		d.cloud.DeleteServer(before.ID)
		if got, want := ips(d.describe(node).NodeAddresses), "InternalIP="+now.Addresses[0]+" "; !strings.HasPrefix(got, want) {
			t.Errorf("addresses = %s, want %s", got, want)
		}
		events := strings.Join(d.events, "\n")
		for _, part := range []string{"NodeServerReplaced db-1", before.ID, now.ID, "#register-a-node-again"} {
			if !strings.Contains(events, part) {
				t.Errorf("events %q lack %q", events, part)
			}
		}
	})
}

// TestReplacedServer_OldOneShutOff: the old server was stopped, and a new one was created with its
// name.
func TestReplacedServer_OldOneShutOff(t *testing.T) {
	for _, status := range []string{"SHUTOFF", "SOFT_DELETED"} {
		t.Run(status, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDisks(t)
				before, now, node := d.takenOver()
				d.cloud.SetServerStatus(before.ID, status)
				if got := d.ask(node); got != alive {
					t.Errorf("while the new one runs: %+v, want %+v", got, alive)
				}
				d.cloud.SetServerStatus(now.ID, "SHUTOFF")
				time.Sleep(time.Minute)
				if got := d.ask(node); got != off {
					t.Errorf("when both are off: %+v, want %+v", got, off)
				}
			})
		})
	}
}

// TestReplacedServer_ShutOff: the Node is reported as shut down according to the machine that runs it, and costs a
// list every half minute at most while it is silent.
func TestReplacedServer_ShutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		before, now, node := d.takenOver()
		d.cloud.DeleteServer(before.ID)
		d.cloud.SetServerStatus(now.ID, "SHUTOFF")
		d.passes(6)
		if got := d.ask(node); got != off {
			t.Errorf("got %+v, want %+v", got, off)
		}
		d.cloud.ResetCalls()
		d.passes(60)
		if lists := d.cloud.Count("GET /servers/detail"); lists > 11 {
			t.Errorf("%d lists of all servers in five minutes, want at most 11", lists)
		}
	})
}

// TestReplacedServer_OldAddressUnused: the old server exists, stopped. Its address
// would lead pods and members of load balancers to a machine that is off.
func TestReplacedServer_OldAddressUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		before, now, node := d.takenOver()
		d.cloud.SetServerStatus(before.ID, "SHUTOFF")
		if got, want := ips(d.describe(node).NodeAddresses), "InternalIP="+now.Addresses[0]+" "; !strings.HasPrefix(got, want) {
			t.Errorf("addresses = %s, want %s", got, want)
		}
		if got := d.count("NodeServerReplaced"); got != 1 {
			t.Errorf("%d events NodeServerReplaced, want one: %v", got, d.events)
		}
	})
}
