package status

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/report"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestStatus_ServicesAndNodes(t *testing.T) {
	w := newLiving(t)
	status := func(output string) string {
		t.Helper()
		o := w.options()
		o.JSON = output == "json"
		var text bytes.Buffer
		if err := run(t.Context(), o, &text); err != nil {
			t.Fatal(err)
		}
		return text.String()
	}
	if out := status("text"); !strings.Contains(out, "not created") {
		t.Errorf("before there is a load balancer: got\n%s", out)
	}
	w.Monitored()
	w.Healthy()
	for _, pool := range w.Cloud.LoadBalancers()[0].Pools {
		w.Cloud.SetMemberOperatingStatus(pool.Members[0].ID, "ERROR")
	}
	w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: w.Stack.Servers[1].Addresses[0]}})
	var got struct {
		Services []Service
		Nodes    []Node
	}
	if err := json.Unmarshal([]byte(status("json")), &got); err != nil {
		t.Fatal(err)
	}
	got.Services[0].Operating = ""
	want := []Service{{
		Service: "shop/web", Addresses: []string{w.Cloud.FloatingIPs()[0].Address}, Balancer: w.Cloud.LoadBalancers()[0].ID,
		Provisioning: "ACTIVE", Listeners: []string{"TCP/80", "TCP/443"}, Healthy: 2, Members: 4, Faults: []Fault{{Hop: "node to pod"}},
	}}
	hopOnly := cmp.Transformer("hop", func(f Fault) string { return f.Hop })
	if diff := cmp.Diff(want, got.Services, hopOnly); diff != "" {
		t.Errorf("Services (-want +got):\n%s\n%s", diff, status("text"))
	}
	wantNodes := []Node{
		{Node: "blue-0", Ready: true, CIDR: "10.244.0.0/24", NextHop: w.Stack.Servers[1].Addresses[0], Fault: Fault{Hop: "route"}},
		{Node: "blue-1", Ready: true, CIDR: "10.244.1.0/24", Fault: Fault{Hop: "route"}},
	}
	if diff := cmp.Diff(wantNodes, got.Nodes, hopOnly); diff != "" {
		t.Errorf("nodes (-want +got):\n%s", diff)
	}
}

// Where the network plugin routes, a node is well when its port lets the pods through.
func TestStatus_AddressPairsOnly(t *testing.T) {
	w := newLiving(t)
	w.Conf = w.WriteFile("cloud.conf", w.ConfText()+"\n[Route]\naddress-pairs-only=true\n")
	port := w.Cloud.Port(w.Stack.Servers[0].PortIDs[0])
	w.Cloud.SetRoutes(w.Stack.Router, nil)
	w.Cloud.SetAddressPairs(w.Stack.Servers[1].PortIDs[0])
	got := w.read(w.options()).Nodes
	if len(got) < 2 || !got[0].OK || got[0].NextHop != port.FixedIPs[0].Address || got[1].OK || got[1].Fault.Hop != "address pairs" {
		t.Errorf("got %+v, want only the first node's pods let through", got)
	}
}

// A route leads to its node also where the Node shows another of the server's
// addresses ([Networking] internal-network-name), and however the address is spelled.
func TestStatus_NodeByServer(t *testing.T) {
	w := newLiving(t)
	node, err := w.Kube.CoreV1().Nodes().Get(t.Context(), "blue-0", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "172.16.0.9"}, {Type: v1.NodeInternalIP, Address: "fd00:10::5"}}
	if _, err := w.Kube.CoreV1().Nodes().UpdateStatus(t.Context(), node, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, hop := range []string{w.Stack.Servers[0].Addresses[0], "FD00:10:0::5"} {
		w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: hop}})
		got := w.read(w.options()).Nodes
		got[0].Fault = Fault{} // the server lacks the node's addresses
		if want := (Node{Node: "blue-0", Ready: true, CIDR: "10.244.0.0/24", NextHop: hop, OK: true}); got[0] != want {
			t.Errorf("got %+v, want %+v", got[0], want)
		}
	}
}

// Octavia refuses: what else there is to see is shown, since that is when people look.
func TestStatus_WithoutOctavia(t *testing.T) {
	w := newLiving(t)
	w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers", Kind: simulator.FailBefore, Status: 403})
	var out bytes.Buffer
	err := run(t.Context(), w.options(), &out)
	if report.ExitCode(err) != 1 || !strings.Contains(out.String(), "blue-0") || !strings.Contains(out.String(), Unknown) {
		t.Errorf("got %v and\n%s", err, out.String())
	}
}

// The members cannot be read: they are not told as failed.
func TestStatus_Unknowns(t *testing.T) {
	w := newLiving(t)
	w.Serve()
	w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/pools/*/members", Kind: simulator.FailBefore, Status: 403})
	var out bytes.Buffer
	err := run(t.Context(), w.options(), &out)
	if report.ExitCode(err) != 1 || !strings.Contains(out.String(), Unknown) || strings.Contains(out.String(), " 0/0 ") {
		t.Errorf("got %v and\n%s", err, out.String())
	}
}

func TestStatus_NotServing(t *testing.T) {
	for want, spoil := range map[string]func(w *living) error{
		"router blue-router is disabled\n   Affects: service/shop/web, node/blue-0, node/blue-1": func(w *living) error {
			return routers.Update(w.T.Context(), w.Neutron, w.Stack.Router, routers.UpdateOpts{AdminStateUp: new(false)}).Err
		},
		"The floating IP was deleted": func(w *living) error {
			return floatingips.Delete(w.T.Context(), w.Neutron, w.Cloud.FloatingIPs()[0].ID).Err
		},
		"listener set --enable": func(w *living) error {
			w.Cloud.EditLoadBalancer(w.Cloud.LoadBalancers()[0].Listeners[0].ID, simulator.Attributes{"admin_state_up": false})
			return nil
		},
		"conflicting route, via": func(w *living) error {
			foreign := simulator.RouteState{Destination: "10.244.0.128/25", NextHop: "192.168.11.99"}
			w.Cloud.SetRoutes(w.Stack.Router, append(w.Cloud.Router(w.Stack.Router).Routes, foreign))
			return nil
		},
		"wrong, expired or deleted": func(w *living) error {
			w.Cloud.SetPassword("other")
			return nil
		},
	} {
		w := newLiving(t)
		w.Monitored()
		w.Healthy()
		if err := spoil(w); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if err := run(t.Context(), w.options(), &out); err != nil {
			report.PrintError(&out, err)
		}
		if strings.Count(out.String(), want) != 1 {
			t.Errorf("want %q once in\n%s", want, &out)
		}
	}
}

func TestStatus_SilentCloud(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &living{tooltest.NewBubbleLiving(t)}
		w.Cloud.AddFault(simulator.Fault{Match: "GET /v2*/*", Kind: simulator.Hang})
		o := w.options()
		o.Patience = 200 * time.Millisecond
		var out bytes.Buffer
		if err := run(t.Context(), o, &out); err == nil || strings.Count(err.Error(), "--timeout") != 1 || !strings.Contains(out.String(), "blue-0") {
			t.Errorf("got %v and\n%s", err, &out)
		}
	})
}

// The same of status: Services and nodes are shown, and volumes as far as
// Kubernetes knows them.
func TestStatus_VolumesForbidden(t *testing.T) {
	w := newLiving(t)
	pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-1"}, Spec: v1.PersistentVolumeSpec{PersistentVolumeSource: v1.PersistentVolumeSource{
		CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: w.Volume("pvc-1", "prod")},
	}}}
	if _, err := w.Kube.CoreV1().PersistentVolumes().Create(t.Context(), pv, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	w.Restrict()
	for _, output := range []string{"text", "json"} {
		o := w.options()
		o.JSON = output == "json"
		var out bytes.Buffer
		err := run(t.Context(), o, &out)
		if report.ExitCode(err) != 1 || !strings.Contains(out.String(), "shop/web") || !strings.Contains(out.String(), "blue-0") || !strings.Contains(out.String(), "pvc-1") {
			t.Errorf("got %v and\n%s", err, out.String())
		}
	}
}

// Each PersistentVolume on Cinder is shown with the status of its volume, the
// in-tree kind too, and one whose volume is gone.
func TestStatus_ShowsVolumes(t *testing.T) {
	w := newLiving(t)
	w.Cloud.SetVolumePace(simulator.VolumePace{})
	used, broken := w.Volume("pvc-1", "prod"), w.Volume("pvc-2", "prod")
	w.Cloud.AttachVolumeOutOfBand(w.Stack.Servers[0].ID, used)
	w.Cloud.SetVolumeStatus(broken, "error_extending")
	csi := func(id string) v1.PersistentVolumeSource {
		return v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: id}}
	}
	const gone = "99999999-9999-4999-8999-999999999999"
	for name, source := range map[string]v1.PersistentVolumeSource{
		"a": csi(used), "b": {Cinder: &v1.CinderPersistentVolumeSource{VolumeID: broken}}, "c": csi(gone),
		"d": {HostPath: &v1.HostPathVolumeSource{Path: "/"}},
	} {
		pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PersistentVolumeSpec{PersistentVolumeSource: source}}
		if name == "a" {
			pv.Spec.ClaimRef = &v1.ObjectReference{Namespace: "shop", Name: "data"}
		}
		if _, err := w.Kube.CoreV1().PersistentVolumes().Create(t.Context(), pv, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	show := func(output string) string {
		var text bytes.Buffer
		o := w.options()
		o.JSON = output == "json"
		if err := run(t.Context(), o, &text); err != nil {
			t.Fatal(err)
		}
		return text.String()
	}
	var got struct{ Volumes []Volume }
	if err := json.Unmarshal([]byte(show("json")), &got); err != nil {
		t.Fatal(err)
	}
	want := []Volume{
		{Name: "a", Claim: "shop/data", ID: used, Status: "in-use", SizeGiB: 3, AttachedTo: []string{"blue-0"}},
		{Name: "b", ID: broken, Status: "error_extending", SizeGiB: 3, AttachedTo: []string{}},
		{Name: "c", ID: gone, Status: "gone", AttachedTo: []string{}},
	}
	if diff := cmp.Diff(want, got.Volumes); diff != "" {
		t.Errorf("volumes (-want +got):\n%s", diff)
	}
	if out := show("text"); !strings.Contains(out, "ATTACHED TO") || !strings.Contains(out, "error_extending") || strings.Contains(out, "\nd ") {
		t.Errorf("got\n%s", out)
	}
}

// What is said of volumes fits a terminal of 80 columns, and a volume that is gone
// has no size.
func TestStatus_VolumesFitTerminal(t *testing.T) {
	var out bytes.Buffer
	terminal := &report.Page{Width: 80}
	showVolumes(&out, terminal, []Volume{
		{Name: "pvc-0b9a4c5e-6a3f-4c2f-8d9a-37f0b1c5f3a1", Claim: "production/data-postgres-1", Status: "error_extending", SizeGiB: 1000, AttachedTo: []string{"node-1"}},
		{Name: "pvc-0b9a4c5e-6a3f-4c2f-8d9a-37f0b1c5f3a2", Claim: "production/data-postgres-2", Status: "gone", AttachedTo: []string{}},
	})
	if strings.Contains(out.String(), "0 GiB   gone") || !strings.Contains(out.String(), "-         gone") {
		t.Errorf("a volume that is gone:\n%s", &out)
	}
	for text := range strings.Lines(out.String()) {
		if width := report.Length(strings.TrimSuffix(text, "\n")); width > 80 {
			t.Errorf("%d columns: %s", width, text)
		}
	}
}

func TestStatus_Orphans(t *testing.T) {
	w, _ := withOrphans(t)
	o := w.options()
	var text, document bytes.Buffer
	err := run(t.Context(), o, &text)
	o.JSON = true
	var status struct{ Orphans []Orphan }
	if err := errors.Join(err, run(t.Context(), o, &document), json.Unmarshal(document.Bytes(), &status)); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, orphan := range status.Orphans {
		got = append(got, orphan.Kind+" "+orphan.Service)
		if !strings.Contains(text.String(), orphan.ID) {
			t.Errorf("no %v in\n%s", orphan, &text)
		}
	}
	want := []string{"load_balancer shop/old", "listeners shop/guest", "floating_ip shop/old", "security_group shop/old", "certificate shop/old"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
