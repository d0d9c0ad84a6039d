package alerts

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config/confwatch"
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
	// lingers is how many minutes longer than usual the alerts may last after the cause has ended.
	lingers int
	// also matches the names of other alerts that may fire meanwhile.
	also string
}

type cause func(*cluster) (end func())

func (s scenario) ends() int    { return begins + cmp.Or(s.lasts, duration) }
func (s scenario) minutes() int { return s.ends() + recovery + s.lingers }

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

	unreachable    = "UnderlayCloudUnreachable{}"
	refused        = "UnderlayCredentialsRefused{}"
	withoutMembers = "UnderlayLoadBalancersWithoutMembers"
	dataClaim      = "PersistentVolumeClaim shop/data"
)

func failing(service string) []string {
	return []string{fmt.Sprintf("UnderlayOpenStackRequestsFailing{openstack_service=%q}", service)}
}

func lost(reason string) []string {
	return []string{fmt.Sprintf("UnderlayTrafficOrDataLost{reason=%q}", reason)}
}

// down returns a critical alert for the Service shop/web.
func down(alert string) []string {
	return []string{alert + `{namespace="shop",service="web",severity="critical"}`}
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
	"route limit": {job: manager, want: []string{"UnderlayRouteLimitReached{}"}, cause: func(c *cluster) func() {
		for i := len(c.servers); i <= maxRoutes; i++ {
			c.cloud.Boot(fmt.Sprint("node-", i))
			c.addNode(i)
		}
		return func() { c.deleteNode("node-0") }
	}},
	"address pair limit": {job: manager, want: []string{"UnderlayRoutesMissing{}"}, cause: func(c *cluster) func() {
		port := c.cloud.Boot("node-3").PortIDs[0]
		var pairs []simulator.AddressPairState
		for i := range 10 {
			pairs = append(pairs, simulator.AddressPairState{IPAddress: fmt.Sprint("192.0.2.", i+1)})
		}
		c.cloud.SetAddressPairs(port, pairs...)
		c.addNode(3)
		return func() { c.cloud.SetAddressPairs(port) }
	}},
	"router disabled": {job: manager, want: []string{"UnderlayRoutesMissing{}"}, within: 12, cause: func(c *cluster) func() {
		c.cloud.SetRouterEnabled(c.cloud.RouterID, false)
		return func() { c.cloud.SetRouterEnabled(c.cloud.RouterID, true) }
	}},
	"conflicting route": {job: manager, want: []string{"UnderlayRoutesContested{}"}, cause: func(c *cluster) func() {
		c.cloud.SetPortFixedIPs(c.cloud.AddPort(simulator.PortSpec{NetworkID: c.cloud.Nodes.ID}), "10.0.9.9")
		routes := c.cloud.Router(c.cloud.RouterID).Routes
		c.cloud.SetRoutes(c.cloud.RouterID, append(routes, simulator.RouteState{Destination: "10.244.0.0/24", NextHop: "10.0.9.9"}))
		return func() { c.cloud.SetRoutes(c.cloud.RouterID, routes) }
	}},
	"provisioner runs": {
		job: manager, within: 15, lasts: harmWindow - 1, cause: func(c *cluster) func() { c.runProvisioner(); return nil },
		want: []string{"UnderlayRoutesRemoved{}", "UnderlayAddressPairsRemoved{}", "UnderlaySecurityGroupsRemoved{}"},
	},
	"provisioner runs repeatedly": {
		job: manager, within: 15, want: []string{"UnderlayRoutesRemoved{}", "UnderlayAddressPairsRemoved{}", "UnderlaySecurityGroupsRemoved{}"},
		cause: func(c *cluster) func() {
			for range 3 {
				c.runProvisioner()
				sleep(20)
			}
			return nil
		},
	},
	"pod routes turned off": {
		job: manager, want: lost("PodRoutesOff"), within: 6, lingers: harmWindow,
		fromStart: func(c *cluster) func() { c.clusterCIDR = ""; return nil },
		cause: func(c *cluster) func() {
			c.cloud.Boot("node-3")
			c.addNode(3)
			return func() { c.deleteNode("node-3") }
		},
	},

	"load balancer quota": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="api"}`}, cause: func(c *cluster) func() {
		c.cloud.SetLoadBalancerQuota(c.cloud.ProjectID(), "load_balancer", 1)
		c.addService("api", nil)
		return func() { c.cloud.SetLoadBalancerQuota(c.cloud.ProjectID(), "load_balancer", -1) }
	}},
	"load balancer in ERROR": {job: manager, want: []string{"UnderlayLoadBalancersFailed{}"}, within: 35, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.SetLoadBalancerOpenConnections(id, 3)
		c.cloud.SetLoadBalancerStatus(id, "ERROR")
		return func() { c.cloud.SetLoadBalancerStatus(id, "ACTIVE") }
	}},
	"no healthy member": {job: manager, want: down(withoutMembers), within: 9, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.SetLoadBalancerOperatingStatus(id, "ERROR")
		return func() { c.cloud.SetLoadBalancerOperatingStatus(id, "ONLINE") }
	}},
	"disabled load balancer": {job: manager, want: down("UnderlayServiceOffline"), within: 9, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": false})
		return func() { c.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": true}) }
	}},
	"load balancer stuck": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="web"}`}, within: 45, cause: func(c *cluster) func() {
		id := c.cloud.LoadBalancers()[0].ID
		c.cloud.SetLoadBalancerStatus(id, "PENDING_UPDATE")
		return func() { c.cloud.SetLoadBalancerStatus(id, "ACTIVE") }
	}},
	"status overwritten": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="web"}`}, cause: func(c *cluster) func() {
		var stopped atomic.Bool
		var running sync.WaitGroup
		running.Go(func() {
			for ; !stopped.Load(); time.Sleep(10 * time.Second) {
				kubetest.Update(c.t, c.api.CoreV1().Services("shop"), "web", func(s *v1.Service) {
					s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "192.168.77.10"}}
				})
			}
		})
		return func() { stopped.Store(true); running.Wait() }
	}},
	"finalizer rejected": {job: manager, want: []string{`UnderlayServiceNotReady{namespace="shop",service="api"}`}, cause: func(c *cluster) func() {
		var repaired atomic.Bool
		c.api.(*fake.Clientset).PrependReactor("patch", "services", func(clienttesting.Action) (bool, runtime.Object, error) {
			return !repaired.Load(), nil, errors.New("failed calling webhook")
		})
		c.addService("api", nil)
		return func() { repaired.Store(true) }
	}},
	"no pods": {job: manager, want: []string{`UnderlayServiceWithoutPods{namespace="shop",service="web",severity="info"}`}, cause: func(c *cluster) func() {
		c.setPods("web", false, 0)
		return func() { c.setPods("web", true, 0) }
	}},
	"pods are Pending": {job: manager, want: down(withoutMembers), within: 9, cause: func(c *cluster) func() {
		c.setPods("web", false, 2)
		return func() { c.setPods("web", true, 0) }
	}},
	"pods of a new Service are Pending": {job: manager, want: []string{`UnderlayLoadBalancersWithoutMembers{service="api",severity="warning"}`}, cause: func(c *cluster) func() {
		c.addService("api", nil)
		c.setPods("api", false, 2)
		return func() { c.setPods("api", true, 0) }
	}},
	"the new pods of a rollout crash": {
		job: manager, want: down(withoutMembers), within: 14, cause: podsFail(phase{endingPod, 5}, phase{state: crashingPod}),
	},
	"a deleted pod is replaced late": {
		job: manager, want: down(withoutMembers), within: 10, cause: podsFail(phase{minutes: 1}, phase{state: pendingPod}),
	},
	"the only pod is stuck terminating": {job: manager, want: down(withoutMembers), within: 9, cause: podsFail(phase{state: stuckPod})},
	"the only pod is evicted":           {job: manager, want: down(withoutMembers), within: 9, cause: podsFail(phase{state: evictedPod})},
	"pods crash after waking from zero and serving": {
		job: manager, want: down(withoutMembers), within: 25, cause: podsFail(phase{minutes: 8}, phase{readyPod, 8}, phase{state: crashingPod}),
	},
	"pods stay Pending after waking from zero": {
		job: manager, want: []string{withoutMembers + `{service="web",severity="warning"}`}, cause: podsFail(phase{minutes: 8}, phase{state: pendingPod}),
	},
	"a port stops beside a spare port": {job: manager, want: down(withoutMembers), within: 13, cause: func(c *cluster) func() {
		c.addSparePort()
		sleep(5)
		c.setNodePortAnswers(30000+'w', false)
		return func() {
			c.setNodePortAnswers(30000+'w', true)
			c.setNodePortAnswers(spareNodePort, true)
		}
	}},
	"amphora dies without capacity": {job: manager, want: down("UnderlayServiceDown"), within: 9, lingers: 60, cause: withoutCapacity(func(c *cluster, id string) {
		c.cloud.StartHealthManager()
		c.cloud.KillAmphora(id)
	})},
	"load balancer deleted without capacity": {job: manager, want: down("UnderlayServiceDown"), within: 9, lingers: 60, cause: withoutCapacity(func(c *cluster, id string) {
		c.cloud.DeleteLoadBalancer(id)
	})},
	"load balancer deleted": {job: manager, want: lost("LoadBalancerGone"), within: 9, lasts: harmWindow - 1, cause: func(c *cluster) func() {
		c.cloud.DeleteLoadBalancer(c.cloud.LoadBalancers()[0].ID)
		return nil
	}},
	"listener deleted repeatedly": {job: manager, want: lost("LoadBalancerRepairedRepeatedly"), within: 18, lingers: 10, cause: func(c *cluster) func() {
		for range duration / 5 {
			c.cloud.DeleteLoadBalancerPart(c.cloud.LoadBalancers()[0].Listeners[0].ID)
			sleep(5)
		}
		return nil
	}},
	"floating IP deleted": {
		job: manager, want: []string{`UnderlayServiceAddressChanged{namespace="shop",service="web",old_address!="",new_address!=""}`}, within: 5,
		cause: func(c *cluster) func() {
			address := func() string {
				return kubetest.Get(c.t, c.api.CoreV1().Services("shop"), "web").Status.LoadBalancer.Ingress[0].IP
			}
			must(c.t, c.cloud.Run(c.t, "openstack floating ip delete "+address()))
			c.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: c.cloud.External.ID, ProjectID: "another"}) // takes the address
			return func() {
				accepted := address()
				kubetest.Update(c.t, c.api.CoreV1().Services("shop"), "web", func(s *v1.Service) {
					s.Annotations["loadbalancer.openstack.org/load-balancer-ip"] = accepted
				})
			}
		},
	},
	"renewal rejected": {job: manager, want: []string{`UnderlayServiceNotReady{service="api",severity="warning"}`}, cause: func(c *cluster) func() {
		c.addTLSService(year)
		sleep(5)
		kubetest.Update(c.t, c.api.CoreV1().Secrets("shop"), "tls", func(s *v1.Secret) {
			s.Data[v1.TLSCertKey] = c.newCertificate(year)[v1.TLSCertKey]
		})
		return func() {
			kubetest.Update(c.t, c.api.CoreV1().Secrets("shop"), "tls", func(s *v1.Secret) { s.Data = c.newCertificate(year) })
		}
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
		c.certificateAge = 89 * 24 * time.Hour
		c.addTLSService(12 * time.Hour)
		return func() {
			kubetest.Update(c.t, c.api.CoreV1().Secrets("shop"), "tls", func(s *v1.Secret) { s.Data = c.newCertificate(year) })
		}
	}},
	"short certificate is not renewed": {
		job: manager, want: []string{`UnderlayCertificateExpires{service="api"}`}, within: 35, cause: func(c *cluster) func() {
			c.certificateAge = 19 * time.Hour // the last fifth of 24 hours begins 12 minutes later
			c.addTLSService(5 * time.Hour)
			return func() {
				kubetest.Update(c.t, c.api.CoreV1().Secrets("shop"), "tls", func(s *v1.Secret) { s.Data = c.newCertificate(year) })
			}
		},
	},

	"attachment stuck": {job: driver, want: stuck("ControllerPublishVolume", dataClaim), cause: func(c *cluster) func() {
		id := c.createVolume("data")
		c.cloud.SetVolumePace(simulator.VolumePace{Attach: 2 * duration * time.Minute}) // the volume is reserved for the first half
		go c.attach(id, 0)
		sleep(1)
		c.cloud.SetVolumePace(simulator.VolumePace{})
		c.runJobs(10) // other attachments succeed
		return nil
	}},
	"volume detached by hand": {job: driver, want: lost("VolumeDetachedExternally"), within: 16, lasts: harmWindow + 5, cause: func(c *cluster) func() {
		id := c.createVolume("data")
		c.attach(id, 0)
		must(c.t, c.cloud.Run(c.t, fmt.Sprintf("openstack server remove volume %s %s", c.servers[0].ID, id)))
		sleep(10) // until external-attacher lists the volumes
		retry(c, c.driver.ListVolumes, &csi.ListVolumesRequest{})
		c.attach(id, 0)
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

// withoutCapacity damages the load balancer of shop/web while Nova has no room for an amphora.
func withoutCapacity(damage func(c *cluster, id string)) cause {
	return func(c *cluster) func() {
		c.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		damage(c, c.cloud.LoadBalancers()[0].ID)
		return func() { c.cloud.SetAmphoraBootFault(simulator.NoBootFault) }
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
