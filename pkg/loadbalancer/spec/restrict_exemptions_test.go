package spec_test

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestRestrict_ExemptsOnlyValuesInUse(t *testing.T) {
	const certificate = "default-tls-container-ref"
	ref := "https://barbican.example.com/v1/containers/" + id("9")
	own, foreign := []string{"kube_service_blue_shop_web"}, []string{"kube_service_blue_shop_api"}
	for name, tc := range map[string]struct {
		key, value             string
		listenerTags           []string
		owned, public, allowed bool
	}{
		"guest, certificate of its listener":         {key: certificate, value: ref, listenerTags: own, allowed: true},
		"guest, certificate of an untagged listener": {key: certificate, value: ref},
		"owner, certificate of an untagged listener": {key: certificate, value: ref, owned: true, allowed: true},
		"owner, certificate of a guest":              {key: certificate, value: ref, owned: true, listenerTags: foreign},
		"guest, subnet of the VIP":                   {key: "subnet-id", value: nodesV4, listenerTags: own, allowed: true},
		"not yet a guest, subnet of the VIP":         {key: "subnet-id", value: nodesV4, listenerTags: foreign},
		"floating subnet with a floating IP":         {key: "floating-subnet-id", value: publicV4, owned: true, public: true, allowed: true},
		"floating subnet without a floating IP":      {key: "floating-subnet-id", value: publicV4, owned: true},
		"unused subnet with a floating IP":           {key: "subnet-id", value: otherV4, owned: true, public: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := input(web())
			in.Config.Restrict, in.Service.Annotations[spec.Prefix+tc.key] = []string{"all"}, tc.value
			actual := tree.Actual{Owned: tc.owned, Balancer: &tree.Balancer{
				VIP:       tree.VIP{PortID: "vip", SubnetID: nodesV4},
				Listeners: []tree.Listener{{Protocol: tree.TerminatedHTTPS, Port: 443, Tags: tc.listenerTags, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &ref}}},
			}}
			if tc.public {
				actual.FloatingIPs = []tree.FloatingIP{{PortID: "vip"}}
			}
			if _, err := spec.Read(in.Using(actual)); (err == nil) != tc.allowed {
				t.Errorf("got error %v, want allowed: %t", err, tc.allowed)
			}
		})
	}
}

func TestRestrict_ExemptSubnetGivesNoNewAddress(t *testing.T) {
	for requested, blocked := range map[string]bool{"": false, "203.0.113.7": true} {
		e := newExposure((*exposure).existing)
		e.Config.Restrict, e.Service.Annotations[spec.Prefix+"floating-subnet-id"] = []string{"all"}, publicV4
		e.Service.Spec.LoadBalancerIP, e.facts.Balancer.VIP.PortID = requested, "vip"
		actual := tree.Actual{Owned: true, Balancer: e.facts.Balancer, FloatingIPs: []tree.FloatingIP{{PortID: "vip"}}}
		if _, desired, _ := resolve(t, e.Using(actual), e.facts); (desired.FloatingIP.BlockedReason != "") != blocked {
			t.Errorf("address %q: got %+v, want blocked: %t", requested, desired.FloatingIP, blocked)
		}
	}
}

func TestHadAddress_TrustsOnlyStatus(t *testing.T) {
	s := web()
	s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.1"}}
	s.Annotations[spec.LoadBalancerAddress] = "203.0.113.2"
	for address, want := range map[string]bool{"203.0.113.1": true, "203.0.113.2": false} {
		if got := spec.HadAddress(s, address); got != want {
			t.Errorf("%s: got %t, want %t", address, got, want)
		}
	}
}

func TestRestrict_ExemptSubnetDoesNotReplaceDeletedAddress(t *testing.T) {
	e := newExposure((*exposure).existing)
	e.Config.Restrict, e.Service.Annotations[spec.Prefix+"floating-subnet-id"] = []string{"all"}, publicV4
	e.Service.Status.Conditions = []metav1.Condition{{Type: spec.ConditionExempt, Message: `[{"name":"floating-subnet-id","value":"` + publicV4 + `"}]`}}
	if _, desired, _ := resolve(t, e.Input, e.facts); desired.FloatingIP.BlockedReason == "" {
		t.Errorf("got %+v, want it blocked", desired.FloatingIP)
	}
}

// Users can edit the load-balancer-settings annotation, so a certificate that is only saved there is not exempt.
func TestRestrict_SavedCertificateIsNotExempt(t *testing.T) {
	const containers = "https://barbican.example.com/v1/containers/"
	l := newLiving(t, nil)
	l.in.Config.DefaultTLSContainerRef = containers + id("8")
	l.reconcile()
	l.disown()
	l.actual.Balancer.ID = "lb"
	l.actual.Balancer.Listeners[1].Settings.SNIContainerRefs = []string{containers + id("9")}
	intent, _, _ := resolve(t, l.in, l.facts())
	l.in.Settings = intent.Recording(l.facts()).Settings(l.actual, true)

	l.in.Config.Restrict = []string{"certificates"}
	facts := cloud(l.in.Nodes...)
	facts.Certificates = map[string]spec.Certificate{"web-tls": {}}
	if got := complaints(l.in, facts); len(got) != 1 || !strings.Contains(got[0], "restrict=certificates") {
		t.Errorf("got problems %q, want the certificate refused", got)
	}
}
