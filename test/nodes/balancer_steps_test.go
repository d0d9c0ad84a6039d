//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/test/internal/tenant"
)

// everyNodeAnswers: kube-proxy of any node leads to the pod, in its own name.
func everyNodeAnswers(w *testLab) {
	gateway := netip.MustParsePrefix(w.podCIDR("node-2")).Addr().Next() // node-2, as its own pods see it
	want := []string{w.machine("node-1").Address, gateway.String(), w.machine("node-3").Address}
	slices.Sort(want)
	w.always("get", pageAt(w.address(everyNode)), func(all []asked) bool { return slices.Equal(want, sourcesOf(all)) })
}

// sourcesOf are those that pages have seen, each once.
func sourcesOf(all []asked) []string {
	var sources []string
	for _, a := range all {
		sources = append(sources, a.source)
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

func throughUDP(w *testLab) {
	w.always("udp", w.address(everyNode)+":53", by("page-1"))
}

// onlyThePodsNode: the other nodes fail their health checks. The page sees the
// amphora: a load balancer that is a proxy hides the client, and no node does.
func onlyThePodsNode(w *testLab) {
	address := w.address(podsNode)
	want := []string{w.amphora(address).FixedIPs[0].Address}
	w.always("get", pageAt(address), func(all []asked) bool { return slices.Equal(want, sourcesOf(all)) && by("page-1")(all) })
}

// podIsTheMember: the load balancer reaches the pod over the pod's route, past all
// NodePorts and kube-proxies.
func podIsTheMember(w *testLab) {
	address := w.address(direct)
	want := []string{w.amphora(address).FixedIPs[0].Address}
	w.always("get", pageAt(address), func(all []asked) bool { return slices.Equal(want, sourcesOf(all)) && by("page-1")(all) })
	page, err := w.Client.CoreV1().Pods("default").Get(w.t.Context(), "page-1", metav1.GetOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	if members, err := w.members(w.t.Context()); err != nil || !slices.Contains(members, page.Status.PodIP) {
		w.t.Errorf("got members %v (%v), want the pod at %s among them", members, err, page.Status.PodIP)
	}
	if port := w.service(direct).Spec.Ports[0].NodePort; port != 0 {
		w.t.Errorf("the Service has NodePort %d: nothing is shown", port)
	}
}

// backPort is where nodes let the load balancer in for a Service.
func (l *testLab) backPort(name string) int {
	l.t.Helper()
	if port := l.service(name).Spec.Ports[0].NodePort; port != 0 {
		return int(port)
	}
	return pagePort
}

// amphora is the port of the one behind a floating IP.
func (l *testLab) amphora(floating string) tenant.Port {
	l.t.Helper()
	virtual := l.behind(floating)
	ports, err := l.Cloud.Ports(l.t.Context(), l.Network.ID)
	if err != nil {
		l.t.Fatal(err)
	}
	at := slices.IndexFunc(ports, func(p tenant.Port) bool {
		return slices.ContainsFunc(p.Pairs, func(pair tenant.Pair) bool { return strings.TrimSuffix(pair.Address, "/32") == virtual })
	})
	if at < 0 {
		l.t.Fatalf("no port may send from %s: %v", virtual, ports)
	}
	return ports[at]
}

// behind is the VIP that a floating IP leads to.
func (l *testLab) behind(floating string) string {
	l.t.Helper()
	all, err := l.Cloud.FloatingIPs(l.t.Context(), l.Network.RouterID)
	if err != nil {
		l.t.Fatal(err)
	}
	at := slices.IndexFunc(all, func(ip tenant.FloatingIP) bool { return ip.Address == floating })
	if at < 0 {
		l.t.Fatalf("no floating IP %s: %v", floating, all)
	}
	return all[at].Fixed
}

// namesTheClient: a page that understands the PROXY protocol, in either version, or
// X-Forwarded-For sees the client's own address, and always by way of the same node.
func namesTheClient(w *testLab) {
	address, client := w.address(proxied), w.OutsideAddress().Addr().String()
	for at, version := range map[string]string{pageAt(address): "v1 ", pageAt(address + ":81"): "v2 ", pageAt(address + ":82"): ""} {
		w.always("get", at, func(all []asked) bool {
			sources := sourcesOf(all)
			return len(sources) == 1 && strings.HasPrefix(sources[0], version+client+" by way of ") && by("page-1")(all)
		})
	}
}

// edit changes a Service as kubectl edit does.
func (l *testLab) edit(name string, change func(*corev1.ServiceSpec)) {
	l.t.Helper()
	kubetest.Update(l.t, l.Client.CoreV1().Services("default"), name, func(s *corev1.Service) { change(&s.Spec) })
}

func onlyFromRanges(w *testLab) {
	at := pageAt(w.address(everyNode))
	w.edit(everyNode, func(s *corev1.ServiceSpec) { s.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} })
	w.never("get", at)
	w.edit(everyNode, func(s *corev1.ServiceSpec) {
		s.LoadBalancerSourceRanges = []string{"192.0.2.0/24", w.OutsideAddress().Masked().String()}
	})
	w.always("get", at, by("page-1"))
}

// groupIsTheWay: the nodes let the load balancer in at the Service's NodePort, by
// one rule, and without it nothing arrives.
func groupIsTheWay(w *testLab) {
	at, port := pageAt(w.address(everyNode)), int(w.service(everyNode).Spec.Ports[0].NodePort)
	rule := w.ruleFor(port)
	if rule.RemoteCIDR != w.Network.Subnet.String() || rule.Protocol != "tcp" {
		w.t.Errorf("rule %+v: want one for TCP from the load balancers' subnet", rule)
	}
	if err := w.Cloud.DeleteRule(w.t.Context(), rule.ID); err != nil {
		w.t.Fatal(err)
	}
	w.never("get", at)
	if err := w.Cloud.AddRule(w.t.Context(), rule); err != nil {
		w.t.Fatal(err)
	}
	w.always("get", at, by("page-1"))
	w.never("get", pageAt(fmt.Sprint(w.machine("node-1").Address, ":", port))) // the client does not come that way
}

// ruleFor is the one rule of all security groups that names a NodePort.
func (l *testLab) ruleFor(port int) tenant.Rule {
	l.t.Helper()
	groups, err := l.Cloud.Groups(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	var found []tenant.Rule
	for _, group := range groups {
		carried, err := l.carried(l.t.Context(), group.ID)
		if err != nil {
			l.t.Fatal(err)
		}
		for _, rule := range group.Rules {
			if carried && rule.PortMin == port {
				found = append(found, rule)
			}
		}
	}
	if len(found) != 1 {
		l.t.Fatalf("got rules %v, want one for port %d", found, port)
	}
	return found[0]
}

// carried says that a port of the tenant network has a security group.
func (l *testLab) carried(ctx context.Context, group string) (bool, error) {
	ports, err := l.Cloud.Ports(ctx, l.Network.ID)
	return slices.ContainsFunc(ports, func(p tenant.Port) bool { return slices.Contains(p.Groups, group) }), err
}

// podMoves: with the Local policy, traffic follows the pod as soon as the health
// checks have seen it.
func podMoves(w *testLab) {
	at := pageAt(w.address(podsNode))
	if err := w.Client.CoreV1().Pods("default").Delete(w.t.Context(), "page-1", metav1.DeleteOptions{}); err != nil {
		w.t.Fatal(err)
	}
	w.never("get", at)
	w.addPod("page-2", "page", "node-3")
	moved := time.Now()
	w.always("get", at, by("page-2"))
	w.log(fmt.Sprintf("%.1f s after the pod runs elsewhere, all answers come from there", time.Since(moved).Seconds()))
	w.always("get", pageAt(w.address(everyNode)), by("page-2"))
	w.always("get", pageAt(w.address(direct)), by("page-2"))
}

// memberLeaves: a node whose server is deleted leaves all load balancers.
func memberLeaves(w *testLab) {
	gone := w.machine("node-2").Address
	if err := w.Remove(w.t.Context(), w.machine("node-2")); err != nil {
		w.t.Fatal(err)
	}
	w.until(balancerTime, func(ctx context.Context) string {
		members, err := w.members(ctx)
		if err != nil || len(members) == 0 || slices.Contains(members, gone) {
			return fmt.Sprintf("members %v (%v), want %s to be gone", members, err, gone)
		}
		return ""
	})
	w.log("the node that left is no member")
	for _, name := range []string{everyNode, podsNode, direct} {
		w.always("get", pageAt(w.address(name)), by("page-2"))
	}
}

// members are the addresses of all members of all load balancers.
func (l *testLab) members(ctx context.Context) ([]string, error) {
	balancers, err := l.Cloud.Balancers(ctx, l.Network.ID)
	if err != nil {
		return nil, err
	}
	var all []string
	for _, b := range balancers {
		if err := l.Cloud.ReadBalancer(ctx, &b); err != nil {
			return nil, err
		}
		for _, pool := range b.Pools {
			for _, member := range pool.Serving {
				all = append(all, member.Address)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// nothingOfServices: Services that are deleted answer no more, and the cloud has
// nothing of them.
func nothingOfServices(w *testLab) {
	names := []string{everyNode, podsNode, proxied, direct}
	addresses := map[string]string{}
	var groups []string
	for _, name := range names {
		addresses[name] = w.address(name)
		groups = append(groups, w.ruleFor(w.backPort(name)).GroupID)
	}
	for _, name := range names {
		if err := w.Client.CoreV1().Services("default").Delete(w.t.Context(), name, metav1.DeleteOptions{}); err != nil {
			w.t.Fatal(err)
		}
	}
	w.until(balancerTime, func(ctx context.Context) string {
		for _, name := range names {
			if _, err := w.Client.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
				return fmt.Sprintf("%s is still there (%v)", name, err)
			}
		}
		return ""
	})
	w.log("the Services are gone")
	for _, name := range names {
		w.never("get", pageAt(addresses[name]))
	}
	balancers, errBalancers := w.Cloud.Balancers(w.t.Context(), w.Network.ID)
	floating, errFloating := w.Cloud.FloatingIPs(w.t.Context(), w.Network.RouterID)
	left, errGroups := w.Cloud.Groups(w.t.Context())
	left = slices.DeleteFunc(left, func(g tenant.Group) bool { return !slices.Contains(groups, g.ID) })
	if len(balancers)+len(floating)+len(left) > 0 || errBalancers != nil || errFloating != nil || errGroups != nil {
		w.t.Errorf("left: load balancers %v (%v), floating IPs %v (%v), security groups %v (%v)", balancers, errBalancers, floating, errFloating, left, errGroups)
	}
}
