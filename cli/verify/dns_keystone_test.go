package verify

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/cli/migration"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/probe"
)

const keystoneAddress = "keystone.example.org:5000"

// coreDNS returns the objects of a cluster DNS.
func coreDNS(replicas, available int32) []runtime.Object {
	meta := metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns", Labels: map[string]string{"k8s-app": "kube-dns"}}
	return []runtime.Object{
		&v1.Service{ObjectMeta: meta},
		&appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: &replicas}, Status: appsv1.DeploymentStatus{AvailableReplicas: available}},
	}
}

func everywhere(seen probe.Outward) func(int) probe.Outward {
	return func(int) probe.Outward { return seen }
}

func onlyOn(node int, seen probe.Outward) func(int) probe.Outward {
	return func(i int) probe.Outward { return map[int]probe.Outward{node: seen}[i] }
}

func (c *cluster) runOutward(o Options, needed bool) *Report {
	c.noBalancers = true // the Service of the DNS needs none
	o.DNS, o.Keystone = true, &Keystone{Address: keystoneAddress, Needed: needed}
	return c.run(c.t.Context(), c.verifier(), o)
}

// outwardSummary has the result, the states of the two checks, and the causes.
func outwardSummary(r *Report) string {
	states := map[string]State{}
	for _, c := range r.Checks {
		states[c.Name] = c.State
	}
	return fmt.Sprintf("%s: %s %s [%s] [%s]", r.Result, states[CheckDNS], states[CheckKeystone], summary(r.Findings), summary(r.Warnings))
}

func TestOutward_FailsOnlyWhatIsNotOnPurpose(t *testing.T) {
	unresolved := probe.Path{TCP: probe.NoSuchName}
	noDNS := probe.Outward{Service: probe.Timeout, KeystoneName: probe.Timeout, Keystone: unresolved}
	noOutsideNames := probe.Outward{KeystoneName: probe.Timeout, Keystone: unresolved}
	lostAfter := func(hops ...netip.Addr) probe.Outward {
		return probe.Outward{Keystone: probe.Path{TCP: probe.Timeout, Trace: probe.Trace{Hops: hops}}}
	}
	for name, test := range map[string]struct {
		dns    []runtime.Object
		seen   func(int) probe.Outward
		needed bool
		want   string
	}{
		"sound":              {coreDNS(2, 2), everywhere(probe.Outward{}), true, "ok: ok ok [] []"},
		"an older image":     {coreDNS(2, 2), nil, true, "failed: skipped skipped [probes: ImageUnusable n0 n1] []"},
		"no DNS":             {nil, everywhere(noDNS), true, "ok: skipped skipped [] []"},
		"DNS scaled to zero": {coreDNS(0, 0), everywhere(noDNS), true, "ok: skipped skipped [] []"},
		"DNS that crashes":   {coreDNS(2, 0), everywhere(noDNS), true, "failed: failed skipped [DNS: NameNotResolved n0 n1] []"},
		"DNS fails on one":   {coreDNS(2, 2), onlyOn(1, noDNS), true, "failed: failed ok [DNS: NameNotResolved n1] []"},
		"no outside names":   {coreDNS(2, 2), everywhere(noOutsideNames), false, "ok: ok warning [] [Keystone: NameNotResolved n0 n1]"},
		"no outside names for the driver": {
			coreDNS(2, 2), everywhere(noOutsideNames), true, "failed: ok failed [Keystone: NameNotResolved n0 n1] []",
		},
		"a policy refuses the name": {
			coreDNS(2, 2), everywhere(probe.Outward{KeystoneName: probe.Refused, Keystone: unresolved}), true, "ok: ok warning [] [Keystone: NameNotResolved n0 n1]",
		},
		"no way out": {coreDNS(2, 2), everywhere(lostAfter(nodeAddress(0), routerAddress)), false, "ok: ok warning [] [Keystone: TargetSilent n0 n1]"},
		"no way out for the driver": {
			coreDNS(2, 2), everywhere(lostAfter(nodeAddress(0), routerAddress)), true, "failed: ok failed [Keystone: TargetSilent n0 n1] []",
		},
		"a policy on the nodes drops": {coreDNS(2, 2), everywhere(lostAfter(nodeAddress(0))), true, "ok: ok warning [] [Keystone: TargetSilent n0 n1]"},
		"one node has no way out":     {coreDNS(2, 2), onlyOn(1, lostAfter(nodeAddress(1), routerAddress)), true, "ok: ok warning [] [Keystone: NoSNAT n1]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 2, test.dns...)
				c.outward = test.seen
				if got := outwardSummary(c.runOutward(options(), test.needed)); got != test.want {
					t.Errorf("got %s, want %s", got, test.want)
				}
			})
		})
	}
}

func TestOutward_NetworkPolicyMayDenyDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meta := metav1.ObjectMeta{Namespace: "ops", Name: "no-egress"}
		c := newCluster(t, 2, append(coreDNS(2, 2), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "ops"}}, &networking.NetworkPolicy{ObjectMeta: meta})...)
		c.outward = everywhere(probe.Outward{Service: probe.Timeout, KeystoneName: probe.Timeout, Keystone: probe.Path{TCP: probe.NoSuchName}})
		o := options()
		o.Namespace = "ops"
		if got, want := outwardSummary(c.runOutward(o, true)), "ok: warning skipped [] [DNS: NameNotResolved n0 n1]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestOutward_WaitsForDNSOfNewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, coreDNS(2, 0)...)
		ready := time.Now().Add(30 * time.Second)
		time.AfterFunc(time.Until(ready), func() {
			kubetest.Update(t, c.AppsV1().Deployments("kube-system"), "coredns", func(d *appsv1.Deployment) { d.Status.AvailableReplicas = 1 })
		})
		c.outward = func(int) probe.Outward {
			if time.Now().Before(ready) {
				return probe.Outward{Service: probe.Timeout}
			}
			return probe.Outward{}
		}
		if got, want := outwardSummary(c.runOutward(options(), true)), "ok: ok ok [] []"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestOutward_NamesTheDHCPAgent(t *testing.T) {
	agent := []neutron.Port{{DeviceOwner: "network:dhcp", FixedIPs: []neutron.FixedIP{{SubnetID: "subnet", Address: "192.168.0.2"}}}}
	for nameServers, want := range map[string]Reason{"": NameServerIgnoresPods, "192.168.0.2": NameServerIgnoresPods, "198.51.100.53": NameNotResolved} {
		seen, f := (&network{}).observe(2), rightFacts(2)
		seen.lookups = []lookupResult{{seen.nodes[0], probe.Outward{KeystoneName: probe.Timeout, Keystone: probe.Path{TCP: probe.NoSuchName}}}}
		f.options.Keystone = &Keystone{Address: keystoneAddress}
		f.dnsByDHCPAgent = map[string]bool{"subnet": usesDHCPAgent(&neutron.Subnet{ID: "subnet", NameServers: strings.Fields(nameServers)}, agent)}
		found := diagnose(seen, f)
		wantRule := want == NameServerIgnoresPods // another name server may just be down
		if len(found) != 1 || found[0].Reason != want || strings.Contains(fmt.Sprint(found[0].Fix), "th dport 53 masquerade") != wantRule {
			t.Errorf("name servers %q: got %+v, want %s, and the rule for port 53: %t", nameServers, found, want, wantRule)
		}
	}
}

func TestKeystoneOf(t *testing.T) {
	driver := func(change func(*v1.PodSpec)) *migration.Running {
		w := &migration.Workload{Program: migration.Driver, Containers: []int{0}, Pod: v1.PodSpec{Containers: []v1.Container{{Name: "cinder-csi-plugin"}}}}
		change(&w.Pod)
		running, _ := w.Open(t.Context(), kubetest.NewAPI()) // it names no cloud.conf
		return running
	}
	const url = "https://keystone.example.org/v3"
	address := "keystone.example.org:443"
	for name, test := range map[string]struct {
		url    string
		driver *migration.Running
		want   Keystone
	}{
		"no driver":    {"http://[2001:db8::1]:5000/v3", nil, Keystone{Address: "[2001:db8::1]:5000"}},
		"unknown":      {"", nil, Keystone{Unchecked: "its address is not known"}},
		"a tunnel":     {"http://127.0.0.1:5000/v3", nil, Keystone{Unchecked: "it has a loopback address"}},
		"a driver":     {url, driver(func(*v1.PodSpec) {}), Keystone{Address: address, Needed: true}},
		"host network": {url, driver(func(p *v1.PodSpec) { p.HostNetwork = true }), Keystone{Address: address}},
		"host alias":   {url, driver(func(p *v1.PodSpec) { p.HostAliases = []v1.HostAlias{{IP: "192.0.2.1"}} }), Keystone{Address: address}},
		"a proxy": {
			url, driver(func(p *v1.PodSpec) { p.Containers[0].Env = []v1.EnvVar{{Name: "https_proxy", Value: "proxy:3128"}} }),
			Keystone{Unchecked: "the cluster has a proxy for it"},
		},
	} {
		if got := *KeystoneOf(test.url, nil, test.driver); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
