package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func (w *living) orphanOptions(change ...func(*cleanupOptions)) *cleanupOptions {
	w.t.Helper()
	o := &cleanupOptions{cloudConfig: w.conf, kubeconfig: "the test's own", orphans: true, yes: true, output: "text", timeout: time.Hour, connect: w.options().connect}
	for _, c := range change {
		c(o)
	}
	if err := o.check(); err != nil {
		w.t.Fatal(err)
	}
	return o
}

// removeOrphans runs `cleanup --orphans --yes`.
func (w *living) removeOrphans(change ...func(*cleanupOptions)) (code int, out string) {
	w.t.Helper()
	var text bytes.Buffer
	code = codeOf(w.orphanOptions(change...).run(withoutLogs(w.t.Context()), nil, &text))
	return code, text.String()
}

// certificate stores one for a Service of the cluster blue.
func (w *tenant) certificate(service string) {
	w.t.Helper()
	_, client, err := openCloud(w.conf, nil)
	if err == nil {
		_, err = client.StoreCertificate(w.t.Context(), tree.Certificate{
			Name: owner.CertificateName(owner.Service{Namespace: "shop", Name: service}), Owner: blue.Tag(), Secret: service + "-tls", Digest: "1", Issued: time.Now(), Expires: time.Now(),
		}, []byte{0x30, 3, 2, 1, 3}) // the least that passes for PKCS #12: a sequence with the version
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// share puts the tag and a listener of a Service on a load balancer.
func (w *tenant) share(id, tag string, port int) {
	w.cloud.EditLoadBalancer(id, simulator.Attributes{"tags": append(w.cloud.LoadBalancer(id).Tags, tag)})
	w.cloud.AddListener(id, simulator.Attributes{"name": owner.PartName("listener", 0, tag), "protocol": "TCP", "protocol_port": port, "tags": []string{tag}})
}

func (w *living) createService(name string, change func(*v1.Service)) {
	w.t.Helper()
	s := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer}}
	change(s)
	if _, err := w.kube.CoreV1().Services("shop").Create(w.t.Context(), s, metav1.CreateOptions{}); err != nil {
		w.t.Fatal(err)
	}
}

// withOrphans is a cluster whose Service shop/web exists, while shop/old had a load balancer and shop/guest shared one.
func withOrphans(t *testing.T) (w *living, web simulator.LoadBalancerState) {
	t.Helper()
	w = newLiving(t)
	web = w.service(w.stack, blue, "web")
	w.share(web.ID, "kube_service_blue_shop_guest", 81)
	w.service(w.stack, blue, "old")
	w.service(w.stack, green, "theirs")
	w.certificate("web")
	w.certificate("old")
	return w, web
}

func TestStatus_Orphans(t *testing.T) {
	w, _ := withOrphans(t)
	o := w.options()
	var text, document bytes.Buffer
	err := o.status(withoutLogs(t.Context()), &text)
	o.output = "json"
	var status struct{ Orphans []orphanStatus }
	if err := errors.Join(err, o.status(withoutLogs(t.Context()), &document), json.Unmarshal(document.Bytes(), &status)); err != nil {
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

func TestCleanupOrphans_RemovesJustThese(t *testing.T) {
	w, web := withOrphans(t)
	if code, out := w.removeOrphans(func(o *cleanupOptions) { o.yes = false }); code != exitRemaining || len(w.balancerNames()) != 3 {
		t.Fatalf("unconfirmed: got exit code %d and\n%s", code, out)
	}
	code, out := w.removeOrphans()
	if code != 0 || !strings.Contains(out, "old-tls") || strings.Contains(out, "web-tls") {
		t.Fatalf("got exit code %d and\n%s", code, out)
	}
	now := w.cloud.LoadBalancer(web.ID)
	want := []string{web.Name, "kube_service_green_shop_theirs", "theirs", "web", web.Name, blue.Tag()}
	if diff := cmp.Diff(want, slices.Concat(w.balancerNames(), w.groupNames(), now.Tags)); diff != "" {
		t.Errorf("load balancers, groups and tags (-want +got):\n%s", diff)
	}
	if len(now.Listeners) != 1 || now.Listeners[0].Port != 80 || len(w.cloud.FloatingIPs()) != 2 {
		t.Errorf("got listeners %v and floating IPs %v", now.Listeners, w.cloud.FloatingIPs())
	}
	if code, out := w.removeOrphans(); code != 0 || out != "The cluster has no orphans.\n" {
		t.Errorf("again: got exit code %d and\n%s", code, out)
	}
}

// Between the list and the confirmation the Services return, or can no longer be read.
func TestCleanupOrphans_ChecksBeforeEachStep(t *testing.T) {
	for name, meanwhile := range map[string]func(*living){
		"created again": func(w *living) {
			w.createService("old", func(*v1.Service) {})
			w.createService("guest", func(*v1.Service) {})
		},
		"unreadable": func(w *living) {
			w.kube.PrependReactor("list", "services", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("etcd") })
		},
	} {
		w, _ := withOrphans(t)
		o := w.orphanOptions()
		work, err := o.findOrphans(withoutLogs(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
		meanwhile(w)
		var out bytes.Buffer
		if err := o.execute(withoutLogs(t.Context()), nil, &out, work); codeOf(err) != exitFailed || work.count(done) > 0 {
			t.Errorf("%s: got %v and\n%s", name, err, &out)
		}
	}
}

func TestCleanupOrphans_KeepsAnAddressThatIsAskedFor(t *testing.T) {
	w := newLiving(t)
	w.service(w.stack, blue, "old")
	w.createService("new", func(s *v1.Service) { s.Spec.LoadBalancerIP = w.cloud.FloatingIPs()[0].Address })
	if code, out := w.removeOrphans(); code != 0 || len(w.balancerNames()) != 0 || len(w.cloud.FloatingIPs()) != 1 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

// What openstack-cloud-controller-manager created beside an adopted load balancer has no mark.
func TestCleanupOrphans_Adopted(t *testing.T) {
	w := newLiving(t)
	for _, name := range []string{"web", "old"} {
		b := w.service(w.stack, owner.Cluster{Name: "blue"}, name)
		w.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{b.Name, blue.Tag()}})
	}
	code, out := w.removeOrphans()
	if code != 0 || len(w.balancerNames()) != 1 || len(w.cloud.FloatingIPs()) != 1 || !slices.Equal(w.groupNames(), []string{"web"}) {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}

func TestCleanupOrphans_UsersLoadBalancer(t *testing.T) {
	w := newLiving(t)
	w.service(w.stack, blue, "web")
	mine := w.cloud.AddLoadBalancer(simulator.Attributes{"name": "mine", "vip_subnet_id": w.stack.net.SubnetIDs[0]})
	w.share(mine.ID, "kube_service_blue_shop_web", 80)
	w.share(mine.ID, "kube_service_blue_shop_proven", 81)
	w.share(mine.ID, "kube_service_blue_shop_unproven", 82)
	w.share(mine.ID, "kube_service_green_shop_theirs", 83)
	w.certificate("proven")
	code, out := w.removeOrphans()
	if code != exitRemaining || !strings.Contains(out, "--cluster-name blue --by-name") || len(w.cloud.LoadBalancer(mine.ID).Listeners) != 3 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
	code, out = w.removeOrphans(func(o *cleanupOptions) { o.clusterName, o.byName = "blue", true })
	now := w.cloud.LoadBalancer(mine.ID)
	if code != 0 || len(now.Listeners) != 2 || !slices.Equal(now.Tags, []string{"kube_service_blue_shop_web", "kube_service_green_shop_theirs"}) {
		t.Errorf("by name: got exit code %d, tags %v and\n%s", code, now.Tags, out)
	}
}

func TestCleanupOrphans_AnotherClustersID(t *testing.T) {
	w, _ := withOrphans(t)
	if code, out := w.removeOrphans(func(o *cleanupOptions) { o.clusterID = green.UID }); code != exitRemaining || len(w.balancerNames()) != 3 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}
