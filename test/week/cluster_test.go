package week

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/testing/cloudmodel"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

const (
	clusterName   = "kubernetes"
	clusterID     = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	clusterCIDR   = "10.244.0.0/16"
	namespace     = "shop"
	encryptedType = "luks"

	// timeout is how long the test waits for one operation. It then records the failure and goes on.
	timeout = 30 * time.Minute
)

// volumePace applies except while backups are created, which takes backupTime.
var volumePace = simulator.VolumePace{
	Create: 3 * time.Second, Delete: 2 * time.Second, Attach: 3 * time.Second, Detach: 3 * time.Second, Snapshot: 2 * time.Second, Backup: 5 * time.Second,
}

// cluster is a Kubernetes cluster on one cloud model.
type cluster struct {
	t             *testing.T
	model         cloudmodel.Model
	cloud         *cloudtest.Cloud
	api           kubernetes.Interface
	managerFile   string
	managerConfig *config.Config
	driver        *controller.Service
	// nodes are the current ones, oldest first. nodesAdded counts deleted ones too.
	nodes      []node
	nodesAdded int

	recorder *recorder
	// initialObjects is what the project had before the cluster.
	initialObjects map[string]int
	day            string
	rows           []row
}

func newCluster(t *testing.T, model cloudmodel.Model, rules accessRules) *cluster {
	cloud := model.Build()
	cloud.SetVolumePace(volumePace)
	cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
	cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: encryptedType, Encrypted: true})
	cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix("0.0.0.0/0"), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
	cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix(clusterCIDR)})
	c := &cluster{
		t: t, model: model, cloud: cloud, recorder: &recorder{t: t, cloud: cloud.Cloud},
		api: kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: clusterID}}),
	}
	c.managerFile = c.newConfigFile(rules.manager, c.managerSettings()...)
	c.managerConfig = c.readConfig(c.managerFile)
	c.driver = c.newDriver(c.readConfig(c.newConfigFile(rules.driver)))
	if !model.OnShared {
		c.addStaticRoute()
	}
	c.initialObjects = c.countObjects()
	return c
}

func (c *cluster) beginDay(name string) {
	c.day = name
	sleepUntilNext(24 * time.Hour)
}

// step runs an action and adds its row. Steps begin at multiples of five minutes, so that a few seconds more or less in
// one do not shift the timers of the next.
func (c *cluster) step(name string, action func() outcome) {
	name = c.day + " " + name
	logf(c.t, "%s", name)
	result := action()
	sleepUntilNext(5 * time.Minute)
	c.rows = append(c.rows, row{name, result, c.recorder.finishStep()})
}

func sleepUntilNext(period time.Duration) {
	time.Sleep(time.Until(time.Now().Truncate(period).Add(period)))
	synctest.Wait()
}

// await polls until pending returns "". After the timeout, what it returns is the result.
func await(pending func() string) outcome {
	for began := time.Now(); ; time.Sleep(5 * time.Second) {
		synctest.Wait()
		switch reason := pending(); {
		case reason == "":
			return outcome{"ok", time.Since(began)}
		case time.Since(began) >= timeout:
			return outcome{"FAILED: " + reason, never}
		}
	}
}
