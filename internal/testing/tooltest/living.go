package tooltest

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/connect"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer"
	simulator "underlay/sandbox/openstack"
)

// Living is a cluster of two nodes that lives in a tenant, with one Service.
type Living struct {
	*Tenant
	Kube  *fake.Clientset
	Stack *Stack
}

// NewLiving returns the cluster Blue, whose Service shop/web has no load balancer yet.
func NewLiving(t *testing.T) *Living {
	t.Helper()
	return newLiving(t, NewTenant(t, simulator.Options{}))
}

// NewBubbleLiving is NewLiving for tests in virtual time. Only the options of Target reach its cloud.
func NewBubbleLiving(t *testing.T) *Living {
	t.Helper()
	return newLiving(t, NewBubbleTenant(t, simulator.Options{}))
}

func newLiving(t *testing.T, tenant *Tenant) *Living {
	t.Helper()
	w := &Living{Tenant: tenant, Kube: kubetest.NewAPI()}
	w.Stack = w.AddStack("blue", "192.168.11.0/24", "10.244", 2)
	create := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	core, options := w.Kube.CoreV1(), metav1.CreateOptions{}
	_, err := core.Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: types.UID(Blue.UID)}}, options)
	create(err)
	for i, server := range w.Stack.Servers {
		cidr := []string{"10.244.0.0/24", "10.244.1.0/24"}[i]
		_, err := core.Nodes().Create(t.Context(), &v1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: server.Name},
			Spec:       v1.NodeSpec{ProviderID: "openstack:///" + server.ID, PodCIDR: cidr, PodCIDRs: []string{cidr}},
			Status: v1.NodeStatus{
				Addresses:  []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: server.Addresses[0]}},
				Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}},
			},
		}, options)
		create(err)
	}
	_, err = core.Services("shop").Create(t.Context(), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", UID: "5d8c5c1e-8f1e-4a39-9a56-000000000001"},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster,
			Ports: []v1.ServicePort{
				{Name: "http", Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30080, TargetPort: intstr.FromInt32(8080)},
				{Name: "https", Protocol: v1.ProtocolTCP, Port: 443, NodePort: 30443, TargetPort: intstr.FromInt32(8443)},
			},
		},
	}, options)
	create(err)
	return w
}

// Target returns the options with which a command reaches the cluster and its cloud.
func (w *Living) Target() connect.Options {
	return connect.Options{
		CloudConfig: w.Conf, Kubeconfig: "the test's own", ClusterName: Blue.Name,
		ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, ConfigureRoutes: new(true),
		Dial:      func(string) (kubernetes.Interface, error) { return w.Kube, nil },
		Transport: w.Transport,
	}
}

// Serve does what the controller manager would.
func (w *Living) Serve() {
	w.T.Helper()
	s, err := w.Target().Read(w.T.Context())
	if err != nil {
		w.T.Fatal(err)
	}
	controller := loadbalancer.New(s.Cloud, w.Kube,
		func(context.Context) (string, error) { return s.UID, nil },
		func() []*v1.Node { return s.Nodes }, func() []*v1.Service { return s.Services },
		loadbalancer.Options{Config: s.Config.LoadBalancer, ClusterName: Blue.Name})
	status, err := controller.EnsureLoadBalancer(w.T.Context(), Blue.Name, s.Services[0], s.Nodes)
	if err != nil {
		w.T.Fatal(err)
	}
	service, err := w.Kube.CoreV1().Services("shop").Get(w.T.Context(), "web", metav1.GetOptions{})
	if err != nil {
		w.T.Fatal(err)
	}
	service.Status.LoadBalancer = *status
	if _, err := w.Kube.CoreV1().Services("shop").UpdateStatus(w.T.Context(), service, metav1.UpdateOptions{}); err != nil {
		w.T.Fatal(err)
	}
}

// Edit changes the Service as a user does.
func (w *Living) Edit(change func(*v1.Service)) {
	w.T.Helper()
	services := w.Kube.CoreV1().Services("shop")
	service, err := services.Get(w.T.Context(), "web", metav1.GetOptions{})
	if err != nil {
		w.T.Fatal(err)
	}
	change(service)
	if _, err := services.Update(w.T.Context(), service, metav1.UpdateOptions{}); err != nil {
		w.T.Fatal(err)
	}
}

// CreateService adds a Service of the type LoadBalancer to the namespace shop.
func (w *Living) CreateService(name string, change func(*v1.Service)) {
	w.T.Helper()
	s := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer}}
	change(s)
	if _, err := w.Kube.CoreV1().Services("shop").Create(w.T.Context(), s, metav1.CreateOptions{}); err != nil {
		w.T.Fatal(err)
	}
}

// WithOrphans is a cluster whose Service shop/web exists, while shop/old had a load balancer and shop/guest shared one.
func WithOrphans(t *testing.T) (w *Living, web simulator.LoadBalancerState) {
	t.Helper()
	w = NewLiving(t)
	return w, w.AddOrphans()
}

// AddOrphans adds the objects of WithOrphans, and returns the load balancer of shop/web.
func (w *Living) AddOrphans() (web simulator.LoadBalancerState) {
	web = w.Service(w.Stack, Blue, "web")
	w.Share(web.ID, "kube_service_blue_shop_guest", 81)
	w.Service(w.Stack, Blue, "old")
	w.Service(w.Stack, Green, "theirs")
	w.Certificate("web")
	w.Certificate("old")
	return web
}

// OldManager is the image of DeployOld.
const OldManager = "registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.36.0"

// DeployOld has the controller manager of others run in the cluster, with the cloud.conf of the
// Tenant in a Secret of another name.
func (w *Living) DeployOld(conf string, args ...string) {
	w.T.Helper()
	options := metav1.CreateOptions{}
	if _, err := w.Kube.CoreV1().Secrets("cloud").Create(w.T.Context(), &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "occm"}, Data: map[string][]byte{"conf": []byte(conf)},
	}, options); err != nil {
		w.T.Fatal(err)
	}
	labels := map[string]string{"app": "occm"}
	if _, err := w.Kube.AppsV1().DaemonSets("cloud").Create(w.T.Context(), &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "occm"},
		Spec: appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: v1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec: v1.PodSpec{
				ServiceAccountName: "occm",
				Containers: []v1.Container{{
					Name: "occm", Image: OldManager,
					Args:         append([]string{"/bin/openstack-cloud-controller-manager", "--cloud-config=/etc/config/cloud.conf", "--cluster-name=$(NAME)", "--cloud-provider=openstack"}, args...),
					Env:          []v1.EnvVar{{Name: "NAME", Value: Blue.Name}},
					VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/etc/config"}},
				}},
				Volumes: []v1.Volume{{Name: "c", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "occm", Items: []v1.KeyToPath{{Key: "conf", Path: "cloud.conf"}}}}}},
			},
		}},
	}, options); err != nil {
		w.T.Fatal(err)
	}
}

// ConfText returns the text of the cloud.conf.
func (w *Living) ConfText() string { return w.ReadFile(w.Conf) }

// Monitored turns on what lets members be judged from outside.
func (w *Living) Monitored() {
	w.T.Helper()
	w.Conf = w.WriteFile("cloud.conf", w.ReadFile(w.Conf)+"\n[LoadBalancer]\nmanage-security-groups=true\ncreate-monitor=true\n")
}

// Healthy serves the Service, and adds a pod, the rule for pods, and the lease of a controller manager.
func (w *Living) Healthy() {
	w.T.Helper()
	w.Serve()
	s, err := w.Target().Open(w.T.Context())
	if err != nil {
		w.T.Fatal(err)
	}
	group := w.Cloud.Port(w.Stack.Servers[0].PortIDs[0]).SecurityGroups[0]
	err = errors.Join(
		s.Cloud.CreateRules(w.T.Context(), group, "", []neutron.RuleMatch{{Direction: "ingress", EtherType: "IPv4", RemotePrefix: "10.244.0.0/16"}}),
		w.Kube.Tracker().Add(&coordination.Lease{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"}, Spec: coordination.LeaseSpec{HolderIdentity: new("control-0")},
		}),
		w.Kube.Tracker().Add(&discovery.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{discovery.LabelServiceName: "web"}}, AddressType: discovery.AddressTypeIPv4,
			Ports:     []discovery.EndpointPort{{Name: new("http"), Port: new(int32(8080))}, {Name: new("https"), Port: new(int32(8443))}},
			Endpoints: []discovery.Endpoint{{Addresses: []string{"10.244.1.5"}, NodeName: new("blue-1")}},
		}))
	if err != nil {
		w.T.Fatal(err)
	}
}

// AllowOnly denies all other calls to Kubernetes.
func (w *Living) AllowOnly(calls ...string) {
	w.Kube.PrependReactor("*", "*", func(a kubetesting.Action) (bool, runtime.Object, error) {
		if slices.Contains(calls, a.GetVerb()+" "+a.GetResource().Resource) {
			return false, nil, nil
		}
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: a.GetResource().Resource}, "", errors.New("not yours"))
	})
}
