package verify

import (
	"context"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/fixtest"
	"underlay/internal/testing/kubetest"
)

func nodeToPodOf(r *Report) string {
	c := lists.First(r.Checks, func(c Check) bool { return c.Name == CheckNodeToPod })
	return fmt.Sprintf("%s: %s", c.State, c.Detail)
}

func TestNodeToPod_AddsOnlyTheHostNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, o := newCluster(t, 3, &v1.Secret{ObjectMeta: inTeam("registry"), Type: v1.SecretTypeDockerConfigJson}), options()
		o.PullSecrets = []types.NamespacedName{{Namespace: team, Name: "registry"}}
		levels := map[string]string{}
		c.refuse("namespaces", func(created runtime.Object) error {
			namespace := created.(*v1.Namespace)
			levels[namespace.Name] = namespace.Labels[podSecurityLabel]
			return nil
		})
		report := c.run(t.Context(), c.verifier(), o)
		c.want(report, Passed, "")
		own, host := report.Namespace, report.Namespace+"-host"
		if want := map[string]string{own: "restricted", host: ""}; !reflect.DeepEqual(levels, want) {
			t.Errorf("got the Pod Security levels %v, want %v", levels, want)
		}
		onHost := lists.Filter(c.pods, func(pod v1.Pod) bool { return pod.Spec.HostNetwork })
		if len(onHost) != 3 {
			t.Fatalf("got %d pods on the host network, want 3", len(onHost))
		}
		server := c.pods[0].Spec
		for _, pod := range onHost {
			container := pod.Spec.Containers[0]
			unprivileged := reflect.DeepEqual(pod.Spec.SecurityContext, server.SecurityContext) && reflect.DeepEqual(container.SecurityContext, server.Containers[0].SecurityContext)
			listens := len(container.Ports) > 0 || strings.Contains(container.Command[2], `"serve"`)
			accepted := strings.Contains(container.Command[2], `"run":"`+own+`"`) // servers answer only their own run
			if pod.Namespace != host || !unprivileged || listens || !accepted || len(pod.Spec.ImagePullSecrets) != 1 {
				t.Errorf("got %+v", pod)
			}
		}
	})
}

func TestNodeToPod_Skipped(t *testing.T) {
	const (
		podSecurity = `violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)`
		refused     = " refuses the probes on the host network"
	)
	for name, test := range map[string]struct {
		namespace, message, overrides string
		noNamespace                   bool
		hang                          []int
		detail, note                  string
		// seconds is how long the whole run may take.
		seconds int
	}{
		"Pod Security by default": {message: podSecurity, detail: "Pod Security" + refused, note: "add --label pod-security.kubernetes.io/enforce=privileged"},
		"Pod Security in team":    {namespace: team, message: podSecurity, detail: "Pod Security" + refused, note: "--namespace NAME"},
		"a webhook":               {message: `admission webhook "gate" denied the request: no`, detail: "admission webhook" + refused, note: "webhook gate"},
		"no second namespace":     {noNamespace: true, detail: "RBAC" + refused, note: "--namespace NAME"},
		"overrides":               {overrides: `{"spec":{"hostNetwork":false}}`, detail: "no probe ran on the host network", note: "turned hostNetwork off"},
		"a full quota":            {namespace: team, message: "exceeded quota: budget, requested: count/pods=1", detail: "ResourceQuota" + refused, note: "make room", seconds: 20},
		"none starts":             {hang: []int{0, 1, 2}, detail: "no probe ran on the host network", note: "CreateContainerError: denied", seconds: 50},
		"one does not start":      {hang: []int{1}, detail: "no result from n1; the other nodes reach pods", note: "from n1 to pods", seconds: 50},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, o, began := newCluster(t, 3), options(), time.Now()
				o.Namespace, o.Overrides, c.hostPodsHang = test.namespace, []byte(test.overrides), test.hang
				var refusals atomic.Int32
				c.refuse("*", func(created runtime.Object) error {
					if pod, isPod := created.(*v1.Pod); isPod && pod.Spec.HostNetwork && test.message != "" {
						refusals.Add(1)
						return forbidden(test.message)
					}
					if test.noNamespace && strings.HasSuffix(created.(metav1.Object).GetName(), "-host") {
						return forbidden(`User "me" cannot create resource "namespaces"`)
					}
					return nil
				})
				report := c.run(t.Context(), c.verifier(), o)
				c.want(report, Passed, "")
				if got := nodeToPodOf(report); got != "skipped: "+test.detail || len(report.Notes) != 1 || !strings.Contains(report.Notes[0], test.note) {
					t.Errorf("got %q and the notes %q, want %q and %q", got, report.Notes, test.detail, test.note)
				}
				if took := time.Since(began); took > time.Duration(max(test.seconds, 8))*time.Second || test.seconds == 0 && refusals.Load() > 1 {
					t.Errorf("the run took %s, and %d pods were refused", took, refusals.Load())
				}
			})
		})
	}
}

// onlyRuleForPods is a cloud whose security groups allow incoming traffic only from the cluster CIDR.
type onlyRuleForPods struct{ Cloud }

func (c onlyRuleForPods) SecurityGroups(ctx context.Context, name string) ([]neutron.SecurityGroup, error) {
	groups, err := c.Cloud.SecurityGroups(ctx, name)
	for i := range groups {
		groups[i].Rules = rightFacts(0).groups["nodes"].Rules
	}
	return groups, err
}

func TestNodeToPod_FailsOnlyWithCauseInAPI(t *testing.T) {
	for name, test := range map[string]struct {
		withCloud, policy bool
		result            State
		state, findings   string
	}{
		"a missing rule":  {withCloud: true, result: Failed, state: "failed", findings: "node to pod: NoRuleForNodes n0 n1 n2"},
		"a NetworkPolicy": {withCloud: true, policy: true, result: Passed, state: "warning"},
		"no known cause":  {result: Passed, state: "warning"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, o := newCluster(t, 3), options()
				o.Namespace, o.ClusterCIDRs, c.noRuleForNodes = team, []netip.Prefix{clusterCIDR}, []int{0, 1, 2}
				v := c.verifier()
				if test.withCloud {
					_, v = c.onCloud()
					v.Cloud, v.Explainer = onlyRuleForPods{v.Cloud}, nil
				}
				if test.policy {
					kubetest.Create(t, c.NetworkingV1().NetworkPolicies(team), &networkingv1.NetworkPolicy{ObjectMeta: inTeam("only-pods")})
				}
				report := c.run(t.Context(), v, o)
				c.want(report, test.result, test.findings)
				if got := nodeToPodOf(report); got != test.state+": no answer on 6 of 6 paths" || len(report.Findings)+len(report.Warnings) != 1 {
					t.Errorf("got %q with %+v", got, report.Warnings)
				}
				if test.policy != strings.Contains(fmt.Sprint(report.Notes), "NetworkPolicy only-pods") {
					t.Errorf("got the notes %q", report.Notes)
				}
			})
		})
	}
}

func TestNodeToPod_Causes(t *testing.T) {
	overlay := func(f *facts) {
		f.routers["subnet"][0].table = neutron.NewRouteTable(nil)
		for _, port := range f.ports {
			port.AddressPairs = nil
		}
	}
	lost := network{noRuleForNodes: []int{1}}
	for name, test := range map[string]struct {
		network    network
		facts      func(*facts)
		state      State
		want, says string
	}{
		"no rule for nodes": {lost, func(*facts) {}, Failed, "node to pod: NoRuleForNodes n1", "--ingress --ethertype IPv4 --protocol any --remote-ip 192.168.0.0/16 nodes"},
		"no rule, own IPAM": {lost, func(f *facts) { f.routesOff = true }, Failed, "node to pod: NoRuleForNodes n1", "own addresses"},
		"the rule exists":   {lost, func(f *facts) { setRules(f, neutron.RuleMatch{RemoteGroupID: "nodes"}) }, Warning, "node to pod: DroppedOnTheWay n1", "may be intended"},
		"an overlay":        {lost, overlay, Warning, "node to pod: DroppedOnTheWay n1", "may be intended"},
		"no cloud":          {lost, func(f *facts) { *f = facts{} }, Warning, "node to pod: DroppedOnTheWay n1", "security groups must allow"},
		"no address pair":   {lost, func(f *facts) { overlay(f); f.routesOff = true }, Failed, "node to pod: VisibleInAPI n1", "--allowed-address"},
		"no route": {lost, func(f *facts) {
			overlay(f)
			f.chains["n1"] = &explain.Chain{Hops: []explain.Hop{{Hop: "route", State: explain.Broken, Cause: "No route."}}}
		}, Failed, "node to pod: VisibleInAPI n1", "No route."},
		"pod to pod has the cause": {network{noRoute: []int{1}}, func(*facts) {}, Failed, "pod to pod: RouteNotApplied n1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := rightFacts(3)
			test.facts(f)
			found := diagnose(test.network.observe(3), f)
			if state := nodeToPodState(found, f); state != test.state || summary(found) != test.want || !strings.Contains(fmt.Sprint(found), test.says) {
				t.Fatalf("got %s with %+v, want %s with %q and %q", state, found, test.state, test.want, test.says)
			}
			fixtest.RunsAsPrinted(t, found[0].Fix)
		})
	}
}

func TestNodeToPod_ExplainsTheLoadBalancer(t *testing.T) {
	o := (&network{noRuleForNodes: []int{1}}).observe(3)
	o.balancer = checkOutcome{failure: "no answer", provisioned: true}
	if got := fmt.Sprint(diagnose(o, rightFacts(3))); !strings.Contains(got, "Repair node to pod first") {
		t.Errorf("got %s", got)
	}
}

func TestNodeToPod_InterruptedLeavesNothing(t *testing.T) {
	for _, at := range []string{"starting on", "results from"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			v := c.verifier()
			v.Progress = func(checks []Check) {
				if slices.ContainsFunc(checks, func(c Check) bool { return c.Name == CheckNodeToPod && strings.HasPrefix(c.Detail, at) }) {
					cancel()
				}
			}
			report := c.run(ctx, v, options())
			if c.want(report, Incomplete, ""); nodeToPodOf(report) != "skipped: interrupted" || len(report.Notes) > 0 {
				t.Errorf("got %s and the notes %q", nodeToPodOf(report), report.Notes)
			}
		})
	}
}

func TestNodeToPod_KilledRunCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours := map[string]string{managedByLabel: managerName}
		c := newCluster(t, 2, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "underlay-verify-dead", Labels: ours}},
			&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "underlay-verify-dead-host", Labels: ours}})
		report := c.run(t.Context(), c.verifier(), options())
		if c.want(report, Passed, ""); !strings.HasSuffix(checksOf(report), "also of 1 killed run") {
			t.Errorf("got\n%s", checksOf(report))
		}
	})
}
