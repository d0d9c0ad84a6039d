package week

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer"
	simulator "underlay/sandbox/openstack"
)

const (
	annotationPrefix = "loadbalancer.openstack.org/"
	idAnnotation     = annotationPrefix + "load-balancer-id"
)

func (c *cluster) createPlainService() outcome {
	return c.createService("http", 80, "TCP", c.withoutTLS(map[string]string{}))
}

// createGuestService shares the load balancer of the plain Service.
func (c *cluster) createGuestService() outcome {
	return c.createService("admin", 81, "TCP", c.withoutTLS(map[string]string{idAnnotation: c.service("http").Annotations[idAnnotation]}))
}

func (c *cluster) withoutTLS(annotations map[string]string) map[string]string {
	if c.model.BarbicanUnreachable {
		annotations[annotationPrefix+"default-tls-container-ref"] = "" // overrides cloud.conf
	}
	return annotations
}

// createTLSService uses the certificate of cloud.conf if there is one, and otherwise a Secret.
func (c *cluster) createTLSService() outcome {
	annotations := map[string]string{}
	if !c.model.BarbicanUnreachable {
		annotations[annotationPrefix+"tls-secrets"] = c.createTLSSecret().Name
	}
	return c.createService("https", 443, "TERMINATED_HTTPS", annotations)
}

// createService waits until the Service is ready, and has an address and a listener with the protocol.
func (c *cluster) createService(name string, port int32, protocol string, annotations map[string]string) outcome {
	kubetest.Create(c.t, c.api.CoreV1().Services(namespace), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Annotations: annotations},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster,
			Ports:                 []v1.ServicePort{{Name: name, Protocol: v1.ProtocolTCP, Port: port, NodePort: 30000 + port}},
		},
	})
	return await(func() string { return c.pendingService(name, protocol) })
}

// pendingService returns what the Service still lacks, or "".
func (c *cluster) pendingService(name, protocol string) string {
	service := c.service(name)
	isListener := func(l simulator.ListenerState) bool {
		return l.Port == int(service.Spec.Ports[0].Port) && l.Protocol == protocol
	}
	switch ready := meta.FindStatusCondition(service.Status.Conditions, loadbalancer.ConditionReady); {
	case ready != nil && ready.Status != metav1.ConditionTrue:
		return ready.Reason
	case len(service.Status.LoadBalancer.Ingress) == 0:
		return "no address"
	case !slices.ContainsFunc(c.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return slices.ContainsFunc(b.Listeners, isListener) }):
		return "no " + protocol + " listener"
	}
	return ""
}

func (c *cluster) service(name string) *v1.Service {
	return kubetest.Get(c.t, c.api.CoreV1().Services(namespace), name)
}

// replaceSharedBalancer waits until a new load balancer serves the owner and its guest at their old address.
func (c *cluster) replaceSharedBalancer() outcome {
	before, count := c.service("http"), len(c.cloud.LoadBalancers())
	isOld := func(b simulator.LoadBalancerState) bool { return b.ID == before.Annotations[idAnnotation] }
	hasMoved := func(name string) bool {
		return !equality.Semantic.DeepEqual(c.service(name).Status.LoadBalancer, before.Status.LoadBalancer)
	}
	kubetest.Update(c.t, c.api.CoreV1().Services(namespace), "http", func(s *v1.Service) { s.Annotations[annotationPrefix+"replace"] = c.day })
	return await(func() string {
		switch balancers := c.cloud.LoadBalancers(); {
		case len(balancers) != count || slices.ContainsFunc(balancers, isOld):
			return "not replaced"
		case hasMoved("http") || hasMoved("admin"):
			return "address changed"
		}
		return cmp.Or(c.pendingService("http", "TCP"), c.pendingService("admin", "TCP"), c.pendingNodeChange())
	})
}

func (c *cluster) createTLSSecret() *v1.Secret {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(c.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.example"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 3, 0)}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(c.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(c.t, err)
	return kubetest.Create(c.t, c.api.CoreV1().Secrets(namespace), &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "certificate"}, Type: v1.SecretTypeTLS,
		Data: map[string][]byte{
			v1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
			v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		},
	})
}

// deleteServices deletes the owner of the shared load balancer before its guest.
func (c *cluster) deleteServices() outcome {
	services := c.api.CoreV1().Services(namespace)
	var all []outcome
	for _, name := range []string{"https", "http", "admin"} {
		must(c.t, services.Delete(c.t.Context(), name, metav1.DeleteOptions{}))
		all = append(all, await(func() string {
			if _, err := services.Get(c.t.Context(), name, metav1.GetOptions{}); err == nil {
				return "finalizer not removed"
			}
			return ""
		}))
	}
	return combine(all)
}
