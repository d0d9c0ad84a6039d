package upgrade_test

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// Release 0.8.0 served Services that would now be refused or restricted. An upgrade changes none of their load balancers,
// and removes no rule that admits their clients.
func TestUnprotectedServices_KeepServing(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V080, sandbox.ControllerName)
	w := open(t, old, "manage-security-groups=true\n[LoadBalancerClass \"private\"]\ninternal-lb=true")
	w.Cloud.SetQuota(w.Cloud.ProjectID(), "load_balancer", -1)
	public := w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "direct", Subnets: []string{"198.51.100.0/24"}, External: true, Shared: true})
	w.lead(old)
	w.JoinAll(1, 2)
	w.Settled(time.Minute)
	w.Untainted("node-1")
	const a, ranges = shared.Annotation, "service.beta.kubernetes.io/load-balancer-source-ranges"
	services := map[string]map[string]string{
		"misspelled": {a + "internal": "true", a + "class": "private"},
		"elsewhere":  {"service.beta.kubernetes.io/aws-load-balancer-internal": "true"},
		"peer-port":  {ranges: "192.0.2.0/24"},
		"plain-text": {a + "port.1025.protocol": "http", a + "tls-to-members": "true", a + "proxy-protocol": "v2"},
		"ranges":     {a + "lb-provider": "ovn", ranges: "192.0.2.0/24"},
		"node-ports": {a + "lb-provider": "ovn", internal: "true"},
		"public-vip": {a + "subnet-id": public.SubnetIDs[0], internal: "true"},
		"local":      {a + "lb-provider": "ovn"},
	}
	for name, annotations := range services {
		w.Serve(name, annotations, shared.TCP(1025))
	}
	w.Edit("local", func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal })
	for name := range services {
		w.Address(name)
	}
	w.Cloud.AllowIngress(simulator.IngressSpec{From: bastion, Protocol: "tcp", PortMin: 1, PortMax: 65535})
	w.calm()
	before := w.look()

	w.takeOver(current)
	w.untilWarned("misspelled", "UnknownAnnotation", "no new port is opened")
	w.untilWarned("misspelled", "UnknownConfigKey", "internal-lb")
	w.untilWarned("elsewhere", "UnknownAnnotation", "aws-load-balancer-internal")
	w.untilWarned("peer-port", "SourceRangesNotEnforced", "port 1025")
	w.untilWarned("plain-text", "SettingNotSupported", "plain text")
	w.untilWarned("ranges", "SourceRangesNotEnforced", bastion.String())
	w.calm()
	after := w.look()
	for what, diff := range map[string]string{
		"Services": cmp.Diff(before.Services, after.Services), "load balancers": cmp.Diff(before.Balancers, after.Balancers),
		"floating IPs": cmp.Diff(before.FloatingIPs, after.FloatingIPs), "ingress rules": cmp.Diff(ingressRules(before), ingressRules(after)),
	} {
		if diff != "" {
			t.Errorf("the %s changed (-before +after):\n%s", what, diff)
		}
	}

	for _, b := range after.Balancers {
		w.Cloud.DeleteLoadBalancer(b.ID)
	}
	w.lead(current)
	w.Until(2*time.Minute, "the deleted load balancers are recreated", func(context.Context) bool {
		all := w.Cloud.LoadBalancers()
		return len(all) == len(services) && !slices.ContainsFunc(all, func(b simulator.LoadBalancerState) bool { return len(b.Listeners) != 1 })
	})
}

var bastion = netip.MustParsePrefix("10.200.0.5/32")

func ingressRules(s state) (rules []simulator.SecurityRuleState) {
	for _, group := range s.Groups {
		rules = append(rules, slices.DeleteFunc(slices.Clone(group.Rules), func(r simulator.SecurityRuleState) bool { return r.Direction != "ingress" })...)
	}
	return rules
}
