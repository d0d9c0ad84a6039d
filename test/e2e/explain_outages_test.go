package e2e

import (
	"net/netip"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/terminal"
)

// Each outage is caused alone, and ends with the fix that explain prints. They share a cluster, which is slow to start.
func TestExplain_FixEndsOutage(t *testing.T) {
	o := newOperator(t)
	o.outage("Services", serviceOutages)
	o.outage("volumes", volumeOutages)
	o.outage("nodes", nodeOutages)
}

// operator is a cluster with a shell, in which tests run the fixes that explain prints.
type operator struct {
	*cluster
	shell *terminal.Terminal
}

// newOperator starts a healthy cluster of two nodes, with a controller manager.
func newOperator(t *testing.T) *operator {
	t.Helper()
	skip.Large(t)
	w := newCluster(t, sandbox.Options{NodeGrace: 10 * time.Minute, Heartbeat: 10 * time.Second})
	terminal.Require(t)
	w.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	w.Cloud.SetVolumePace(simulator.VolumePace{})
	for _, cidr := range []string{"10.244.0.0/16", sandbox.DefaultSubnet} {
		w.Cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix(cidr)})
	}
	o := &operator{w, terminal.New(t, w.World, "OS_CLIENT_CONFIG_FILE="+w.CloudsYAMLPath(), "OS_CLOUD="+w.CloudName())}
	o.shell.AddDeployment()
	w.Lead(quick...)
	w.JoinAll(1, 2)
	w.Settled(2 * time.Minute)
	return o
}

// outage runs a subtest. A failure ends the test, since it leaves the cluster broken.
func (o *operator) outage(name string, run func(*operator)) {
	if !o.t.Run(name, func(t *testing.T) { run(&operator{&cluster{o.In(t), t}, o.shell.In(t)}) }) {
		o.t.FailNow()
	}
}

// stopController leaves repairs to the fixes alone.
func (o *operator) stopController() {
	o.t.Helper()
	all := o.Controllers()
	if err := all[len(all)-1].Stop(sandbox.StopGrace); err != nil {
		o.t.Fatal(err)
	}
}

// admin is the shell of the cloud's operators.
func (o *operator) admin() *terminal.Terminal {
	return o.shell.With("OS_CLOUD=" + o.CloudName() + "-admin")
}
