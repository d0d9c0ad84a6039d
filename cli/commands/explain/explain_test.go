package explain

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2"

	"underlay/cli/explain"
	"underlay/cli/report"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// living is the shared fixture, with a method that runs the command.
type living struct{ *tooltest.Living }

func newLiving(t *testing.T) *living { return &living{tooltest.NewLiving(t)} }

// explain runs the command. What it would ask of DNS and of the load balancer stays in the test.
func (w *living) explain(output string, args ...string) (code int, out string) {
	w.T.Helper()
	o := Options{Target: w.Target(), JSON: output == "json"}
	o.Resolve = func(_ context.Context, host string) ([]netip.Addr, error) {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	o.Dial = func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("nothing is reached from a test")
	}
	if at := slices.Index(args, "-n"); at >= 0 {
		o.Target.Namespace, args = args[at+1], slices.Delete(slices.Clone(args), at, at+2)
	}
	if at := slices.Index(args, "--exit-code"); at >= 0 {
		o.ExitCode, args = true, args[:at]
	}
	if len(args) > 0 {
		o.Timeout = time.Minute
	}
	var text bytes.Buffer
	err := Explain(klog.NewContext(w.T.Context(), logr.Discard()), &text, args, o)
	if err != nil {
		text.WriteString(err.Error())
	}
	return report.ExitCode(err), text.String()
}

func TestExplain_Arguments(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	address := w.Cloud.FloatingIPs()[0].Address
	for _, args := range [][]string{
		{address}, {address + ":443"}, {"https://" + address + "/cart"}, {w.Cloud.LoadBalancers()[0].VIPAddress},
		{"service", "shop/web"}, {"svc/web", "-n", "shop"}, {"service", "web", "-n", "shop"}, {"web", "-n", "shop"}, {"shop/web"}, {"svc/shop/web"}, {"Services", "shop/web"},
	} {
		if _, out := w.explain("text", args...); !strings.HasPrefix(out, "Service shop/web") {
			t.Errorf("%v: got\n%s", args, out)
		}
	}
	for _, args := range [][]string{{"node", "blue-0"}, {"no/blue-0"}, {"blue-0"}, {w.Stack.Servers[0].Addresses[0]}, {"10.244.0.9"}} {
		if _, out := w.explain("text", args...); !strings.HasPrefix(out, "Node blue-0") {
			t.Errorf("%v: got\n%s", args, out)
		}
	}
	for want, args := range map[string][]string{
		"another namespace: shop/web":   {"service", "web"},
		"a Service, node, PVC or pod":   {"nothing", "-n", "shop"},
		"with the address 192.0.2.1":    {"192.0.2.1"},
		"PersistentVolume pvc-9":        {"pv/pvc-9"},
		"unsupported kind job":          {"job", "web-0"},
		"unsupported kind deploy:":      {"deploy/web", "-n", "shop"},
		"kind deployment.apps:":         {"deployment.apps/web"},
		"if ingress is a namespace":     {"ingress/web"},
		"find pod default/web-9":        {"pod/web-9"},
		"is not a valid name":           {"node", "shop/blue-0"},
		"PersistentVolumeClaim shop/db": {"pvc/db", "-n", "shop"},
	} {
		if code, out := w.explain("text", args...); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%v: got exit code %d and\n%s\nwant %q", args, code, out, want)
		}
	}
}

// The first line names the hop, its line is marked, and cause and fix are below.
func TestExplain_MarksBrokenHop(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	w.Kube.PrependReactor("list", "endpointslices", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewServiceUnavailable("busy")
	})
	w.Cloud.SetLoadBalancerStatus(w.Cloud.LoadBalancers()[0].ID, "ERROR")
	w.Cloud.SetLoadBalancerOperatingStatus(w.Cloud.LoadBalancers()[0].ID, "OFFLINE")
	code, out := w.explain("text", "svc/web", "-n", "shop")
	for _, want := range []string{
		"Service shop/web is broken. Failed check: load balancer\nThis report is incomplete: the Kubernetes API server", "\n> broken    load balancer    ", "\n  unknown   pods", "\nCause: The load balancer", "\nFix:\n  openstack loadbalancer status show ",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if code != 1 {
		t.Errorf("got exit code %d, want 1: the pods could not be read", code)
	}
	var got explain.Chain
	_, out = w.explain("json", "svc/web", "-n", "shop")
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&got); err != nil || got.Broken != "load balancer" || len(got.Hops) != 16 {
		t.Errorf("got %v and\n%s", err, out)
	}
}

// With the rights of status, and the credential of the controller manager, a healthy Service and node
// have no fault and no unknown hop: nothing more may be needed.
func TestExplain_Rights(t *testing.T) {
	w := newLiving(t)
	conf := w.Conf
	w.Monitored()
	w.Healthy()
	w.Restrict()
	w.Monitored()
	w.AllowOnly("list nodes", "list services", "list persistentvolumes", "get namespaces")
	w.Cloud.ResetCalls()
	for _, name := range []string{"svc/shop/web", "no/blue-0"} {
		if code, out := w.explain("text", name); code != 0 || !strings.Contains(out, ": no problem was found. Not checked: ") {
			t.Errorf("%s: got exit code %d and\n%s", name, code, out)
		}
	}
	for _, call := range w.Cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" {
			t.Errorf("it wrote: %s %s", call.Method, call.Path)
		}
	}
	// A claim is known by its PersistentVolume.
	w.Conf = conf
	id := w.Volume("pvc-1", "prod")
	pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-1"}, Spec: v1.PersistentVolumeSpec{
		ClaimRef: &v1.ObjectReference{Namespace: "shop", Name: "data"}, PersistentVolumeSource: v1.PersistentVolumeSource{Cinder: &v1.CinderPersistentVolumeSource{VolumeID: id}},
	}}
	if err := w.Kube.Tracker().Add(pv); err != nil {
		t.Fatal(err)
	}
	if code, out := w.explain("text", "pvc/shop/data"); code != 1 || !strings.Contains(out, id+", available") || !strings.Contains(out, "volumeattachments") {
		t.Errorf("a PVC: got exit code %d and\n%s", code, out)
	}
}

// A service that does not answer is a hop that says so, within the time.
func TestExplain_CloudTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &living{tooltest.NewBubbleLiving(t)}
		w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/*", Kind: simulator.Hang})
		o := Options{Target: w.Target(), Timeout: time.Second}
		var out bytes.Buffer
		err := Explain(klog.NewContext(t.Context(), logr.Discard()), &out, []string{"svc/shop/web"}, o)
		if report.ExitCode(err) != 1 || !strings.Contains(out.String(), "could not be read: the request timed out") ||
			strings.Count(out.String(), "the request timed out") != 1 || !strings.Contains(out.String(), "--timeout 30s") {
			t.Errorf("got %v and\n%s", err, out.String())
		}
	})
}

func TestExplain_ClusterAndExitCode(t *testing.T) {
	w := newLiving(t)
	w.Monitored()
	w.Healthy()
	for _, args := range [][]string{{"--exit-code"}, {"shop/web", "--exit-code"}, {"blue-0", "--exit-code"}} {
		if code, out := w.explain("text", args...); code != 0 || !strings.Contains(out, ": nothing is broken, according to the APIs\n") || !strings.Contains(out, "underlay verify") {
			t.Errorf("%v, healthy: got exit code %d and\n%s", args, code, out)
		}
	}
	w.Cloud.SetRoutes(w.Stack.Router, nil)
	w.Cloud.EditLoadBalancer(w.Cloud.LoadBalancers()[0].Listeners[0].ID, simulator.Attributes{"admin_state_up": false})
	for _, args := range [][]string{{}, {"shop/web"}, {"blue-0"}} {
		code, out := w.explain("text", args...)
		if flagged, _ := w.explain("text", append(args, "--exit-code")...); code != 0 || flagged != ExitBroken || strings.Count(out, "Cause: The router has no route") != 1 {
			t.Errorf("%v: got the exit codes %d and %d, and\n%s", args, code, flagged, out)
		}
		for one := range strings.Lines(out) {
			if report.Length(strings.TrimSuffix(one, "\n")) > 80 {
				t.Errorf("%v: a long line: %s", args, one)
			}
		}
	}
	var got explain.Overview
	if _, out := w.explain("json"); json.Unmarshal([]byte(out), &got) != nil || len(got.Findings) != 2 || got.Findings[0].Hop != "route" || len(got.Findings[0].Objects) != 3 {
		t.Errorf("got\n%s", out)
	}
}

func TestExplain_ShowsWarnings(t *testing.T) {
	w := newLiving(t)
	w.Monitored()
	w.Healthy()
	w.Edit(func(s *v1.Service) { s.Annotations["loadbalancer.openstack.org/proxy-protokol"] = "v2" })
	kubetest.Create(t, w.Kube.CoreV1().Events("shop"), &v1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: "web.1"}, InvolvedObject: v1.ObjectReference{Kind: "Service", Namespace: "shop", Name: "web"},
		Type: v1.EventTypeWarning, Reason: "UnknownAnnotation", LastTimestamp: metav1.Now(),
	})
	for _, args := range [][]string{{"shop/web", "--exit-code"}, {"--exit-code"}} {
		code, out := w.explain("text", args...)
		if code != 0 || strings.Contains(out, "nothing is broken") || !strings.Contains(out, "see 1 warning below") || !strings.Contains(out, "proxy-protokol") {
			t.Errorf("%v: got exit code %d and\n%s", args, code, out)
		}
	}
}

func TestExplain_TakesPod(t *testing.T) {
	w := newLiving(t)
	kubetest.Create(t, w.Kube.CoreV1().Pods("shop"), &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "db-0"}, Spec: v1.PodSpec{NodeName: "blue-0"}})
	kubetest.Create(t, w.Kube.CoreV1().Services("pods"), &v1.Service{ObjectMeta: metav1.ObjectMeta{Name: "api"}, Spec: v1.ServiceSpec{Ports: []v1.ServicePort{{Port: 80}}}})
	kubetest.Create(t, w.Kube.CoreV1().Pods("jobs"), &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "mail"}})
	for args, want := range map[string]string{
		"pod/db-0 -n shop": "Pod shop/db-0", "po shop/db-0": "Pod shop/db-0", "shop/db-0": "Pod shop/db-0",
		"pod/db-0": "another namespace: shop/db-0", "pods/api": "Service pods/api", "jobs/mail": "Pod jobs/mail",
	} {
		if _, out := w.explain("text", strings.Fields(args)...); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in\n%s", args, want, out)
		}
	}
}
