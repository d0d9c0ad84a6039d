package alerts

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	events "k8s.io/client-go/tools/record"
	nodecontroller "k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	servicecontroller "k8s.io/cloud-provider/controllers/service"
	_ "k8s.io/component-base/metrics/prometheus/clientgo/leaderelection" // leader_election_master_status
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register" // the feature gates of the route controller

	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/cloudprovider"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

const monitorPeriod = 5 * time.Second

// startManager starts a cloud controller manager with the access rules of an earlier release, three Nodes and a Service.
func (c *cluster) startManager(standby bool) {
	c.api = kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}})
	for i := range c.servers {
		c.addNode(i)
	}
	if c.clusterCIDR == "" {
		c.storeFormerRoutes()
	}
	cfg, options := c.configure("test/week/testdata/access-rules-0.5.0.json", "test/week/testdata/access-rules-tls-0.5.0.json")
	client, err := openstack.New(cfg.Global, options)
	must(c.t, err)
	provider, err := cloudprovider.New(cfg, client, c.api, &events.FakeRecorder{}, cloudprovider.Options{
		Routes:      cloudprovider.RouteFlags{ConfigureCloudRoutes: true, ClusterCIDR: c.clusterCIDR},
		ClusterName: "kubernetes", DeletionBrake: 25, MonitorPeriod: monitorPeriod,
	})
	must(c.t, err)
	const lease = "cloud-controller-manager"
	lock, err := resourcelock.New(resourcelock.LeasesResourceLock, metav1.NamespaceSystem, lease, nil, c.api.CoordinationV1(), resourcelock.ResourceLockConfig{Identity: "pod"})
	must(c.t, err)
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name: lease, Lock: lock, LeaseDuration: 3 * time.Hour, RenewDeadline: 2 * time.Hour, RetryPeriod: time.Hour,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(ctx context.Context) { c.runControllers(ctx, provider) }, OnStoppedLeading: func() {}},
	})
	must(c.t, err)
	if !standby {
		go elector.Run(c.t.Context())
	}
	c.addService("web", nil)
}

func (c *cluster) runControllers(ctx context.Context, provider *cloudprovider.Provider) {
	provider.Initialize(nil, ctx.Done())
	factory := informers.NewSharedInformerFactory(c.api, 0)
	provider.SetInformers(factory)
	nodes, metrics := factory.Core().V1().Nodes(), controllersmetrics.NewControllerManagerMetrics("alerts")
	initializer, err := nodecontroller.NewCloudNodeController(nodes, c.api, provider, 5*time.Minute, 1, 1)
	must(c.t, err)
	lifecycle, err := nodelifecycle.NewCloudNodeLifecycleController(nodes, c.api, provider, monitorPeriod, 1)
	must(c.t, err)
	if c.clusterCIDR != "" {
		routeController, err := provider.RouteController(c.api, nodes)
		must(c.t, err)
		go routeController.Run(ctx, 10*time.Second, metrics)
	}
	services, err := servicecontroller.New(provider, c.api, kubetest.LateServices(factory.Core().V1().Services()), nodes, "kubernetes", utilfeature.DefaultFeatureGate)
	must(c.t, err)
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	go initializer.RunWithContext(ctx, metrics)
	go lifecycle.Run(ctx, metrics)
	services.Run(ctx, 10, metrics)
}

// storeFormerRoutes fills the ledger as a controller manager with pod routes has left it.
func (c *cluster) storeFormerRoutes() {
	var former []neutron.Route
	for i, server := range c.servers {
		former = append(former, neutron.Route{Destination: fmt.Sprintf("10.244.%d.0/24", i), NextHop: server.Addresses[0]})
	}
	must(c.t, routes.NewConfigMapLedger(c.api).Save(c.t.Context(), former))
}

// setPods gives the Service shop/NAME a selector, and a ready pod if ready is true. Its other pods are Pending.
func (c *cluster) setPods(name string, ready bool, pending int) {
	selector := map[string]string{"app": name}
	kubetest.Update(c.t, c.api.CoreV1().Services("shop"), name, func(s *v1.Service) { s.Spec.Selector = selector })
	for i := range pending {
		kubetest.Create(c.t, c.api.CoreV1().Pods("shop"), &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint(name, "-", i), Labels: selector}, Status: v1.PodStatus{Phase: v1.PodPending},
		})
	}
	slice := &discovery.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint(name, "-", ready), Labels: map[string]string{discovery.LabelServiceName: name}}}
	if ready {
		slice.Endpoints = []discovery.Endpoint{{Addresses: []string{"10.244.0.5"}}}
	}
	kubetest.Create(c.t, c.api.DiscoveryV1().EndpointSlices("shop"), slice)
}

func (c *cluster) addNode(i int) {
	kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.NewNode(fmt.Sprint("node-", i), fmt.Sprintf("10.244.%d.0/24", i)))
}

func (c *cluster) deleteNode(name string) {
	must(c.t, c.api.CoreV1().Nodes().Delete(c.t.Context(), name, metav1.DeleteOptions{}))
}

func (c *cluster) addService(name string, annotations map[string]string) {
	kubetest.Create(c.t, c.api.CoreV1().Services("shop"), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Annotations: annotations},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster,
			Ports:                 []v1.ServicePort{{Name: "https", Protocol: v1.ProtocolTCP, Port: 443, NodePort: 30000 + int32(name[0])}},
		},
	})
}

// addTLSService creates the Service shop/api and its Secret.
func (c *cluster) addTLSService(validFor time.Duration) {
	kubetest.Create(c.t, c.api.CoreV1().Secrets("shop"), &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "tls"}, Type: v1.SecretTypeTLS, Data: c.newCertificate(validFor),
	})
	c.addService("api", map[string]string{"loadbalancer.openstack.org/tls-secrets": "tls"})
}

func (c *cluster) newCertificate(validFor time.Duration) map[string][]byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(c.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"shop.example"}}
	template.NotBefore, template.NotAfter = time.Now().Add(-c.certificateAge), time.Now().Add(validFor)
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(c.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(c.t, err)
	return map[string][]byte{
		v1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
		v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}
}
