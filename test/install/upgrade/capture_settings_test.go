package upgrade_test

import (
	"context"
	"flag"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/testing/releases"
	"underlay/pkg/loadbalancer/spec"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

var captureSettings = flag.String("capture-settings", "", "the version or commit of a release whose load-balancer-settings TestCaptureSettings saves")

const (
	settingsKey      = shared.Annotation + "load-balancer-settings"
	settingsTestdata = "../../../pkg/loadbalancer/internal/stored/testdata"
)

// TestCaptureSettings saves each value of the annotation load-balancer-settings that a release writes for a range of
// Services. The README in settingsTestdata says when to run it.
func TestCaptureSettings(t *testing.T) {
	if *captureSettings == "" {
		t.Skip("writes test data: pass -capture-settings=VERSION")
	}
	i := slices.IndexFunc(releases.All(), func(r releases.Release) bool {
		return r.Version == *captureSettings || strings.HasPrefix(r.Commit, *captureSettings)
	})
	if i < 0 {
		t.Fatalf("%s is not listed in internal/testing/releases", *captureSettings)
	}
	release := releases.All()[i]
	old := oldBuild(t, release)
	w := openOn(t, old, "manage-security-groups=true\nallow-unenforced-ranges=true", sandbox.Options{
		Subnets:      []string{sandbox.DefaultSubnet, "2001:db8:7::/64"},
		ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/56")},
	})
	w.JoinAll(1, 1)
	if release.AtLeast(releases.V030) {
		w.lead(oldBuild(t, releases.V020))
		w.serveIPv6("ipv6-from-0-2-0", true)
		w.Address("ipv6-from-0-2-0")
	}
	if release.AtLeast(releases.V040) {
		w.lead(oldBuild(t, releases.V030))
		w.serveIPv6("ipv6-from-0-3-0", true, "::/0")
		w.Address("ipv6-from-0-3-0")
		w.calm()
		w.Edit("ipv6-from-0-2-0", func(s *corev1.Service) { s.Spec.Ports = append(s.Spec.Ports, shared.TCP(443)) })
	}
	if release.AtLeast(releases.V030) {
		w.calm()
		if err := w.running.Stop(sandbox.StopGrace); err != nil {
			t.Fatal(err)
		}
	}

	captured := w.watchSettings()
	w.leaveForAdoption()
	// The controller manager caches the subnets, so this one must exist before it starts.
	public := w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "provider", Shared: true, ProjectID: "admin", Subnets: []string{"203.0.113.0/24"}})
	w.lead(old)
	w.serveEachKind()
	w.replaceListener()
	if release.AtLeast(releases.V020) {
		w.recreateShared()
	}
	if release.AtLeast(releases.V050) {
		w.requestReplacement("1")
	}
	if release.AtLeast(releases.V060) {
		w.requestReplacement("2")
		w.Serve("public-vip", prefixed(map[string]string{"subnet-id": public.SubnetIDs[0], "member-subnet-id": w.SubnetIDs[0]}), shared.TCP(80))
		w.Address("public-vip")
	}
	if release.AtLeast(releases.V090) {
		w.Serve("misspelled", nil, shared.TCP(80))
		w.Address("misspelled")
		w.Edit("misspelled", func(s *corev1.Service) {
			metav1.SetMetaDataAnnotation(&s.ObjectMeta, shared.Annotation+"internal", "true")
		})
	}
	w.calm()
	if err := os.WriteFile(filepath.Join(settingsTestdata, release.ShortCommit()+".txt"), []byte(captured()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// watchSettings returns a function that ends the watch, and returns a line with the Service's name and the annotation
// for each value that has been written.
func (w *cluster) watchSettings() func() string {
	w.t.Helper()
	services := w.Client.CoreV1().Services(metav1.NamespaceDefault)
	before, err := services.List(w.t.Context(), metav1.ListOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	watch, err := services.Watch(w.t.Context(), metav1.ListOptions{ResourceVersion: before.ResourceVersion})
	if err != nil {
		w.t.Fatal(err)
	}
	last := map[string]string{}
	for _, s := range before.Items {
		last[s.Name] = s.Annotations[settingsKey]
	}
	lines, done := sets.New[string](), make(chan struct{})
	go func() {
		defer close(done)
		for event := range watch.ResultChan() {
			s, ok := event.Object.(*corev1.Service)
			if ok && s.Annotations[settingsKey] != last[s.Name] {
				last[s.Name] = s.Annotations[settingsKey]
				lines.Insert(s.Name + " " + last[s.Name] + "\n")
			}
		}
	}()
	return func() string {
		watch.Stop()
		<-done
		return strings.Join(sets.List(lines), "")
	}
}

func (w *cluster) serveIPv6(name string, isInternal bool, ranges ...string) {
	w.t.Helper()
	annotations := map[string]string{}
	if isInternal {
		annotations[internal] = "true"
	}
	w.serveWith(name, annotations, func(s *corev1.ServiceSpec) {
		s.IPFamilies, s.LoadBalancerSourceRanges = []corev1.IPFamily{corev1.IPv6Protocol}, ranges
	})
}

// annotate sets annotations of a Service, by their names without the prefix.
func (w *cluster) annotate(service string, annotations map[string]string) {
	w.t.Helper()
	w.Edit(service, func(s *corev1.Service) { maps.Copy(s.Annotations, prefixed(annotations)) })
}

func prefixed(annotations map[string]string) map[string]string {
	all := map[string]string{}
	for name, value := range annotations {
		all[shared.Annotation+name] = value
	}
	return all
}

// leaveForAdoption creates Services with load balancers of openstack-cloud-controller-manager.
func (w *cluster) leaveForAdoption() {
	w.t.Helper()
	restrict := func(service string) {
		listener := w.Cloud.LoadBalancer(w.Service(service).Annotations[balancerID]).Listeners[0]
		w.Cloud.EditLoadBalancer(listener.ID, simulator.Attributes{"allowed_cidrs": []any{"198.51.100.0/24"}, "timeout_client_data": 600000})
	}
	for _, name := range []string{"adopted-address", "adopted-local", "adopted-manual", "adopted-padded", "adopted-ranges"} {
		w.serveTuned(name)
	}
	restrict("adopted-manual")
	restrict("adopted-ranges")
	w.Edit("adopted-ranges", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} })
	w.Edit("adopted-local", func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal })
	w.annotate("adopted-local", map[string]string{"port.80.timeout-member-data": "70000"})
	w.annotate("adopted-padded", map[string]string{"proxy-protocol": "true "})
	w.showAddress("adopted-padded", w.Cloud.LoadBalancer(w.Service("adopted-padded").Annotations[balancerID]).VIPAddress)

	floating := w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{
		NetworkID: w.externalNetwork(), PortID: w.Cloud.LoadBalancer(w.Service("adopted-address").Annotations[balancerID]).VIPPortID,
		Description: "Floating IP for Kubernetes external service default/adopted-address from cluster kubernetes",
	})
	w.Edit("adopted-address", func(s *corev1.Service) {
		delete(s.Annotations, internal)
		s.Spec.LoadBalancerIP = netip.MustParseAddr(floating.Address).Next().String()
	})
	w.showAddress("adopted-address", floating.Address)
}

func (w *cluster) externalNetwork() string { return w.Cloud.Router(w.RouterID).GatewayNetworkID }

// showAddress writes the status of a Service.
func (w *cluster) showAddress(service, address string) {
	w.t.Helper()
	w.Edit(service, func(s *corev1.Service) { s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: address}} })
}

// serveEachKind creates Services that get different entries, and waits until they are served.
func (w *cluster) serveEachKind() {
	w.t.Helper()
	network := w.Cloud.Port(w.Member("node-1").PortID).NetworkID
	certificate := simulator.Endpoint + w.Cloud.AddSecret("web", []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00}) // as PKCS #12 begins
	w.Cloud.AddLoadBalancerZone("zone-a")
	for name, annotations := range map[string]map[string]string{
		"plain":   nil,
		"owner":   nil,
		"ovn":     {"lb-provider": "ovn"},
		"port":    {"port-id": w.Cloud.AddPort(simulator.PortSpec{NetworkID: network})},
		"placed":  {"network-id": network, "subnet-id": w.SubnetIDs[0], "member-subnet-id": w.SubnetIDs[0], "floating-network-id": w.externalNetwork()},
		"flavor":  {"flavor-id": w.Cloud.AddLoadBalancerFlavor("large", "amphora"), "availability-zone": "zone-a"},
		"tags":    {"tags": "team=shop,blue", "load-balancer-tags": "a b", "listener-tags": "c", "pool-tags": "d"},
		"escaped": {"port-description": `R&D <"Zürich">`},
		"tls":     {"default-tls-container-ref": certificate, "tls-versions": "TLSv1.2,TLSv1.3", "port.80.alpn-protocols": "http/1.1"},
	} {
		w.Serve(name, prefixed(annotations), shared.TCP(80))
	}
	w.serveSecret("secret")
	w.Serve("ovn-internal", map[string]string{internal: "true", shared.Annotation + "lb-provider": "ovn"}, shared.TCP(80))
	w.serveWith("ranges", nil, func(s *corev1.ServiceSpec) { s.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} })
	w.serveWith("dual-stack", prefixed(map[string]string{"additional-subnet-id": w.SubnetIDs[1]}), func(s *corev1.ServiceSpec) {
		s.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
	})
	w.serveIPv6("ipv6-public", false)
	w.serveIPv6("ipv6-internal", true)
	w.serveIPv6("ipv6-ranges", true, "2001:db8:99::/48")
	w.Serve("guest", map[string]string{balancerID: w.balancerOf("owner")}, shared.TCP(8080))
	for _, name := range w.services() {
		w.Address(name)
	}
	w.calm()
}

// replaceListener gives the port of an adopted Service another protocol.
func (w *cluster) replaceListener() {
	w.t.Helper()
	id := w.balancerOf("adopted-manual")
	w.annotate("adopted-manual", map[string]string{"x-forwarded-for": "true"})
	w.Until(2*time.Minute, "adopted-manual has an HTTP listener", func(context.Context) bool {
		return slices.ContainsFunc(w.Cloud.LoadBalancer(id).Listeners, func(l simulator.ListenerState) bool { return l.Protocol == "HTTP" })
	})
}

// recreateShared makes a guest recreate the load balancer of an owner that is gone.
func (w *cluster) recreateShared() {
	w.t.Helper()
	lost := w.balancerOf("guest")
	w.Forget("owner")
	w.calm()
	w.Cloud.DeleteLoadBalancer(lost)
	w.annotate("guest", map[string]string{"connection-limit": "100"}) // causes a reconcile
	w.untilOtherBalancer("guest", lost)
}

func (w *cluster) requestReplacement(request string) {
	w.t.Helper()
	w.calm()
	original := w.balancerOf("plain")
	w.annotate("plain", map[string]string{"replace": request})
	w.untilOtherBalancer("plain", original)
}

func (w *cluster) untilOtherBalancer(service, id string) {
	w.t.Helper()
	w.Until(2*time.Minute, service+" has another load balancer", func(context.Context) bool {
		return !slices.Contains([]string{"", id}, spec.BalancerID(w.Service(service)))
	})
}

// tunedLimit is a connection limit that somebody has set in the cloud.
const tunedLimit = 77

// serveTuned creates a Service as openstack-cloud-controller-manager leaves it on node-1, with tunedLimit.
func (w *cluster) serveTuned(service string) {
	w.t.Helper()
	w.Serve(service, map[string]string{internal: "true"}, shared.TCP(80))
	name := "kube_service_kubernetes_default_" + service
	member := map[string]any{
		"name": "node-1", "address": w.Cloud.Port(w.Member("node-1").PortID).FixedIPs[0].Address,
		"protocol_port": int(w.Service(service).Spec.Ports[0].NodePort), "subnet_id": w.SubnetIDs[0],
	}
	listener := map[string]any{
		"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "connection_limit": tunedLimit, "tags": []string{name},
		"default_pool": map[string]any{"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": []any{member}},
	}
	b := w.Cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "description": "Kubernetes external service default/" + service + " from cluster kubernetes",
		"provider": "amphora", "vip_subnet_id": w.SubnetIDs[0], "tags": []string{name}, "listeners": []any{listener},
	})
	w.Edit(service, func(s *corev1.Service) { s.Annotations[balancerID] = b.ID })
}
