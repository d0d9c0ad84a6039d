package alerts

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/confwatch"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// scenario is the life of one process.
type scenario struct {
	job     string
	standby bool
	// fromStart starts before the process, and never ends.
	fromStart cause
	// cause starts at the minute begins, and returns what ends it after lasts minutes (default: duration).
	cause cause
	lasts int
	// want are the alerts, with some of their labels, that fire after within minutes (default: 30), until the cause ends.
	want   []string
	within int
	// also matches the names of other alerts that may fire meanwhile.
	also string
}

type cause func(*cluster) (end func())

func (s scenario) ends() int    { return begins + cmp.Or(s.lasts, duration) }
func (s scenario) minutes() int { return s.ends() + recovery }

func (s scenario) play(c *cluster) {
	if s.fromStart != nil {
		s.fromStart(c)
	}
	if s.job == manager {
		c.startManager(s.standby)
	} else {
		c.startDriver()
	}
	ended := time.After(time.Duration(s.ends()) * time.Minute)
	sleep(begins)
	if end := s.cause(c); end != nil {
		<-ended
		end()
	}
}

const (
	year = 365 * 24 * time.Hour

	unreachable = "UnderlayCloudUnreachable{}"
	refused     = "UnderlayCredentialsRefused{}"
	dataClaim   = "PersistentVolumeClaim shop/data"
)

func failing(service string) []string {
	return []string{fmt.Sprintf("UnderlayOpenStackRequestsFailing{openstack_service=%q}", service)}
}

func stuck(rpc, object string) []string {
	return []string{fmt.Sprintf("UnderlayVolumesNeedSomebody{rpc=%q,object=%q}", rpc, object)}
}

var scenarios = map[string]scenario{
	"standby":         {job: manager, standby: true, lasts: 9 * 60, cause: func(*cluster) func() { return nil }},
	"healthy manager": {job: manager, lasts: 9 * 60, cause: healthyManager},
	"healthy driver":  {job: driver, lasts: 9 * 60, cause: healthyDriver},

	"cloud down": {
		job: manager, cause: outage(503, "identity", "compute", "network", "load-balancer"),
		want: []string{unreachable}, also: "UnderlayOpenStackRequestsFailing",
	},
	"Octavia down":     {job: manager, cause: outage(503, "load-balancer"), want: failing("Octavia")},
	"Octavia hangs":    {job: manager, cause: outage(hangs, "load-balancer"), want: failing("Octavia")},
	"Octavia forbids":  {job: manager, cause: outage(403, "load-balancer"), want: failing("Octavia")},
	"Neutron down":     {job: manager, cause: outage(502, "network"), want: failing("Neutron")},
	"Neutron hangs":    {job: manager, cause: outage(hangs, "network"), want: failing("Neutron")},
	"Nova down":        {job: manager, cause: outage(500, "compute"), want: failing("Nova")},
	"Nova hangs":       {job: manager, cause: outage(hangs, "compute"), want: failing("Nova")},
	"Cinder down":      {job: driver, cause: outage(500, "volume"), want: failing("Cinder")},
	"Cinder hangs":     {job: driver, cause: outage(hangs, "volume"), want: failing("Cinder"), also: "UnderlayCloudUnreachable"},
	"manager rejected": {job: manager, cause: deleteCredential, want: []string{refused}},
	"driver rejected":  {job: driver, cause: deleteCredential, want: []string{refused}},
	"token rejected":   {job: driver, cause: outage(401, "volume"), want: []string{refused}},
	"Keystone down": {job: manager, want: failing("Keystone"), also: "UnderlayCloudUnreachable", cause: func(c *cluster) func() {
		defer c.cloud.ExpireTokens()
		return outage(503, "identity")(c)
	}},
	"Barbican down": {job: manager, want: failing("Barbican"), also: "UnderlayServiceNotReady", cause: func(c *cluster) func() {
		defer c.addTLSService(year)
		return outage(503, "key-manager")(c)
	}},
	"unused Barbican down":  {job: manager, fromStart: outage(503, "key-manager"), cause: func(*cluster) func() { return nil }},
	"unused Barbican hangs": {job: manager, fromStart: outage(hangs, "key-manager"), cause: func(*cluster) func() { return nil }},

	"node without a server": {job: manager, want: []string{`UnderlayNodeUninitialized{node="node-3"}`}, also: "UnderlayRoutesMissing", cause: func(c *cluster) func() {
		c.addNode(3)
		return func() { c.cloud.Boot("node-3") }
	}},
	"servers disappear": {job: manager, want: []string{"UnderlayNodesKept{}"}, also: "UnderlayRoutesMissing|UnderlayServiceNotReady", cause: func(c *cluster) func() {
		c.servers = append(c.servers, c.cloud.Boot("node-3")) // the brake tolerates three
		c.addNode(3)
		sleep(2)
		for _, server := range c.servers {
			c.cloud.DeleteServer(server.ID)
			kubetest.Update(c.t, c.api.CoreV1().Nodes(), server.Name, func(n *v1.Node) {
				n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionUnknown}}
			})
		}
		return func() {
			for _, server := range c.servers {
				c.deleteNode(server.Name)
			}
			c.cloud.Boot("node-4")
			c.addNode(4)
		}
	}},
	"route limit": {job: manager, want: []string{"UnderlayRouteLimitReached{}", "UnderlayRoutesMissing{}"}, cause: func(c *cluster) func() {
		for i := len(c.servers); i <= maxRoutes; i++ {
			c.cloud.Boot(fmt.Sprint("node-", i))
			c.addNode(i)
		}
		return func() { c.deleteNode("node-0") }
	}},
	"conflicting route": {job: manager, want: []string{"UnderlayRoutesContested{}"}, cause: func(c *cluster) func() {
		c.cloud.SetPortFixedIPs(c.cloud.AddPort(simulator.PortSpec{NetworkID: c.cloud.Nodes.ID}), "10.0.9.9")
		routes := c.cloud.Router(c.cloud.RouterID).Routes
		c.cloud.SetRoutes(c.cloud.RouterID, append(routes, simulator.RouteState{Destination: "10.244.0.0/24", NextHop: "10.0.9.9"}))
		return func() { c.cloud.SetRoutes(c.cloud.RouterID, routes) }
	}},
	"provisioner runs twice": {
		job: manager, within: 50, want: []string{"UnderlayRoutesRemoved{}", "UnderlayAddressPairsRemoved{}", "UnderlaySecurityGroupsRemoved{}"},
		cause: func(c *cluster) func() {
			c.runProvisioner()
			sleep(35)
			c.runProvisioner()
			return nil
		},
	},

	"load balancer quota": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="api"}`}, cause: func(c *cluster) func() {
		c.cloud.SetLoadBalancerQuota(c.cloud.ProjectID(), "load_balancer", 1)
		c.addService("api", nil)
		return func() { c.cloud.SetLoadBalancerQuota(c.cloud.ProjectID(), "load_balancer", -1) }
	}},
	"load balancer in ERROR": {job: manager, want: []string{"UnderlayLoadBalancersFailed{}"}, within: 35, also: "UnderlayServiceNotReady", cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.AddFault(simulator.Fault{Match: "DELETE *", Status: 409})
		c.cloud.SetLoadBalancerStatus(id, "ERROR")
		return func() {
			c.cloud.SetLoadBalancerStatus(id, "ACTIVE")
			c.cloud.ClearFaults()
		}
	}},
	"no healthy member": {job: manager, want: []string{`UnderlayLoadBalancersWithoutMembers{namespace="shop",service="web"}`}, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.SetLoadBalancerOperatingStatus(id, "ERROR")
		return func() { c.cloud.SetLoadBalancerOperatingStatus(id, "ONLINE") }
	}},
	"disabled load balancer": {job: manager, want: []string{`UnderlayServiceOffline{namespace="shop",service="web"}`}, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": false})
		return func() { c.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": true}) }
	}},
	"load balancer stuck": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="web"}`}, within: 45, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.SetLoadBalancerStatus(id, "PENDING_UPDATE")
		return func() { c.cloud.SetLoadBalancerStatus(id, "ACTIVE") }
	}},
	"finalizer rejected": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="api"}`}, cause: func(c *cluster) func() {
		var repaired atomic.Bool
		c.api.(*fake.Clientset).PrependReactor("patch", "services", func(clienttesting.Action) (bool, runtime.Object, error) {
			return !repaired.Load(), nil, errors.New("failed calling webhook")
		})
		c.addService("api", nil)
		return func() { repaired.Store(true) }
	}},
	"scaled to zero": {job: manager, cause: func(c *cluster) func() {
		kubetest.Create(c.t, c.api.DiscoveryV1().EndpointSlices("shop"), &discovery.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"}},
		})
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.SetLoadBalancerOperatingStatus(id, "ERROR")
		return func() { c.cloud.SetLoadBalancerOperatingStatus(id, "ONLINE") }
	}},
	"manager's cloud.conf invalid": {job: manager, cause: breakCloudConf, want: []string{"UnderlayCloudConfInvalid{}"}},
	"driver's cloud.conf invalid":  {job: driver, cause: breakCloudConf, want: []string{"UnderlayCloudConfInvalid{}"}},
	"orphan": {job: manager, want: []string{`UnderlayOrphans{kind="load_balancer"}`}, within: 65, lasts: 70, cause: func(c *cluster) func() {
		web := c.cloud.LoadBalancers()[0]
		orphan := c.cloud.AddLoadBalancer(simulator.Attributes{
			"name": strings.ReplaceAll(web.Name, "web", "old"), "vip_subnet_id": c.cloud.Nodes.SubnetIDs[0],
			"tags": strings.Split(strings.ReplaceAll(strings.Join(web.Tags, "\n"), "web", "old"), "\n"),
		})
		return func() { c.cloud.DeleteLoadBalancer(orphan.ID) }
	}},
	"certificate expires": {job: manager, want: []string{`UnderlayCertificateExpires{namespace="shop",service="api",secret="tls"}`}, cause: func(c *cluster) func() {
		c.addTLSService(12 * time.Hour)
		return func() {
			kubetest.Update(c.t, c.api.CoreV1().Secrets("shop"), "tls", func(s *v1.Secret) { s.Data = c.newCertificate(year) })
		}
	}},

	"attachment stuck": {job: driver, want: stuck("ControllerPublishVolume", dataClaim), cause: func(c *cluster) func() {
		id := c.createVolume("data")
		c.cloud.SetVolumePace(simulator.VolumePace{Attach: 2 * duration * time.Minute}) // the volume is reserved for the first half
		go c.attach(id, 0)
		sleep(1)
		c.cloud.SetVolumePace(simulator.VolumePace{})
		c.runJobs(10) // other attachments succeed
		return nil
	}},
	"server locked": {job: driver, want: stuck("ControllerUnpublishVolume", dataClaim), cause: func(c *cluster) func() {
		id := c.createVolume("data")
		c.attach(id, 0)
		c.cloud.SetServerLocked(c.servers[0].ID, true)
		go c.detach(id, 0)
		return func() { c.cloud.SetServerLocked(c.servers[0].ID, false) }
	}},
	"Nova down for attachments": {job: driver, want: failing("Nova"), also: "UnderlayVolumesNeedSomebody", cause: func(c *cluster) func() {
		end := outage(503, "compute")(c)
		go c.attach(c.createVolume("data"), 0)
		return end
	}},
	"volume quota": {job: driver, want: stuck("CreateVolume", dataClaim), cause: func(c *cluster) func() {
		c.cloud.SetVolumeQuota(c.cloud.ProjectID(), "volumes", 0)
		go c.createVolume("data")
		return func() { c.cloud.SetVolumeQuota(c.cloud.ProjectID(), "volumes", -1) }
	}},
	"snapshot quota, changing objects": {job: driver, want: stuck("CreateSnapshot", ""), cause: func(c *cluster) func() {
		id := c.createVolume("data")
		c.cloud.SetVolumeQuota(c.cloud.ProjectID(), "snapshots", 0)
		for minute := range duration {
			name := fmt.Sprint("nightly-", minute/5)
			call(c.driver.CreateSnapshot, &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: id, Parameters: map[string]string{
				"csi.storage.k8s.io/volumesnapshot/namespace": "shop", "csi.storage.k8s.io/volumesnapshot/name": name,
			}})
			sleep(1)
		}
		return nil
	}},
	"creation stuck": {job: driver, want: stuck("CreateVolume", dataClaim), cause: func(c *cluster) func() {
		c.cloud.SetVolumePace(simulator.VolumePace{Create: duration * time.Minute})
		c.createVolume("data")
		return nil
	}},
	"invalid request": {job: driver, want: stuck("CreateVolume", ""), cause: func(c *cluster) func() {
		for range duration / 5 {
			call(c.driver.CreateVolume, &csi.CreateVolumeRequest{Name: "pvc-data"})
			sleep(5)
		}
		return nil
	}},
	"no backup service": {job: driver, want: stuck("CreateSnapshot", "VolumeSnapshot shop/monday"), also: "UnderlayOpenStackRequestsFailing", cause: func(c *cluster) func() {
		c.cloud.AddFault(simulator.Fault{Match: "POST */backups", Status: 503})
		go c.snapshot("backup", "monday", c.createVolume("data"))
		return c.cloud.ClearFaults
	}},
	"backup stuck": {job: driver, want: stuck("CreateSnapshot", "VolumeSnapshot shop/monday"), within: 110, lasts: 120, cause: func(c *cluster) func() {
		c.cloud.SetVolumePace(simulator.VolumePace{Backup: 2 * time.Hour})
		c.snapshot("backup", "monday", c.createVolume("data"))
		return nil
	}},
	"deletion fails": {job: driver, want: stuck("DeleteVolume", dataClaim), cause: func(c *cluster) func() {
		id := c.createVolume("data")
		c.cloud.FailNextVolumeWork(simulator.DeleteVolume, "the backend is offline")
		go c.deleteVolume(id)
		return func() { c.cloud.SetVolumeStatus(id, "error") }
	}},
}

func outage(status int, services ...string) cause {
	return func(c *cluster) func() {
		for _, service := range services {
			c.outages.Store(service, status)
		}
		return c.outages.Clear
	}
}

func deleteCredential(c *cluster) func() {
	c.cloud.DeleteApplicationCredential(c.credentialID)
	return c.rotateCredential
}

func breakCloudConf(c *cluster) func() {
	var corrected atomic.Bool
	go confwatch.Watch{Read: func() confwatch.Edit {
		if corrected.Load() {
			return confwatch.Edit{Warnings: []string{"cloud.conf:7"}} // a warning does not prevent a start
		}
		return confwatch.Edit{Errors: []string{"cloud.conf:7"}}
	}}.Run(c.t.Context())
	return func() { corrected.Store(true) }
}

// runProvisioner removes the routes, the address pairs and the rules of the managed security groups.
func (c *cluster) runProvisioner() {
	c.cloud.SetRoutes(c.cloud.RouterID, nil)
	for _, port := range c.cloud.Ports() {
		c.cloud.SetAddressPairs(port.ID)
	}
	client := cloudtest.Client(c.t, c.cloud, openstack.New, openstack.Options{})
	for _, group := range c.cloud.SecurityGroups() {
		for _, rule := range group.Rules {
			if group.Name != "default" {
				_ = client.DeleteRule(c.t.Context(), rule.ID) // fails for Octavia's own groups
			}
		}
	}
}

// briefFaults are those that need no operator: a short outage, revoked tokens, and an hour of sporadic errors.
func (c *cluster) briefFaults() {
	end := outage(503, "identity", "compute", "network", "load-balancer", "volume")(c)
	sleep(7)
	end()
	sleep(30)
	c.cloud.AddFault(simulator.Fault{Match: "GET *", Every: 7, Status: 503})
	for range 12 {
		c.cloud.ExpireTokens()
		sleep(5)
	}
	c.cloud.ClearFaults()
	c.rotateCredential()
}

func healthyManager(c *cluster) func() {
	c.addTLSService(year)
	for i, old := range c.servers {
		c.cloud.Boot(fmt.Sprint("node-", i+3))
		c.addNode(i + 3)
		sleep(10)
		c.deleteNode(old.Name)
		c.cloud.DeleteServer(old.ID)
	}
	sleep(120)
	c.briefFaults()
	sleep(240)
	c.runProvisioner()
	return nil
}

func healthyDriver(c *cluster) func() {
	c.runJobs(12)
	data, logs := c.createVolume("data"), c.createVolume("logs")
	c.cloud.SetVolumePace(simulator.VolumePace{Backup: time.Hour})
	full := c.snapshot("backup", "monday", data)
	restored := claim("restored")
	restored.VolumeContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: full}}}
	began := time.Now()
	if retry(c, c.driver.CreateVolume, restored); time.Since(began) < time.Hour {
		c.t.Errorf("the restore took only %v", time.Since(began))
	}
	c.cloud.SetVolumePace(simulator.VolumePace{})

	// A PVC that exceeds the quota is deleted after a few minutes.
	huge := claim("huge")
	huge.CapacityRange.RequiredBytes = 1 << 50
	for range 8 {
		call(c.driver.CreateVolume, huge)
		sleep(1)
	}

	// Deletions wait for the retention of an incremental backup and of a snapshot. The earlier access rules do not
	// allow incremental backups.
	c.accessRules = nil
	c.rotateCredential()
	sleep(65)
	full = c.snapshot("backup", "tuesday", logs)
	incremental, snapshot := c.snapshot("backup", "wednesday", logs), c.snapshot("snapshot", "hourly", data)
	go c.deleteSnapshot(full)
	go c.deleteVolume(data)
	sleep(120)
	if got := len(c.cloud.Backups()); got != 3 {
		c.t.Errorf("got %d backups, want the expired one to be kept", got)
	}
	c.briefFaults()
	c.deleteSnapshot(incremental)
	c.deleteSnapshot(snapshot)
	return nil
}
