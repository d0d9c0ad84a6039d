package alerts

import (
	"maps"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// harmlessOperations are those in which no client loses a service that it should have. Each takes at most 40 minutes.
var harmlessOperations = map[string]func(*cluster){
	"a spare port with a monitor": func(c *cluster) { c.addSparePort() },
	"a new Service with a spare port": func(c *cluster) {
		c.setNodePortAnswers(spareNodePort, false)
		c.addService("api", nil)
		c.editService("api", enableMonitor, declareSparePort)
	},
	"a port is removed from the pods and then from the Service": func(c *cluster) {
		c.editService("web", enableMonitor, declareSparePort)
		sleep(10)
		c.setNodePortAnswers(spareNodePort, false)
		sleep(2)
		c.editService("web", func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:1] })
	},
	"a Service is created before its Deployment": func(c *cluster) {
		c.addService("api", nil)
		c.runPods("api", phase{minutes: 15}, phase{pendingPod, 15}, phase{readyPod, 0})
	},
	"a Service is deleted and applied again": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5})
		c.deleteService("web")
		sleep(3)
		c.addService("web", nil)
		c.runPods("web", phase{pendingPod, 12}, phase{readyPod, 0})
	},
	"a namespace with slow pods is deleted": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5}, phase{endingPod, 4})
		c.deleteService("web")
	},
	"an application wakes from zero": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5}, phase{minutes: 10}, phase{pendingPod, 12}, phase{readyPod, 0})
	},
	"an application with slow pods is scaled to zero": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5}, phase{endingPod, 12}, phase{})
	},
	"a Job behind a Service completes": func(c *cluster) { c.runPods("web", phase{readyPod, 5}, phase{completedPod, 0}) },
	"a monitor is enabled while the application is at zero": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5}, phase{minutes: 10})
		c.setNodePortAnswers(0, false)
		c.editService("web", enableMonitor)
	},
	"the selector moves to other ready pods": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5})
		c.editService("web", func(s *v1.Service) { s.Spec.Selector["track"] = "green" })
	},
	"the traffic policy becomes Local with one pod": func(c *cluster) {
		c.runPods("web", phase{readyPod, 5})
		for _, server := range c.servers[1:] {
			c.cloud.SetBackendAnswers(server.Addresses[0], 0, false)
		}
		c.editService("web", func(s *v1.Service) {
			s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
		})
	},
	"a new certificate for one day": func(c *cluster) { c.addTLSService(24 * time.Hour) },
	"a certificate for one hour is renewed in time": func(c *cluster) {
		c.addTLSService(time.Hour)
		sleep(40)
		kubetest.Update(c.t, c.api.CoreV1().Secrets("shop"), "tls", func(s *v1.Secret) { s.Data = c.newCertificate(time.Hour) })
	},
}

func init() {
	for name, operation := range harmlessOperations {
		scenarios[name] = scenario{job: manager, lasts: 40, cause: func(c *cluster) func() { operation(c); return nil }}
	}
}

func TestHarmlessOperationsRaiseNoCriticalAlert(t *testing.T) {
	needPromtool(t)
	for _, name := range slices.Sorted(maps.Keys(harmlessOperations)) {
		t.Run(name, func(t *testing.T) {
			minutes := scenarios[name].minutes()
			evaluate(t, manifestRules(t), []pod{{"", manager, record(t, name)}}, minutes,
				empty(minutes, `count_over_time(ALERTS{alertstate="firing",severity="critical"}[1d])`))
		})
	}
}

const spareNodePort = 31443

func enableMonitor(s *v1.Service) {
	metav1.SetMetaDataAnnotation(&s.ObjectMeta, "loadbalancer.openstack.org/enable-health-monitor", "true")
}

func declareSparePort(s *v1.Service) {
	s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: "spare", Protocol: v1.ProtocolTCP, Port: 15443, NodePort: spareNodePort})
}

// addSparePort gives the Service shop/web a health monitor, and a second port on which nothing listens.
func (c *cluster) addSparePort() {
	c.setNodePortAnswers(spareNodePort, false)
	c.editService("web", enableMonitor, declareSparePort)
}

// setNodePortAnswers sets whether the nodes pass health checks at a port, or at any port if it is 0.
func (c *cluster) setNodePortAnswers(port int, answers bool) {
	for _, server := range c.servers {
		c.cloud.SetBackendAnswers(server.Addresses[0], port, answers)
	}
}

func (c *cluster) editService(name string, edits ...func(*v1.Service)) {
	kubetest.Update(c.t, c.api.CoreV1().Services("shop"), name, func(s *v1.Service) {
		for _, edit := range edits {
			edit(s)
		}
	})
}

func (c *cluster) deleteService(name string) {
	must(c.t, c.api.CoreV1().Services("shop").Delete(c.t.Context(), name, metav1.DeleteOptions{}))
}
