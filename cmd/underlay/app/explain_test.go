package app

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
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kubetesting "k8s.io/client-go/testing"

	"underlay/pkg/explain"
	simulator "underlay/sandbox/openstack"
)

// explain runs the command. What it would ask of DNS and of the load balancer stays in the test.
func (w *living) explain(output string, args ...string) (code int, out string) {
	w.t.Helper()
	o := &explainOptions{clusterOptions: *w.options(), timeout: 10 * time.Second}
	o.output = output
	o.resolve = func(_ context.Context, host string) ([]netip.Addr, error) {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	o.dial = func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("nothing is reached from a test")
	}
	if at := slices.Index(args, "-n"); at >= 0 {
		o.namespace, args = args[at+1], slices.Delete(slices.Clone(args), at, at+2)
	}
	var text bytes.Buffer
	err := o.explain(withoutLogs(w.t.Context()), &text, args)
	if err != nil {
		text.WriteString(err.Error())
	}
	return codeOf(err), text.String()
}

func TestExplain_Arguments(t *testing.T) {
	w := newLiving(t)
	for _, args := range [][]string{
		{"service", "shop/web"}, {"svc/web", "-n", "shop"}, {"service", "web", "-n", "shop"}, {"web", "-n", "shop"}, {"shop/web"}, {"svc/shop/web"}, {"Services", "shop/web"},
	} {
		if _, out := w.explain("text", args...); !strings.HasPrefix(out, "Service shop/web") {
			t.Errorf("%v: got\n%s", args, out)
		}
	}
	for _, args := range [][]string{{"node", "blue-0"}, {"no/blue-0"}, {"blue-0"}} {
		if _, out := w.explain("text", args...); !strings.HasPrefix(out, "Node blue-0") {
			t.Errorf("%v: got\n%s", args, out)
		}
	}
	for want, args := range map[string][]string{
		"another namespace: shop/web":              {"service", "web"},
		"a Service, node or PersistentVolumeClaim": {"nothing", "-n", "shop"},
		"unsupported kind pod":                     {"pod", "web-0"},
		"is not a valid name":                      {"node", "shop/blue-0"},
		"PersistentVolumeClaim shop/db":            {"pvc/db", "-n", "shop"},
		"unknown output format \"x\"":              {"svc/web"},
	} {
		output := "text"
		if strings.Contains(want, "format") {
			output = "x"
		}
		if code, out := w.explain(output, args...); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%v: got exit code %d and\n%s\nwant %q", args, code, out, want)
		}
	}
}

// The first line names the hop, its line is marked, and cause and fix are below.
func TestExplain_MarksBrokenHop(t *testing.T) {
	w := newLiving(t)
	w.serve()
	w.kube.PrependReactor("list", "endpointslices", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewServiceUnavailable("busy")
	})
	w.cloud.SetLoadBalancerStatus(w.cloud.LoadBalancers()[0].ID, "ERROR")
	code, out := w.explain("text", "svc/web", "-n", "shop")
	for _, want := range []string{
		"Service shop/web is broken at: load balancer\n", "\n> broken   load balancer    ", "\n  unknown  pods", "\nCause: The last operation on it failed in Octavia", "\nFix:\n  openstack loadbalancer failover ",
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
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&got); err != nil || got.Broken != "load balancer" || len(got.Hops) != 10 {
		t.Errorf("got %v and\n%s", err, out)
	}
}

// With the rights of status, and the credential of the controller manager, a healthy Service and node
// are known to be healthy: nothing more may be needed.
func TestExplain_Rights(t *testing.T) {
	w := newLiving(t)
	conf := w.conf
	w.monitored()
	w.serve()
	w.restrict()
	w.monitored()
	w.allowOnly("list nodes", "list services", "list persistentvolumes", "get namespaces")
	w.cloud.ResetCalls()
	for _, name := range []string{"svc/shop/web", "no/blue-0"} {
		if code, out := w.explain("text", name); code != 0 || !strings.Contains(out, "nothing is broken") {
			t.Errorf("%s: got exit code %d and\n%s", name, code, out)
		}
	}
	for _, call := range w.cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" {
			t.Errorf("it wrote: %s %s", call.Method, call.Path)
		}
	}
	// A claim is known by its PersistentVolume.
	w.conf = conf
	id := w.volume("pvc-1", "prod")
	pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-1"}, Spec: v1.PersistentVolumeSpec{
		ClaimRef: &v1.ObjectReference{Namespace: "shop", Name: "data"}, PersistentVolumeSource: v1.PersistentVolumeSource{Cinder: &v1.CinderPersistentVolumeSource{VolumeID: id}},
	}}
	if err := w.kube.Tracker().Add(pv); err != nil {
		t.Fatal(err)
	}
	if code, out := w.explain("text", "pvc/shop/data"); code != 1 || !strings.Contains(out, id+", available") || !strings.Contains(out, "may not list volumeattachments") {
		t.Errorf("a claim: got exit code %d and\n%s", code, out)
	}
}

// monitored turns on what lets members be judged from outside.
func (w *living) monitored() {
	w.t.Helper()
	w.conf = w.write("cloud.conf", w.read(w.conf)+"\n[LoadBalancer]\nmanage-security-groups=true\ncreate-monitor=true\n")
}

// allowOnly denies all other calls to Kubernetes.
func (w *living) allowOnly(calls ...string) {
	w.kube.PrependReactor("*", "*", func(a kubetesting.Action) (bool, runtime.Object, error) {
		if slices.Contains(calls, a.GetVerb()+" "+a.GetResource().Resource) {
			return false, nil, nil
		}
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: a.GetResource().Resource}, "", errors.New("not yours"))
	})
}

// A service that does not answer is a hop that says so, within the time.
func TestExplain_CloudTimeout(t *testing.T) {
	w := newLiving(t)
	w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/*", Kind: simulator.Hang})
	o := &explainOptions{clusterOptions: *w.options(), timeout: time.Second}
	var out bytes.Buffer
	err := o.explain(withoutLogs(t.Context()), &out, []string{"svc/shop/web"})
	if codeOf(err) != 1 || !strings.Contains(out.String(), "unknown   load balancer    could not be read: no answer in time") {
		t.Errorf("got %v and\n%s", err, out.String())
	}
}
