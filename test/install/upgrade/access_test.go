package upgrade_test

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cli "underlay/cmd/underlay/app"
	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// Release 0.9.0 served Services that would now be refused. The upgrade interrupts none, and underlay plan lists them beforehand.
func TestAccess_ServicesThatWouldBeRefused(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V090, sandbox.ControllerName)
	w := startRelease(t, old)
	w.Cloud.SetQuota(w.Cloud.ProjectID(), "load_balancer", -1)
	public := w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "direct", Subnets: []string{"198.51.100.0/24"}, External: true, Shared: true})
	w.lead(old) // it caches the subnets
	const a = shared.Annotation
	w.serveAndWait(map[string]map[string]string{
		"plain":          nil,
		"public-vip":     {a + "subnet-id": public.SubnetIDs[0], internal: "true"},
		"other-provider": {"service.beta.kubernetes.io/aws-load-balancer-internal": "true"},
		"groups":         {a + "security-groups": "office"},
		"bastion":        {a + "lb-provider": "ovn", corev1.AnnotationLoadBalancerSourceRangesKey: "192.0.2.0/24"},
		"in-class":       nil,
	})
	w.Cloud.AllowIngress(simulator.IngressSpec{From: bastion, Protocol: "tcp", PortMin: 1, PortMax: 65535})
	if err := w.WriteCloudConf(w.CloudConf() + "\n[LoadBalancer]\nmanage-security-groups=true\n[LoadBalancerClass \"private\"]\ninternal-lb=true\n"); err != nil {
		t.Fatal(err)
	}
	w.lead(old)
	w.Edit("in-class", func(s *corev1.Service) { metav1.SetMetaDataAnnotation(&s.ObjectMeta, a+"class", "private") })
	w.calm()

	if got, want := w.refusedIfRecreated(), []string{"bastion", "groups", "in-class", "other-provider"}; !slices.Equal(got, want) {
		t.Errorf("underlay plan lists %v, want %v", got, want)
	}
	w.keepsServing(func() { w.takeOver(current) })
	if ready := w.UntilReady("public-vip", metav1.ConditionTrue); !strings.Contains(ready.Message, "spec.loadBalancerSourceRanges") {
		t.Errorf("the condition does not name the limit: %s", ready.Message)
	}
	w.keepsServing(func() { w.takeOver(old) })
}

// Under internal-lb=true, release 0.9.0 opened the NodePorts to all clients. Those stay open, and new ones do not.
func TestAccess_InternalLBWithPublicNode(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V090, sandbox.ControllerName)
	w := openOn(t, old, "manage-security-groups=true\ninternal-lb=true\nlb-provider=ovn", sandbox.Options{ExternalSubnet: "203.0.113.0/24"})
	w.lead(old)
	w.JoinAll(1, 1)
	w.Settled(time.Minute)
	w.Untainted("node-1")
	external := w.Cloud.Router(w.RouterID).GatewayNetworkID
	for _, port := range w.Cloud.Ports() {
		if strings.HasPrefix(port.DeviceOwner, "compute:") {
			w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: external, PortID: port.ID})
		}
	}
	w.lead(old) // it updates the node's addresses when it starts
	w.Until(time.Minute, "the node has a public address", func(context.Context) bool {
		return slices.ContainsFunc(w.look().Nodes["node-1"].Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeExternalIP })
	})
	w.serveAndWait(map[string]map[string]string{"old": nil})

	w.keepsServing(func() { w.takeOver(current) })
	w.untilWarned("old", "NodePortsExposed", "spec.loadBalancerSourceRanges")
	w.serveAndWait(map[string]map[string]string{"new": nil})
	for name, want := range map[string][]string{"old": {"0.0.0.0/0"}, "new": {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"}} {
		if got := w.nodePortSources(name); !slices.Equal(got, want) {
			t.Errorf("the NodePort of %s allows %v, want %v", name, got, want)
		}
	}

	used := 0
	for _, group := range w.Cloud.SecurityGroups() {
		used += len(group.Rules)
	}
	w.ExpectRefusals()
	w.Cloud.SetQuota(w.Cloud.ProjectID(), "security_group_rule", used)
	w.Edit("old", func(s *corev1.Service) { metav1.SetMetaDataAnnotation(&s.ObjectMeta, internal, "true") })
	w.untilWarned("old", "SyncLoadBalancerFailed", "172.16.0.0/12")
	if got := w.nodePortSources("old"); len(got) != 1 || got[0] == "0.0.0.0/0" {
		t.Errorf("at a full quota, the NodePort allows %v, want the range of the nodes", got)
	}
}

// serveAndWait creates Services with these annotations, and waits until all is at rest.
func (w *cluster) serveAndWait(services map[string]map[string]string) {
	w.t.Helper()
	for name, annotations := range services {
		w.Serve(name, annotations, shared.TCP(80))
	}
	for name := range services {
		w.Address(name)
	}
	w.calm()
}

// keepsServing checks that a change leaves the load balancers, the floating IPs and the rules that admit clients as they are.
func (w *cluster) keepsServing(change func()) {
	w.t.Helper()
	before := w.look()
	change()
	w.calm()
	after := w.look()
	for what, diff := range map[string]string{
		"load balancers": cmp.Diff(before.Balancers, after.Balancers), "floating IPs": cmp.Diff(before.FloatingIPs, after.FloatingIPs),
		"ingress rules": cmp.Diff(ingressRules(before), ingressRules(after)),
	} {
		if diff != "" {
			w.t.Errorf("the %s changed (-before +after):\n%s", what, diff)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before.Services)) {
		if diff := cmp.Diff(before.Services[name].Status.LoadBalancer, after.Services[name].Status.LoadBalancer); diff != "" {
			w.t.Errorf("the address of %s changed (-before +after):\n%s", name, diff)
		}
	}
}

func (w *cluster) nodePortSources(service string) (sources []string) {
	nodePort := int(w.Service(service).Spec.Ports[0].NodePort)
	for _, rule := range ingressRules(w.look()) {
		if rule.PortMin == nodePort {
			sources = append(sources, rule.RemotePrefix)
		}
	}
	return slices.Sorted(slices.Values(sources))
}

// refusedIfRecreated returns the Services that this build's underlay plan says could not be created again.
func (w *cluster) refusedIfRecreated() (names []string) {
	w.t.Helper()
	var out, errs bytes.Buffer
	cli.Run(w.t.Context(), []string{"plan", "--output=json", "--cloud-config", w.CloudConfPath(), "--kubeconfig", w.Kubeconfig()}, &out, &errs)
	var plan struct {
		Services []struct {
			Name  string `json:"service"`
			Error string `json:"errorIfRecreated"`
		} `json:"services"`
	}
	if err := json.Unmarshal(out.Bytes(), &plan); err != nil {
		w.t.Fatalf("%v: %s%s", err, &out, &errs)
	}
	for _, s := range plan.Services {
		if s.Error != "" {
			names = append(names, path.Base(s.Name))
		}
	}
	return names
}
