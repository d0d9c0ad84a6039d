package readiness

import (
	"fmt"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// reports gives the pod's member a status, beside a member that is ONLINE.
func (c *cluster) reports(status tree.Operating) {
	c.set(func() {
		c.members["web"] = []tree.Member{
			{Target: tree.Target{Address: "10.244.0.2", Port: 8080}, Operating: status},
			{Target: tree.Target{Address: "10.244.0.3", Port: 8080}, Operating: tree.Online},
		}
	})
}

// HAProxy counts a new server as up until its checks have failed.
func TestGate_OnlineBeforeTheFirstCheck(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.watch()
		c.addPod()
		c.reports(tree.Online)
		c.gates.Synced("shop", "web", nil)
		c.want("before the monitor's result", 38*time.Second, "")
		c.reports(tree.Unhealthy)
		c.want("the monitor fails", 5*time.Minute, "")
		c.reports(tree.Online)
		c.want("the pod answers", recheckInterval, "Member")
	}, web("web"))
}

// A reload during a server's first check counts it as up again.
func TestGate_ReloadsRestartTheWait(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.watch()
		c.addPod()
		for i := range 8 {
			c.reports(tree.Online)
			c.set(func() { c.members["web"][1].ID = fmt.Sprint(i) })
			c.gates.Synced("shop", "web", nil)
			c.want("while other members change", 20*time.Second, "")
		}
		c.want("once they stay", 25*time.Second, "Member")
	}, web("web"))
}

// The pod's own age says nothing about that of its member, which a new process does not know.
func TestGate_MonitorAfterARestart(t *testing.T) {
	for status, wait := range map[tree.Operating]time.Duration{tree.Online: 39 * time.Second, tree.Offline: monitorTimeout} {
		inCluster(t, func(c *cluster) {
			c.addPod()
			time.Sleep(time.Hour)
			c.reports(status)
			c.watch()
			c.gates.Synced("shop", "web", nil)
			c.want(string(status)+", too early", wait-time.Second, "")
			c.want(string(status)+", in time", recheckInterval+monitorPollInterval+time.Second, "Member")
		}, web("web"))
	}
}

func TestGate_SlowMonitor(t *testing.T) {
	service := web("web")
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, spec.Prefix+"health-monitor-delay", "60")
	inCluster(t, func(c *cluster) {
		c.watch()
		c.addPod()
		c.reports(tree.Online)
		c.want("before three checks", 3*time.Minute, "")
		c.want("after them", 2*time.Minute, "Member")
		if len(c.events.Events) > 0 {
			t.Errorf("got the event %q about a healthy pod", <-c.events.Events)
		}
	}, service)
}
