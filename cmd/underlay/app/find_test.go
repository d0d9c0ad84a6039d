package app

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/text"
	"underlay/pkg/preflight"
	simulator "underlay/sandbox/openstack"
)

func TestStatus_NotServing(t *testing.T) {
	for want, spoil := range map[string]func(w *living) error{
		"service/shop/web, node/blue-0, node/blue-1: router blue-router is disabled": func(w *living) error {
			return routers.Update(w.t.Context(), w.neutron, w.stack.router, routers.UpdateOpts{AdminStateUp: new(false)}).Err
		},
		"does not exist in the project": func(w *living) error {
			return floatingips.Delete(w.t.Context(), w.neutron, w.cloud.FloatingIPs()[0].ID).Err
		},
		"listener set --enable": func(w *living) error {
			w.cloud.EditLoadBalancer(w.cloud.LoadBalancers()[0].Listeners[0].ID, simulator.Attributes{"admin_state_up": false})
			return nil
		},
		"shadowed, via": func(w *living) error {
			foreign := simulator.RouteState{Destination: "10.244.0.128/25", NextHop: "192.168.11.99"}
			w.cloud.SetRoutes(w.stack.router, append(w.cloud.Router(w.stack.router).Routes, foreign))
			return nil
		},
		"wrong, expired or deleted": func(w *living) error {
			w.cloud.SetPassword("other")
			return nil
		},
	} {
		w := newLiving(t)
		w.serve()
		if err := spoil(w); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if err := w.options().status(withoutLogs(t.Context()), &out); err != nil {
			printError(&out, err)
		}
		if strings.Count(out.String(), want) != 1 {
			t.Errorf("want %q once in\n%s", want, &out)
		}
	}
}

func TestStatus_SilentCloud(t *testing.T) {
	w := newLiving(t)
	w.cloud.AddFault(simulator.Fault{Match: "GET /v2*/*", Kind: simulator.Hang})
	o := w.options()
	o.patience = 200 * time.Millisecond
	var out bytes.Buffer
	if err := o.status(withoutLogs(t.Context()), &out); err == nil || strings.Count(err.Error(), "--timeout") != 1 || !strings.Contains(out.String(), "blue-0") {
		t.Errorf("got %v and\n%s", err, &out)
	}
}

func TestPlan_FlagsOfController(t *testing.T) {
	w := newLiving(t)
	w.serve()
	w.deployOld(w.conffile())
	if code, out := w.plan(func(o *clusterOptions) { o.cloudConfig, o.clusterName = "", "" }); code != 0 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

func TestMigrate_LifecycleOnly(t *testing.T) {
	w := newLiving(t)
	w.deployOld(w.conffile(), "--controllers=cloud-node-lifecycle")
	_, out := w.migrate()
	if !strings.Contains(out, "Load balancers: none, --controllers=") || strings.Contains(out, "shop/web") || strings.Contains(out, "configure-cloud-routes") || strings.Contains(out, "Rights to grant") {
		t.Errorf("got\n%s", out)
	}
}

func TestComplete_Targets(t *testing.T) {
	k := &kubeClient{client: newLiving(t).kube, namespace: "shop"}
	kubetest.Create(t, k.client.CoreV1().PersistentVolumes(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "data"}})
	for typed, want := range map[string][]string{"w": {"web"}, "no ": {"blue-0", "blue-1"}, "svc/": {"svc/web"}, "service shop/": {"shop/web"}, "pvc ": nil, "pv ": {"data"}} {
		words := strings.Split(typed, " ")
		args, prefix := words[:len(words)-1], words[len(words)-1]
		if got, _ := matching(targetNames(t.Context(), k, args, prefix), prefix); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", typed, got, want)
		}
	}
}

func TestRunAs_KubectlPlugin(t *testing.T) {
	for program, c := range map[string][2]string{"kubectl-underlay": {"--help", "kubectl underlay [command]"}, "kubectl_complete-underlay": {"sta", "status\t"}} {
		var out bytes.Buffer
		if code := RunAs(t.Context(), "/bin/"+program, []string{c[0]}, &out, &out); code != 0 || !strings.Contains(out.String(), c[1]) {
			t.Errorf("%s: got exit code %d and\n%s", program, code, &out)
		}
	}
}

func TestConfigCheck_FixesFold(t *testing.T) {
	var out bytes.Buffer
	showResults(&out, &page{width: 30}, []preflight.Result{{Check: "a", State: preflight.Fails, Fix: []text.Command{
		"# ask the operators of the cloud for it", "openstack router add subnet kubernetes kubernetes",
	}}})
	if want := "    # ask the operators of the\n    # cloud for it\n    openstack router add \\\n"; !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s", &out)
	}
}

func TestConfigCheck_Cloud(t *testing.T) {
	w := newLiving(t)
	for format, want := range map[string]string{"text": "--remote-ip 10.244.0.0/16", "json": `"check": "pod rules"`} {
		var out bytes.Buffer
		code := Run(t.Context(), []string{"config", "check", "--cloud", "--cluster-cidr=10.244.0.0/16", "-o", format, w.conf}, &out, &out)
		if code != exitErrors || !strings.Contains(out.String(), want) {
			t.Errorf("got exit code %d and\n%s", code, &out)
		}
	}
}
