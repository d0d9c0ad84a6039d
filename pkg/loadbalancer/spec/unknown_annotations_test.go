package spec_test

import (
	"fmt"
	"path"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestAnnotations_WithoutPrefix(t *testing.T) {
	meant := map[string]string{
		"port.https.proxy-protocol":                 spec.Prefix + "port.https.proxy-protocol",
		"loadbalancer.openstack.com/proxy-protocol": spec.Prefix + "proxy-protocol",
		"service.beta.kubernetes.io/proxy-protocol": spec.Prefix + "proxy-protocol",
		"external-dns.alpha.kubernetes.io/hostname": "",
		"owner": "",
	}
	for _, a := range setting.Annotations {
		if !a.OnlyPort {
			meant[path.Base(a.Name)] = a.Key()
		}
	}
	for key, want := range meant {
		service, n := web(), worker("n1", "10.0.0.11")
		service.Annotations = map[string]string{key: "true"}
		service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.5"}}
		_, _, notices := resolve(t, input(service, n), cloud(n))
		warned := len(notices) == 1 && notices[0].Reason == spec.UnknownAnnotation && strings.Contains(notices[0].Message, " "+want)
		if want == "" && len(notices) > 0 || want != "" && !warned {
			t.Errorf("%s: got %v, want the key %q", key, notices, want)
		}
	}
}

func TestUnknownAnnotations_Protections(t *testing.T) {
	const beta = "service.beta.kubernetes.io/"
	const refused, warned, ignored = "refused", "warned", "ignored"
	for _, c := range []struct{ key, value, want string }{
		{spec.Prefix + "internal", "true", refused},
		{spec.Prefix + "load-balancer-internal", "yes", refused},
		{spec.Prefix + "openstack-internal-load-balancer", "true", refused},
		{spec.Prefix + "isInternal", "true", refused},
		{spec.Prefix + "private", "true", refused},
		{spec.Prefix + "scheme", "internal", refused},
		{spec.Prefix + "floating-ip", "false", refused},
		{beta + "openstack-internal-loadbalancer", "true", refused},
		{beta + "openstack-intrenal-load-balancer", "true", refused},
		{beta + "opnestack-internal-load-balancer", "true", refused},
		{beta + "internal-load-balancer", "true", refused},
		{"service.kubernetes.io/openstack-internal-load-balancer", "true", refused},
		{"openstack-internal-load-balancer", "true", refused},
		{beta + "load-balancer-source-range", "192.0.2.0/24", refused},
		{beta + "loadbalancer-source-ranges", "192.0.2.0/24", refused},
		{"service.kubernetes.io/load-balancer-source-ranges", "192.0.2.0/24", refused},
		{spec.Prefix + "load-balancer-source-ranges", "192.0.2.0/24", refused},
		{spec.Prefix + "loadBalancerSourceRanges", "192.0.2.0/24", refused},
		{spec.Prefix + "allowed-cidrs", "192.0.2.0/24", refused},
		{spec.Prefix + "whitelist", "192.0.2.0/24", refused},
		{spec.Prefix + "vip-security-group-id", id("7"), refused},
		{spec.Prefix + "tls-secret", "db", refused},
		{spec.Prefix + "ssl-cert", "db", refused},
		{spec.Prefix + "default-tls-container", "https://barbican.example.org/v1/containers/a", refused},
		{"loadbalancer.openstack.com/tls-secrets", "db", refused},
		{"loadbalancer.opnestack.org/tls-secrets", "db", refused},
		{spec.Prefix + "restrict", "all", refused},
		{spec.Prefix + "security-groups", "office", refused},
		{spec.Prefix + "securityGroupID", id("7"), refused},

		{spec.Prefix + "internal", "false", warned},
		{spec.Prefix + "source-ranges", "0.0.0.0/0", warned},
		{spec.Prefix + "health-monitor-interval", "5", warned},
		{spec.Prefix + "internal-subnet-id", id("7"), warned},
		{spec.Prefix + "external", "true", warned},
		{spec.Prefix + "timeout-client", "5", warned},
		{spec.Prefix + "keep-floating-ip", "true", warned},
		{spec.Prefix + "source-ranges", "0.0.0.0/0, ::/0", warned},
		{spec.Prefix + "preserve-source-ips", "true", warned},
		{spec.Prefix + "ssl-passthrough", "true", warned},
		{spec.Prefix + "team", "shop", warned},
		{spec.Prefix + "manage-security-groups", "true", warned},

		{beta + "aws-load-balancer-ssl-cert", "arn", ignored},
		{"service.kubernetes.io/qcloud-loadbalancer-internal-subnetid", "a", ignored},
		{"service.beta.openshift.io/serving-cert-secret-name", "db", ignored},
		{beta + "openstack-security-groups", "office", ignored},
		{"octavia.ingress.kubernetes.io/internal", "true", ignored},
		{"core.openstack.org/ingress_create", "false", ignored},
		{"tls", "enabled", ignored},
		{"checksum/openstack-certs", "abc", ignored},
		{beta + "openstack-external-load-balancer", "true", ignored},
	} {
		e := newExposure(func(e *exposure) { e.Service.Annotations = map[string]string{c.key: c.value} })
		intent, err := spec.Read(e.Input)
		if err != nil {
			t.Fatalf("%s: %v", c.key, err)
		}
		got := ignored
		if _, notices, err := intent.Resolve(e.facts); err != nil && strings.Contains(err.Error(), c.key) {
			got = refused
		} else if reasons(notices) == spec.UnknownAnnotation {
			got = warned
		}
		if got != c.want {
			t.Errorf("%s=%s: got %s, want %s", c.key, c.value, got, c.want)
		}
	}
}

func TestUnknownAnnotations_AdviceHasSameMeaning(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"internal", "true", internalKey},
		{"scheme", "internal", internalKey},
		{"tls-secret", "db", spec.Prefix + "tls-secrets"},
		{"tls-to-member", "true", spec.Prefix + "tls-to-members"},
		{"internal-ip", "10.0.0.5", ""},
		{"backend-enable-tls", "true", ""},
		{"client-ca-cert", "ca", ""},
		{"restrict", "all", ""},
	} {
		e := newExposure(withAnnotations(c.name, c.value))
		intent, _ := spec.Read(e.Input)
		_, _, err := intent.Resolve(e.facts)
		advice := spec.Problems(err)[0].Advice
		if namesKey := strings.Contains(advice, "/") || strings.Contains(advice, "spec."); namesKey != (c.want != "") || !strings.Contains(advice, c.want) {
			t.Errorf("%s: got the advice %q, want the key %q", c.name, advice, c.want)
		}
	}
}

func TestUnknownAnnotations_BesideTheRightSetting(t *testing.T) {
	for name, edit := range map[string]exposureEdit{
		"internal":      (*exposure).internal,
		"source-ranges": (*exposure).ranges,
	} {
		e := newExposure(edit, func(e *exposure) { e.Service.Annotations = map[string]string{spec.Prefix + name: "true"} })
		if got := e.outcome(t); !strings.HasPrefix(got, spec.UnknownAnnotation) {
			t.Errorf("%s: got %s, want only a warning", name, got)
		}
	}
}

func TestUnknownAnnotations_NoProtectionIsLost(t *testing.T) {
	for protection, key := range map[string]string{"source-ranges": "source-range", "tls": "tls-secret", "tls-to-members": "tls-to-member"} {
		for settings, wantErr := range map[string]bool{`{}`: false, `{"protections":"` + protection + `"}`: true} {
			e := newExposure((*exposure).publishVIP)
			e.Service.Annotations, e.Settings = map[string]string{spec.Prefix + key: "true"}, settings
			if _, err := spec.Read(e.Input); (err != nil) != wantErr {
				t.Errorf("%s after %s: got %v, want an error: %t", key, settings, err, wantErr)
			}
		}
	}
}

func TestUnknownAnnotations_StaysInternal(t *testing.T) {
	const wasInternal = `{"protections":"internal"}`
	for name, c := range map[string]struct {
		annotations map[string]string
		want        bool
	}{
		"misspelled":       {map[string]string{spec.LoadBalancerSettings: wasInternal, spec.Prefix + "internal": "true"}, true},
		"removed":          {map[string]string{spec.LoadBalancerSettings: wasInternal}, false},
		"was public":       {map[string]string{spec.LoadBalancerSettings: "{}", spec.Prefix + "internal": "true"}, false},
		"explicitly false": {map[string]string{spec.LoadBalancerSettings: wasInternal, spec.Prefix + "internal": "true", internalKey: "false"}, false},
	} {
		e := newExposure((*exposure).publishVIP)
		e.Service.Annotations = c.annotations
		if got := spec.Internal(e.Service, e.Config); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestUnknownAnnotations_KeepFloatingIP(t *testing.T) {
	for key, want := range map[string]bool{
		spec.Prefix + "keep-floating-ip": true, spec.Prefix + "keepFloatingIP": true, spec.Prefix + "retain-fip": true, "keep-floatingip": true,
		spec.Prefix + "preserve-client-ip": false, "example.org/keep-floatingip": false,
	} {
		service := web()
		service.Annotations = map[string]string{key: "true"}
		if got := spec.AsksToKeep(service); got != want {
			t.Errorf("%s: got %t, want %t", key, got, want)
		}
		if service.Annotations[spec.Prefix+"keep-floatingip"] = "false"; spec.AsksToKeep(service) {
			t.Errorf("%s overrides keep-floatingip", key)
		}
	}
}

// Without a record of the last reconcile, the load balancer shows which protections the Service has.
func TestUnknownAnnotations_ListenerKeepsProtection(t *testing.T) {
	for name, edit := range map[string]func(*tree.Listener){
		"nothing":       nil,
		"source ranges": func(l *tree.Listener) { l.Settings.AllowedCIDRs = []string{"192.0.2.0/24"} },
		"TLS":           func(l *tree.Listener) { l.Protocol = tree.TerminatedHTTPS },
	} {
		e := newExposure((*exposure).existing, (*exposure).publishVIP, withAnnotations("internal", "true"))
		if edit != nil {
			edit(&e.facts.Balancer.Listeners[0])
		}
		intent, _ := spec.Read(e.Input)
		desired, _, err := intent.Resolve(e.facts)
		if spec.RangesUndetermined(err) != (edit != nil) {
			t.Errorf("%s: got %v", name, err)
		}
		if !desired.FloatingIP.Unusable {
			t.Errorf("%s: the Service would get a floating IP", name)
		}
	}
}

func TestUnknownAnnotations_AttachedFloatingIPStaysManaged(t *testing.T) {
	e := newExposure((*exposure).existing, withAnnotations("internal", "true"))
	e.facts.Balancer.VIP.PortID = "vip"
	intent, _ := spec.Read(e.Using(tree.Actual{Balancer: e.facts.Balancer, FloatingIPs: []tree.FloatingIP{{Address: "203.0.113.5", PortID: "vip"}}}))
	if desired, _, err := intent.Resolve(e.facts); err != nil || desired.FloatingIP.Unusable {
		t.Errorf("got %+v and %v, want a usable floating IP", desired.FloatingIP, err)
	}
}

// withManyAnnotations adds 6,000 annotations. format has a verb for their number.
func withManyAnnotations(format string) exposureEdit {
	return func(e *exposure) {
		for i := range 6000 {
			e.Service.Annotations[spec.Prefix+fmt.Sprintf(format, i)] = "true"
		}
	}
}

func TestUnknownAnnotations_Thousands(t *testing.T) {
	for _, format := range []string{"a-setting-%d", "a-certificate-%d", "a-keep-ip-%d", "port.p%d.timeout-client-data", "port.80.a-setting-%d"} {
		e := newExposure((*exposure).publishVIP, withAnnotations("we-are-internal", "true", "zone-keep-ip", "true"), withManyAnnotations(format))
		intent, readErr := spec.Read(e.Input)
		_, notices, _ := intent.Resolve(e.facts)
		if got := len(notices) + len(spec.Problems(readErr)); got > 30 {
			t.Errorf("%s: got %d warnings and problems, want at most 30", format, got)
		}
		if !strings.Contains(fmt.Sprint(notices), "we-are-internal") || !spec.AsksToKeep(e.Service) {
			t.Errorf("%s: a protective annotation is hidden among the others", format)
		}
	}
}

func BenchmarkRead_UnknownAnnotations(b *testing.B) {
	e := newExposure(withAnnotations(), withManyAnnotations("an-unknown-setting-%d"))
	for b.Loop() {
		_, _ = spec.Read(e.Input)
	}
}
