package loadbalancer_test

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// These tests count the connections that a Service loses while its nodes join, reboot, fail or are replaced. They see only
// the Kubernetes API and the simulated cloud, so they also run on older releases. To run one row, or all of an operation:
//
//	go test ./pkg/loadbalancer -v -run Upkeep_Small/hang/30/ovn/Cluster/unchecked/default
//	go test ./pkg/loadbalancer -v -run Upkeep_Large/swap-group
//
// docs/developing/performance.md describes the model.

var updateUpkeep = flag.Bool("update", false, "record the results of the Upkeep tests in "+upkeepGolden)

const (
	upkeepGolden = "testdata/upkeep.txt"
	// upkeepBaseline has the results of release 0.9.0. After a change of the model, copy these tests and their testdata
	// into a checkout of that release, run them with -update, and take the golden table from there.
	upkeepBaseline = "testdata/upkeep-0.9.0.txt"
)

var upkeepPace = simulator.LoadBalancerPace{
	Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second, Parts: 5 * time.Second, Member: time.Second,
}

var upkeepLatency = simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: 350 * time.Millisecond}

func TestUpkeep_SmallClusters(t *testing.T) {
	skip.Slow(t)
	checkUpkeep(t, upkeepRows(3, 30))
}

func TestUpkeep_LargeCluster(t *testing.T) {
	skip.Large(t)
	checkUpkeep(t, upkeepRows(200))
}

func checkUpkeep(t *testing.T, rows []upkeepRow) {
	klog.SetLogger(logr.Discard()) // -v shows the figures, which the log would bury
	golden, old := readUpkeepTable(t, upkeepGolden), readUpkeepTable(t, upkeepBaseline)
	for _, row := range rows {
		t.Run(row.String(), func(t *testing.T) {
			got := measureUpkeep(t, row)
			t.Log(got)
			if want, found := golden[row.String()]; *updateUpkeep {
				golden[row.String()] = got
			} else if !found || got.exceeds(want, upkeepGoldenSlack) || want.exceeds(got, upkeepGoldenSlack) {
				t.Errorf("got %s; want %s; if the change is intended, run with -update", got, want)
			}
			checkUpkeepTargets(t, row, got, old)
		})
	}
	if *updateUpkeep {
		golden.write(t, upkeepGolden)
	}
}

func measureUpkeep(t *testing.T, row upkeepRow) (result upkeepResult) {
	inBubble(t, func(t *testing.T) {
		c := newUpkeepCluster(t, row)
		defer func() {
			if c.process != nil {
				c.process.end()
			}
		}()
		if row.operation.prepare == nil {
			c.serveInThreeZones()
		} else {
			row.operation.prepare(c)
		}
		c.client.counts = upkeepCounts{}
		c.diagnosis.next = time.Now().Add(upkeepDiagnosisPeriod / 2)
		row.operation.run(c)
		c.wait(row.operation.aftermath())
		result = c.client.counts.result()
		c.diagnose()
	})
	return result
}

func newUpkeepCluster(t *testing.T, row upkeepRow) *upkeepCluster {
	conf := []string{"manage-security-groups=true", "lb-provider=" + row.provider(), fmt.Sprint("create-monitor=", row.monitor)}
	if row.allNodes {
		conf = append(conf, "max-member-nodes=0")
	}
	f := newFixture(t, 0, configured(conf...))
	f.cloud.SetLatency(upkeepLatency)
	f.cloud.SetLoadBalancerPace(upkeepPace)
	if err := f.kube.Tracker().Add(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: clusterUID}}); err != nil {
		t.Fatal(err)
	}
	acceptEvent := func(kubetesting.Action) (bool, runtime.Object, error) { return true, &v1.Event{}, nil }
	f.kube.PrependReactor("create", "events", acceptEvent)
	f.kube.PrependReactor("patch", "events", acceptEvent)
	return &upkeepCluster{
		fixture: f, row: row, byAddress: map[string]*upkeepNode{}, agenda: map[int64][]func(){},
		deployment: upkeepDeployment{replicas: max(row.nodes/5, 2)},
		client:     upkeepClient{answers: map[string]bool{}},
	}
}

// createService starts the controller, and returns when the Service web has served its clients for a minute.
func (c *upkeepCluster) createService() {
	pass(time.Hour) // no node is new any more
	c.process = c.start()
	c.wait(upkeepPodStart)
	c.service("web", func(s *v1.Service) {
		if !c.row.local {
			return
		}
		s.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyLocal
		if !c.row.monitor && !c.row.ovn { // this Service would get a monitor by default
			s.Annotations[prefix+"enable-health-monitor"] = "false"
		}
	})
	c.waitUntil(func() bool { return len(c.get("web").Status.LoadBalancer.Ingress) > 0 })
	c.client.balancerID, c.client.groupID = c.balancer("web").ID, c.groupsOfServices()[0].ID
	c.cloud.SetLoadBalancerOpenConnections(c.client.balancerID, c.row.nodes)
	c.readPorts()
	c.readPool()
	c.wait(time.Minute)
	if hasMonitor := c.client.monitor != nil; hasMonitor != c.row.monitor {
		c.t.Fatalf("the pool has a monitor: got %t, want %t", hasMonitor, c.row.monitor)
	}
}
