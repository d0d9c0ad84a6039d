package spec_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// living is a Service and a cloud that applies whatever is desired.
type living struct {
	t       *testing.T
	in      spec.Input
	actual  tree.Actual
	notices []spec.Notice
}

func newLiving(t *testing.T, annotations map[string]string) *living {
	l := &living{t: t, in: input(annotated(annotations), worker("n1", "10.0.0.11"), worker("n2", "10.0.0.12"))}
	l.in.Nodes[0].Labels["role"] = "none"
	l.in.Service.Spec.Ports[0].AppProtocol = new("http")
	l.in.Classes["gold"] = &config.LoadBalancerClass{}
	return l
}

func (l *living) facts() spec.Facts {
	f := cloud(l.in.Nodes...)
	f.Balancer = l.actual.Balancer
	return f
}

func (l *living) reconcile() tree.Desired {
	l.t.Helper()
	intent, desired, notices := resolve(l.t, l.in, l.facts())
	l.notices = notices
	l.actual = *made(desired)
	for _, pool := range l.actual.Balancer.AllPools() {
		if pool.Monitor != nil {
			pool.MonitorID = "monitor"
		}
	}
	l.in.Service.Status.LoadBalancer = *intent.Status(desired, l.actual)
	l.in.Settings = intent.Settings(l.actual, true)
	return desired
}

// disown makes the load balancer one of the other controller.
func (l *living) disown() {
	l.actual.Balancer.Description = "Kubernetes external service shop/web from cluster blue"
	l.in.Settings = ""
}

func (l *living) addPort() {
	l.in.Service.Spec.Ports = append(l.in.Service.Spec.Ports, v1.ServicePort{Name: "more", Protocol: v1.ProtocolTCP, Port: 444, NodePort: 30444})
}

func (l *living) wantListeners(want tree.Desired, when string) {
	l.t.Helper()
	for _, listener := range want.Balancer.Listeners {
		if diff := cmp.Diff(&listener, l.actual.Balancer.Listener(listener.Key()), cmpopts.EquateEmpty(), cmp.Transformer("text", textOrEmpty),
			cmp.Transformer("on", func(b *bool) bool { return b != nil && *b })); diff != "" {
			l.t.Errorf("%s (-want +got):\n%s", when, diff)
		}
	}
}

func textOrEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// keysOf are the ways to write an annotation: for the Service, and for one port.
func keysOf(a setting.Annotation) (keys []string) {
	if !a.OnlyPort && !a.Written {
		keys = append(keys, a.Key())
	}
	if a.PerPort {
		keys = append(keys, spec.Prefix+"port.https."+a.Name)
	}
	return keys
}

// Each annotation has a good value, then one that cannot be read, while the Service gets another port.
func TestHeldBack_EveryAnnotation(t *testing.T) {
	exposure := strings.Fields(`service.beta.kubernetes.io/openstack-internal-load-balancer service.beta.kubernetes.io/load-balancer-source-ranges
		vip-security-group-ids class load-balancer-id protocol default-tls-container-ref sni-container-refs tls-secrets`)
	creation := strings.Fields(`load-balancer-ip subnet-id network-id additional-subnet-id port-id member-subnet-id floating-network-id floating-subnet-id
		floating-subnet lb-provider flavor-id availability-zone node-selector tls-versions tls-ciphers tls-to-members
		pool-enable-tls pool-ca-tls-container-ref pool-tls-container-ref`)
	nonsense := strings.Repeat("[? ", 100) + "kube_service_" // no tag may begin so
	for _, a := range setting.Annotations {
		if a.Name == "floating-subnet-tags" || a.Name == "replace" { // any text is valid
			continue
		}
		for _, key := range keysOf(a) {
			t.Run(key, func(t *testing.T) {
				l, fresh := newLiving(t, samples[a.Name].with), newLiving(t, samples[a.Name].with)
				fresh.in.Service.Annotations[key] = nonsense
				waits := slices.Contains(exposure, a.Name) || slices.Contains(creation, a.Name)
				if got := complaints(fresh.in, fresh.facts()); (len(got) > 0) != waits {
					t.Errorf("a new Service: got %q, want it refused: %v", got, waits)
				}

				l.in.Service.Annotations[key] = samples[a.Name].value
				before := l.reconcile()
				status, record := l.in.Service.Status, l.in.Settings
				l.in.Service.Annotations[key] = nonsense
				l.addPort()
				if got := complaints(l.in, cloud(l.in.Nodes...)); (len(got) > 0) != waits {
					t.Errorf("without its load balancer: got %q, want it refused: %v", got, waits)
				}
				if slices.Contains(exposure, a.Name) {
					if len(complaints(l.in, l.facts())) == 0 {
						t.Error("the new port is served")
					}
					return
				}
				after := l.reconcile()
				l.wantListeners(before, "the old ports")
				if !slices.ContainsFunc(l.notices, func(n spec.Notice) bool { return n.Reason == spec.SettingHeldBack && strings.HasPrefix(n.Message, key) }) {
					t.Errorf("no notice names it: %v", l.notices)
				}
				if diff := cmp.Diff(status, l.in.Service.Status) + cmp.Diff(record, l.in.Settings); diff != "" && a.Name != "load-balancer-ip" { // made picks another
					t.Errorf("status and record:\n%s", diff)
				}
				if after.KeepFloatingIP != before.KeepFloatingIP || len(after.ObsoleteTags) > 0 || after.PortDescription != nil {
					t.Errorf("something is undone: %+v", after)
				}
				model := after.Balancer.Listeners[0]
				if a.Name == "use-app-protocol" {
					model = after.Balancer.Listeners[1] // which has no appProtocol either
				}
				ownValues := cmp.FilterPath(func(p cmp.Path) bool { return p.Last().String() == ".Name" || p.Last().String() == ".Port" }, cmp.Ignore())
				if diff := cmp.Diff(model, after.Balancer.Listeners[2], ownValues); diff != "" {
					t.Errorf("the new port (-another +it):\n%s", diff)
				}
			})
		}
	}
}

func TestHeldBack_NoFloatingIPOnAGuess(t *testing.T) {
	l := newLiving(t, nil)
	l.reconcile()
	l.in.Service.Spec.LoadBalancerIP = "203.0.113.9"
	l.in.Service.Annotations[spec.Prefix+"load-balancer-ip"] = "auto"
	if got := l.reconcile().FloatingIP; got.Address != "" || !strings.Contains(got.BlockedReason, "load-balancer-ip") {
		t.Errorf("got %+v, want neither the field's address nor a new one", got)
	}
}

func TestSourceRanges_AsTheOtherControllerReads(t *testing.T) {
	l := newLiving(t, nil)
	l.in.Service.Annotations[v1.AnnotationLoadBalancerSourceRangesKey] = "192.0.2.0/24 198.51.100.0/24\n"
	before := l.reconcile()
	l.in.Service.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24", "198.51.100.0/24"}
	l.in.Service.Annotations[v1.AnnotationLoadBalancerSourceRangesKey] = "office"
	l.reconcile()
	l.wantListeners(before, "with the field")
}

// What an annotation would set was set by hand. It stays until the Service has named it, and stops naming it.
func TestAdopted_EveryPortSetting(t *testing.T) {
	for _, a := range setting.Annotations {
		if !a.PerPort && a.Kind != setting.CIDRs || slices.Contains([]string{"tls-secrets", "prometheus-source-ranges"}, a.Name) {
			continue
		}
		for _, key := range keysOf(a) {
			t.Run(key, func(t *testing.T) {
				l := newLiving(t, samples[a.Name].with)
				without := l.in.Service.Annotations
				with := maps.Clone(without)
				with[key] = samples[a.Name].value
				plain := l.reconcile()
				l.in.Service.Annotations = with
				manual := l.reconcile()
				l.disown()
				for _, step := range []struct {
					name        string
					annotations map[string]string
					want        tree.Desired
				}{{"adopted", without, manual}, {"again", without, manual}, {"named", with, manual}, {"removed", without, plain}} {
					l.in.Service.Annotations = step.annotations
					l.reconcile()
					l.wantListeners(step.want, step.name)
				}
			})
		}
	}
}

// An older release added the monitor.
func TestAdopted_KubeProxyMonitor(t *testing.T) {
	l := newLiving(t, nil)
	plain := l.reconcile()
	l.in.Service.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyLocal
	l.in.Service.Spec.HealthCheckNodePort = 32000
	l.reconcile()
	l.disown()
	l.addPort()
	for _, port := range []int{32000, 32001} {
		l.in.Service.Spec.HealthCheckNodePort = int32(port)
		for _, listener := range l.reconcile().Balancer.Listeners {
			if pool := listener.Pool; pool.Monitor == nil || *pool.Members[0].MonitorPort != port {
				t.Errorf("port %d is not checked at %d", listener.Port, port)
			}
		}
	}
	l.in.Service.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyCluster
	l.reconcile()
	l.wantListeners(plain, "with the policy Cluster")
}

func TestAdopted_CloudConfNames(t *testing.T) {
	for line, want := range map[string]string{"": "LEAST_CONNECTIONS", "lb-method=ROUND_ROBIN": "ROUND_ROBIN", "lb-method=SOURCE_IP": "SOURCE_IP"} {
		l := newLiving(t, nil)
		l.reconcile()
		l.disown()
		l.actual.Balancer.Listeners[0].Pool.Settings.Method = new("LEAST_CONNECTIONS")
		var conf stage
		conf.configure(t, "[LoadBalancer]\n"+line+"\n")
		l.in.Config = conf.in.Config
		if got := *l.reconcile().Balancer.Listeners[0].Pool.Settings.Method; got != want {
			t.Errorf("%q: got %s, want %s", line, got, want)
		}
	}
}

// The other controller shows the mode VIP for a load balancer that terminates TLS.
func TestAdopted_IPModeStays(t *testing.T) {
	l := newLiving(t, map[string]string{"default-tls-container-ref": cert})
	l.reconcile()
	l.disown()
	l.in.Service.Status.LoadBalancer.Ingress[0].IPMode = new(v1.LoadBalancerIPModeVIP)
	l.reconcile()
	if got := *l.in.Service.Status.LoadBalancer.Ingress[0].IPMode; got != v1.LoadBalancerIPModeVIP {
		t.Errorf("got %s", got)
	}
}

// unreadable joins what Read refuses and what it holds back.
func unreadable(in spec.Input) error {
	intent, err := spec.Read(in)
	return errors.Join(err, intent.HeldBack())
}

func TestHeldBack_TLSNeverWeaker(t *testing.T) {
	for name, annotations := range map[string]map[string]string{
		"tls-versions":     {"default-tls-container-ref": cert, "tls-versions": "1.3"},
		"use-app-protocol": {"default-tls-container-ref": cert, "use-app-protocol": "True"},
		"tls-to-members":   {"x-forwarded-for": "true", "tls-to-members": "True"},
		"x-forwarded-for":  {"x-forwarded-for": "True", "tls-to-members": "true"},
	} {
		l := newLiving(t, nil)
		l.reconcile()
		l.in.Service.Annotations = annotated(annotations).Annotations
		l.addPort()
		if got := complaints(l.in, l.facts()); len(got) != 1 || !strings.Contains(got[0], name) {
			t.Errorf("%s: got %q, want it refused", name, got)
		}
	}
}

// The reconcile that applies a setting never ends.
func TestAdopted_RecordedAhead(t *testing.T) {
	l := newLiving(t, nil)
	plain := l.reconcile()
	l.disown()
	l.in.Service.Annotations[spec.Prefix+"connection-limit"] = "7"
	intent, desired, _ := resolve(t, l.in, l.facts())
	l.in.Settings = intent.SettingsAhead(l.actual)
	l.actual = *made(desired)
	clear(l.in.Service.Annotations)
	l.reconcile()
	l.wantListeners(plain, "after its removal")
}

// The certificate of a listener that terminates TLS by hand is renewed by hand.
func TestAdopted_CertificateFollowsCloud(t *testing.T) {
	l := newLiving(t, map[string]string{"default-tls-container-ref": cert})
	l.reconcile()
	l.disown()
	clear(l.in.Service.Annotations)
	l.reconcile()
	l.actual.Balancer.Listeners[0].Settings.DefaultTLSContainerRef = new(other)
	renewed := l.reconcile()
	l.actual.Balancer.Listeners = nil
	l.reconcile()
	l.wantListeners(renewed, "recreated")
	if got := at(renewed.Balancer.Listeners[0].Settings.DefaultTLSContainerRef); got != other {
		t.Errorf("got the certificate %s, want %s", got, other)
	}
}

// Kubernetes allows 256 KiB for the annotations of a Service.
func TestAdopted_LongListsStay(t *testing.T) {
	l := newLiving(t, nil)
	for port := range int32(100) {
		l.in.Service.Spec.Ports = append(l.in.Service.Spec.Ports, v1.ServicePort{Name: fmt.Sprint("p", port), Port: 1000 + port, NodePort: 31000 + port})
	}
	manual := l.reconcile()
	for i := range manual.Balancer.Listeners {
		var allowed []string
		for host := range 200 {
			allowed = append(allowed, fmt.Sprintf("10.%d.%d.0/24", i, host))
		}
		manual.Balancer.Listeners[i].Settings.AllowedCIDRs = allowed
	}
	l.actual = *made(manual)
	l.disown()
	for _, when := range []string{"adopted", "again"} {
		l.reconcile()
		l.wantListeners(manual, when)
	}
	if size := len(l.in.Settings); size > 100<<10 {
		t.Errorf("the record has %d bytes", size)
	}
}
