package verify

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/explain"
	"underlay/cli/migration"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	"underlay/pkg/probe"
	simulator "underlay/sandbox/openstack"
)

func everything() Options {
	o := options()
	o.Egress, o.Balancer, o.Volume = "198.51.100.2:80", true, true
	return o
}

func checksOf(r *Report) string {
	var all []string
	for _, c := range r.Checks {
		all = append(all, fmt.Sprintf("%s %s: %s", c.State, c.Name, c.Detail))
	}
	return strings.Join(all, "\n")
}

// want checks the result, the summary of the findings, and that nothing is left.
func (c *cluster) want(r *Report, result State, findings string) {
	c.t.Helper()
	if r.Result != result || summary(r.Findings) != findings {
		c.t.Errorf("got %s with %q, want %s with %q\n%s\n%+v", r.Result, summary(r.Findings), result, findings, checksOf(r), r.Findings)
	}
	if left := c.left(); len(left) > 0 {
		c.t.Errorf("left: %v", left)
	}
}

func TestRun_Passes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		report := c.run(t.Context(), c.verifier(), everything())
		c.want(report, Passed, "")
		want := `ok probes: on 3 nodes
ok pod to pod: TCP and UDP on 9 paths
ok source address: pods see the sender's own address
ok full MTU: 1500 bytes, unfragmented
ok pod to node: the kubelet's port on 9 paths
ok node to pod: TCP and UDP on 6 paths
ok egress: 198.51.100.2:80 from every node
ok load balancer: 203.0.113.3 answered 6 requests in a row
ok volume: written on n0, read on n1
ok cleanup: nothing is left`
		if got := checksOf(report); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
		for _, pod := range c.pods {
			if pod.Spec.ActiveDeadlineSeconds == nil || *pod.Spec.AutomountServiceAccountToken || pod.Spec.Tolerations[0].Key != "" {
				t.Errorf("pod %s does not end by itself, has a token, or does not tolerate every taint", pod.Name)
			}
		}
	})
}

func TestRun_WorkIsLinear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 60)
		c.noRoute = []int{41}
		c.want(c.run(t.Context(), c.verifier(), options()), Failed, "pod to pod: RouteNotApplied n41")
		if most := 3*60 + 4; len(c.pods) > most {
			t.Errorf("got %d pods, want at most %d", len(c.pods), most)
		}
	})
}

func TestRun_Failures(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*cluster)
		want   string
	}{
		"no controller manager": {func(c *cluster) { c.noBalancers = true }, "load balancer: BalancerUnusable"},
		"one bad member":        {func(c *cluster) { c.lossy = true }, "load balancer: BalancerUnusable"},
		"no provisioner":        {func(c *cluster) { c.noVolumes = true }, "volume: VolumeUnusable"},
		"other data":            {func(c *cluster) { c.corrupt = true }, "volume: VolumeUnusable"},
		"no way out":            {func(c *cluster) { c.egress = map[int]probe.Path{1: {TCP: probe.Timeout}} }, "egress: NoSNAT n1"},
		"a node is not ready": {func(c *cluster) {
			kubetest.Update(c.t, c.CoreV1().Nodes(), "n2", func(n *v1.Node) { n.Status.Conditions = nil })
		}, "probes: ProbeNotStarted n2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				test.change(c)
				c.want(c.run(t.Context(), c.verifier(), everything()), Failed, test.want)
			})
		})
	}
}

func TestRun_InterruptedAnywhere(t *testing.T) {
	for after := 100 * time.Millisecond; after < 14*time.Second; after += 700 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			ctx, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			report := c.run(ctx, c.verifier(), everything())
			c.want(report, Incomplete, "")
			if slices.ContainsFunc(report.Checks, func(c Check) bool { return c.State != Passed && c.State != Skipped }) {
				t.Errorf("after %s:\n%s", after, checksOf(report))
			}
		})
	}
}

func TestRun_InterruptedDiagnosisNamesNoCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.carries = map[int]int{1: 1300}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, v := c.onCloud()
		v.Progress = func(checks []Check) {
			if strings.Contains(checks[len(checks)-1].Detail, "search for the causes") {
				cancel()
			}
		}
		report := c.run(ctx, v, options())
		if c.want(report, Incomplete, ""); len(report.Notes) > 0 {
			t.Errorf("got the notes %q", report.Notes)
		}
	})
}

func TestRun_HarmlessWarningIsNoCause(t *testing.T) {
	warning := func(reason string, at int64) *v1.Event {
		return &v1.Event{
			ObjectMeta: metav1.ObjectMeta{Namespace: "run", Name: reason}, InvolvedObject: v1.ObjectReference{Name: "server"},
			Type: v1.EventTypeWarning, Reason: reason, Message: reason, LastTimestamp: metav1.Unix(at, 0),
		}
	}
	c := newCluster(t, 1, warning("FailedCreatePodSandBox", 1), warning("MissingClusterDNS", 2), warning("FailedToCreateEndpoint", 3))
	r := &run{Verifier: c.verifier(), scope: runScope{id: "run", namespace: "run"}}
	if got := r.latestWarnings(t.Context())["server"]; got != "FailedCreatePodSandBox" {
		t.Errorf("got %q", got)
	}
}

func TestRun_SaysWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		giveUp := make(chan struct{})
		v := c.verifier()
		v.GiveUp, v.Progress = giveUp, func(checks []Check) {
			if last := checks[len(checks)-1]; last.Detail == "deleting the load balancer, the volume" {
				close(giveUp)
			}
		}
		report := c.run(t.Context(), v, everything())
		if got := checksOf(report); report.Result != Incomplete || !strings.HasSuffix(got, "failed cleanup: not gone yet: the load balancer, the volume") {
			t.Errorf("got %s:\n%s", report.Result, got)
		}
	})
}

func TestRun_RemovesOnlyKilledRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		namespace := func(name string, labels map[string]string) *v1.Namespace {
			return &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
		}
		ours := map[string]string{managedByLabel: managerName}
		c := newCluster(t, 2, namespace("underlay-verify-dead", ours), namespace("underlay-verify-alive", ours),
			namespace("underlay-verify-notes", nil), namespace("copied-labels", ours),
			&v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "underlay-verify-dead", Name: serviceName, Finalizers: []string{"example.org/x"}}})
		other := &run{Verifier: c.verifier(), scope: runScope{id: "underlay-verify-alive", namespace: "underlay-verify-alive"}}
		go other.sendHeartbeats(t.Context())
		report := c.run(t.Context(), c.verifier(), options())
		if got, want := fmt.Sprint(c.left()), "[copied-labels underlay-verify-alive underlay-verify-notes]"; got != want || !strings.HasSuffix(checksOf(report), "also of 1 killed run") {
			t.Errorf("got %s, want %s\n%s", got, want, checksOf(report))
		}
	})
}

func TestRun_Images(t *testing.T) {
	for _, test := range []struct {
		images   []string
		result   State
		findings string
	}{
		{[]string{foreignImage, missingImage, goodImage}, Passed, ""},
		{[]string{foreignImage}, Incomplete, "probes: ImageUnusable n0 n1"},
		{[]string{missingImage, missingImage}, Incomplete, "probes: ImageUnusable n0 n1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, o := newCluster(t, 2), options()
			o.Images = nil
			for _, name := range test.images {
				o.Images = append(o.Images, Image{Name: name})
			}
			c.want(c.run(t.Context(), c.verifier(), o), test.result, test.findings)
		})
	}
}

func TestRun_PullsAsTheWorkloadDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "kube-system", Name: name} }
		c := newCluster(t, 1,
			&v1.ServiceAccount{ObjectMeta: meta("default"), ImagePullSecrets: []v1.LocalObjectReference{{Name: "of-account"}}},
			&v1.Secret{ObjectMeta: meta("of-account"), Type: v1.SecretTypeDockerConfigJson},
			&v1.Secret{ObjectMeta: meta("of-pod"), Type: v1.SecretTypeDockerConfigJson},
			&v1.Secret{ObjectMeta: meta("cloud-config"), Type: v1.SecretTypeOpaque})
		workload := func(program migration.Program, image string) *migration.Running {
			return &migration.Running{Workload: &migration.Workload{Program: program, Meta: meta("x"), Containers: []int{0}, Pod: v1.PodSpec{
				Containers: []v1.Container{{Image: image, ImagePullPolicy: v1.PullNever}}, ImagePullSecrets: []v1.LocalObjectReference{{Name: "of-pod"}},
			}}}
		}
		o := options()
		o.Images = ImagesOf(workload(migration.Driver, foreignImage), nil, workload(migration.ControllerManager, goodImage))
		o.PullSecrets = []types.NamespacedName{{Namespace: "kube-system", Name: "cloud-config"}}
		report := c.run(t.Context(), c.verifier(), o)
		c.want(report, Passed, "")
		spec := c.pods[0].Spec
		got := fmt.Sprintf("%s %s %d %v", spec.Containers[0].Command[0], spec.Containers[0].ImagePullPolicy, len(spec.ImagePullSecrets), report.Notes)
		if want := "/bin/openstack-cloud-controller-manager Never 2 [The probes run without the pull secret kube-system/cloud-config: its type is Opaque.]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if named := ImagesNamed("mirror/cinder-csi-plugin", o.Images); len(named) != 2 || named[0].Program != "/bin/cinder-csi-plugin" || len(named[1].PullSecrets) != 1 {
			t.Errorf("got %+v", named)
		}
	})
}

func TestRun_Refuses(t *testing.T) {
	for want, change := range map[string]func(*cluster, *Options){
		"found no Linux node":        func(_ *cluster, o *Options) { o.Selector = "a=b" },
		"name one with --image":      func(_ *cluster, o *Options) { o.Images = nil },
		"found no StorageClass fast": func(_ *cluster, o *Options) { o.StorageClass = "fast" },
		"create a namespace for the probes: denied": func(c *cluster, _ *Options) {
			c.PrependReactor("create", "namespaces", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("denied") })
		},
	} {
		c, o := newCluster(t, 1), everything()
		change(c, &o)
		if _, err := c.verifier().Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) || len(c.left()) > 0 {
			t.Errorf("got %v and left %v, want %q", err, c.left(), want)
		}
	}
}

// onCloud gives the nodes servers, routes and address pairs in a simulated cloud, and returns a verifier that reads it.
func (c *cluster) onCloud() (*cloudtest.Cloud, Verifier) {
	cloud := cloudtest.New(simulator.Options{}, "192.168.0.0/16")
	var all []simulator.RouteState
	for i := range c.nodes {
		server := cloud.Boot(nodeName(i))
		cloud.SetPortFixedIPs(server.PortIDs[0], nodeAddress(i).String())
		cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: podCIDR(i)})
		all = append(all, simulator.RouteState{Destination: podCIDR(i), NextHop: nodeAddress(i).String()})
		kubetest.Update(c.t, c.CoreV1().Nodes(), nodeName(i), func(n *v1.Node) { n.Spec.ProviderID = "openstack:///" + server.ID })
	}
	cloud.SetRoutes(cloud.RouterID, all)
	v, client := c.verifier(), cloudtest.Client(c.t, cloud, openstack.New, openstack.Options{MaxAttempts: 1})
	v.Cloud = client
	v.Explainer = &explain.Reader{Kubernetes: c.Clientset, Cloud: client, Config: cloudtest.Config(c.t, cloud, "[Route]", "router-id="+cloud.RouterID)}
	return cloud, v
}

func TestRun_ReadsTheCloud(t *testing.T) {
	for name, test := range map[string]struct {
		change     func(*cluster, *cloudtest.Cloud)
		want, says string
	}{
		"a route is missing": {func(c *cluster, cloud *cloudtest.Cloud) {
			c.noRoute = []int{2}
			cloud.SetRoutes(cloud.RouterID, cloud.Router(cloud.RouterID).Routes[:2])
		}, "pod to pod: VisibleInAPI n2", "openstack router add route"},
		"the router is highly available": {func(c *cluster, cloud *cloudtest.Cloud) {
			c.noRoute = []int{2}
			cloud.AddPort(simulator.PortSpec{NetworkID: cloud.Nodes.ID, DeviceID: cloud.RouterID, DeviceOwner: "network:ha_router_replicated_interface"})
		}, "pod to pod: StaleRoute n2", "keepalived"},
		"the default group": {func(c *cluster, _ *cloudtest.Cloud) { c.noRule = []int{0, 1, 2} }, "pod to pod: RemoteGroupRule n0 n1 n2", "--remote-ip 10.0.0.0/8"},
		"the MTU":           {func(c *cluster, _ *cloudtest.Cloud) { c.carries = map[int]int{1: 1300} }, "full MTU: MTUTooLarge n1", "network"},
		"the gateway": {func(c *cluster, _ *cloudtest.Cloud) {
			c.egress = map[int]probe.Path{0: {TCP: probe.Timeout}, 1: {TCP: probe.Timeout}, 2: {TCP: probe.Timeout}}
		}, "egress: TargetSilent n0 n1 n2", "to repair it manually"},
		"one node gets out": {func(c *cluster, _ *cloudtest.Cloud) {
			c.egress = map[int]probe.Path{0: {TCP: probe.Timeout}, 1: {TCP: probe.Timeout}}
		}, "egress: NoSNAT n0 n1", "'{ 10.0.0.0/8, 192.168.0.0/16 }'"},
		"it is down": {func(c *cluster, cloud *cloudtest.Cloud) {
			c.noRoute = []int{2}
			cloud.AddFault(simulator.Fault{Match: "*", Status: 503})
		}, "pod to pod: RouteNotApplied n2", "the cloud could not be read"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, o := newCluster(t, 3), options()
				o.Egress, o.ClusterCIDRs = "198.51.100.2:80", []netip.Prefix{clusterCIDR}
				cloud, v := c.onCloud()
				test.change(c, cloud)
				report := c.run(t.Context(), v, o)
				c.want(report, Failed, test.want)
				if got := fmt.Sprint(report.Findings, report.Notes); !strings.Contains(got, test.says) {
					t.Errorf("got %s, want %q in it", got, test.says)
				}
			})
		})
	}
}

func TestRun_SharesReadsWithExplain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.noRule = []int{0, 1, 2, 3, 4}
		cloud, v := c.onCloud()
		c.run(t.Context(), v, options())
		if lists := cloud.Count("GET /v2.0/security-groups"); lists != 1 {
			t.Errorf("the security groups were listed %d times", lists)
		}
	})
}

func TestRun_NoCallToTheCloudWithoutFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		cloud, v := c.onCloud()
		c.want(c.run(t.Context(), v, options()), Passed, "")
		if calls := cloud.Calls(); len(calls) > 0 {
			t.Errorf("got %v", calls)
		}
	})
}
