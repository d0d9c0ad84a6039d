package assign_test

import (
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// orphanScene is a cluster whose Service a/web has left one object of each kind, and which still has a/api.
type orphanScene struct {
	assign.Objects

	cluster owner.Cluster
	api     *v1.Service
	lb      *tree.Balancer
}

func newOrphanScene(cluster owner.Cluster, web owner.Service) *orphanScene {
	s := &orphanScene{cluster: cluster, api: &v1.Service{Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer}}}
	s.api.Namespace, s.api.Name, s.api.Annotations = web.Namespace, "api", map[string]string{}
	s.Objects = assign.Objects{
		Balancers: []tree.Balancer{{
			ID: "lb", Name: cluster.BalancerName(web), Description: cluster.BalancerDescription(web),
			Tags: []string{cluster.BalancerName(web), cluster.Tag()}, VIP: tree.VIP{PortID: "vip", Address: "10.0.0.9"},
		}},
		FloatingIPs:  []tree.FloatingIP{{ID: "ip", Address: "192.0.2.1", PortID: "vip", Description: cluster.FloatingIPDescription(web)}},
		Groups:       []neutron.SecurityGroup{{ID: "group", Name: owner.SecurityGroupName(web), Description: cluster.SecurityGroupDescription(web)}},
		Certificates: []tree.Certificate{{Ref: "https://kms/v1/secrets/cert", Name: owner.CertificateName(web), Owner: cluster.Tag(), Secret: "tls"}},
	}
	s.lb = &s.Balancers[0]
	return s
}

func (s *orphanScene) kinds() string {
	var kinds []string
	for _, o := range assign.Orphans(s.cluster, []*v1.Service{s.api}, s.Objects) {
		kinds = append(kinds, o.Kind)
	}
	return strings.Join(kinds, " ")
}

const everyOrphan = "load_balancer floating_ip security_group certificate"

func TestOrphans(t *testing.T) {
	const shared, noAddress = "listeners security_group certificate", "load_balancer security_group certificate"
	blue, web := owner.Cluster{Name: "blue", UID: "uid"}, owner.Service{Namespace: "a", Name: "web"}
	tag := func(tag string) func(*orphanScene) {
		return func(s *orphanScene) { s.lb.Tags = append(s.lb.Tags, tag) }
	}
	byHand := func(s *orphanScene) { s.lb.Name, s.lb.Description, s.lb.Tags = "mine", "", s.lb.Tags[:1] }
	for name, c := range map[string]struct {
		change func(*orphanScene)
		want   string
	}{
		"vanished":            {func(*orphanScene) {}, everyOrphan},
		"exists":              {func(s *orphanScene) { s.api.Name = "web" }, ""},
		"exists, new name":    {func(s *orphanScene) { s.api.Name, s.cluster.Name = "web", "red" }, ""},
		"vanished, new name":  {func(s *orphanScene) { s.cluster.Name = "red" }, everyOrphan},
		"another cluster":     {func(s *orphanScene) { s.cluster.UID = "other" }, ""},
		"no identity":         {func(s *orphanScene) { s.cluster.UID = "" }, ""},
		"another type":        {func(s *orphanScene) { s.api.Name, s.api.Spec.Type = "web", v1.ServiceTypeClusterIP }, everyOrphan},
		"another class":       {func(s *orphanScene) { s.api.Name, s.api.Spec.LoadBalancerClass = "web", new("x") }, everyOrphan},
		"no tags in Octavia":  {func(s *orphanScene) { s.lb.Tags = nil }, everyOrphan},
		"tag of another name": {tag("kube_service_kubernetes_a_web"), everyOrphan},
		"vanished sharer":     {tag("kube_service_blue_b_shop"), everyOrphan},
		"shared":              {tag("kube_service_blue_a_api"), shared},
		"foreign sharer":      {tag("kube_service_green_b_shop"), shared},
		"two identities":      {tag("underlay_cluster_other"), shared},
		"about to be shared":  {func(s *orphanScene) { s.api.Annotations[spec.LoadBalancerID] = "lb" }, shared},
		"made by hand":        {byHand, shared},
		"by hand, no proof":   {func(s *orphanScene) { byHand(s); s.Groups, s.Certificates = nil, nil }, ""},
		"being deleted":       {func(s *orphanScene) { s.lb.Provisioning = tree.PendingDelete }, "floating_ip security_group certificate"},
		"address kept":        {func(s *orphanScene) { s.FloatingIPs[0].Description = blue.KeptFloatingIPDescription(web) }, noAddress},
		"address in spec":     {func(s *orphanScene) { s.api.Spec.LoadBalancerIP = "192.0.2.1" }, noAddress},
		"address annotated":   {func(s *orphanScene) { s.api.Annotations[spec.Prefix+"load-balancer-ip"] = "fd00::1, 192.0.2.1" }, noAddress},
		"address shown": {func(s *orphanScene) {
			s.api.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "192.0.2.1"}}
		}, shared},
		"certificate in use": {func(s *orphanScene) {
			s.api.Annotations[spec.Prefix+"port.443.sni-container-refs"] = "x, https://other-endpoint/v1/secrets/cert"
		}, "load_balancer floating_ip security_group"},
		"being cleaned up": {func(s *orphanScene) {
			s.api.Name, s.api.Spec.Type, s.api.Finalizers = "web", v1.ServiceTypeClusterIP, []string{helpers.LoadBalancerCleanupFinalizer}
		}, ""},
	} {
		s := newOrphanScene(blue, web)
		c.change(s)
		if got := s.kinds(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOrphans_TruncatedNames(t *testing.T) {
	long := owner.Service{Namespace: strings.Repeat("n", 63), Name: strings.Repeat("s", 63)}
	for _, name := range []string{strings.Repeat("c", 150), "renamed"} {
		s := newOrphanScene(owner.Cluster{Name: strings.Repeat("c", 150), UID: "uid"}, long)
		s.cluster.Name, s.api.Name = name, long.Name
		if got := s.kinds(); got != "" {
			t.Errorf("%s, with the Service: got %q", name, got)
		}
		s.api.Namespace = "other"
		if got := s.kinds(); got != everyOrphan {
			t.Errorf("%s, without the Service: got %q", name, got)
		}
	}
}

func TestOrphan_String(t *testing.T) {
	s := newOrphanScene(owner.Cluster{Name: "blue", UID: "uid"}, owner.Service{Namespace: "a", Name: "web"})
	got := []string{assign.Orphan{Kind: assign.OrphanListeners, ID: "lb", Name: "tag"}.String()}
	for _, o := range assign.Orphans(s.cluster, nil, s.Objects)[:2] {
		got = append(got, o.String())
	}
	want := []string{
		"listeners tag on load balancer lb of Service unknown",
		"load balancer kube_service_blue_a_web (lb) of Service a/web", "floating IP 192.0.2.1 (ip) of Service a/web",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
