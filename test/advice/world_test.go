package advice

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

const (
	clusterName = "blue"
	clusterID   = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	namespace   = "shop"
	firstNode   = "worker-0"
	secondNode  = "worker-1"
	// healthyNode has a volume, and no row breaks it.
	healthyNode = "worker-2"

	// tick is how often the model of Kubernetes acts, and what is healthy is checked.
	tick = 10 * time.Second
)

var clusterCIDR = netip.MustParsePrefix("10.244.0.0/16")

// world is a cluster of three nodes with a CSI controller and a volume.
type world struct {
	t     *testing.T
	cloud *cloudtest.Cloud
	api   *fake.Clientset
	// servers are those of the nodes, by name. first and second are the IDs of two of them.
	servers       map[string]simulator.Server
	first, second string

	driver  *controller.Service
	storage *storage.Client
	volume  string

	kubernetes  kubernetesState
	events      eventLog
	stopManager func()
	// healthy has what no advice may interrupt, by its description.
	healthy map[string]func() bool
	// refusals are the faults that the product gets, and the operator does not.
	refusals []simulator.Fault
}

func newWorld(t *testing.T) *world {
	w := &world{
		t: t, cloud: cloudtest.New(simulator.Options{}), servers: map[string]simulator.Server{}, healthy: map[string]func() bool{}, stopManager: func() {},
		api:        kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: clusterID}}),
		kubernetes: kubernetesState{since: map[string]time.Time{}},
	}
	w.cloud.SetVolumePace(simulator.VolumePace{
		Create: 3 * time.Second, Delete: 2 * time.Second, Extend: 2 * time.Second, Retype: 5 * time.Second,
		Attach: 3 * time.Second, Detach: 3 * time.Second, Snapshot: 2 * time.Second, Backup: 10 * time.Second, Group: 2 * time.Second,
	})
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
	w.cloud.AddGroupType("consistent")
	w.cloud.AllowIngress(simulator.IngressSpec{From: clusterCIDR})
	w.addNodes(3)
	w.first, w.second = w.servers[firstNode].ID, w.servers[secondNode].ID
	w.startDriver(controller.Options{Topology: true})
	w.volume = w.createVolume("pvc-1")
	other := w.cloud.AddVolume(simulator.VolumeSpec{Name: "healthy"})
	w.cloud.AttachVolumeOutOfBand(w.servers[healthyNode].ID, other)
	w.keep("the volume of "+healthyNode, func() bool { return w.cloud.GuestHasDisk(w.servers[healthyNode].ID, other) })
	return w
}

// stop lets the requests end that outlast their callers.
func (w *world) stop() {
	w.stopManager()
	time.Sleep(10 * time.Minute)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// addNodes boots servers, adds their initialized Nodes, and returns the IDs of the servers.
func (w *world) addNodes(count int) (ids []string) {
	for range count {
		number := len(w.servers)
		server := w.cloud.Boot(fmt.Sprint("worker-", number))
		node := kubetest.Node(server, podCIDR(number))
		node.Labels = map[string]string{block.TopologyZone: "nova"}
		kubetest.Create(w.t, w.api.CoreV1().Nodes(), node)
		w.servers[server.Name], ids = server, append(ids, server.ID)
	}
	return ids
}

func podCIDR(node int) string { return fmt.Sprintf("10.244.%d.0/24", node) }

// keep fails the test if something stops working from now on.
func (w *world) keep(what string, works func() bool) { w.healthy[what] = works }

func (w *world) checkHealthy() {
	for what, works := range w.healthy {
		if !works() {
			w.t.Fatalf("%s was interrupted", what)
		}
	}
}

// within lets time pass until a condition holds, and reports whether it did in time.
func (w *world) within(limit time.Duration, holds func() bool) bool {
	for deadline := time.Now().Add(limit); !holds(); {
		if !time.Now().Before(deadline) {
			return false
		}
		time.Sleep(tick)
		synctest.Wait()
		w.reconcile()
		w.checkHealthy()
	}
	return true
}

func (w *world) pass(d time.Duration) { w.within(d, func() bool { return false }) }

func (w *world) await(what string, holds func() bool) {
	w.t.Helper()
	if !w.within(10*time.Minute, holds) {
		w.t.Fatalf("timed out waiting until %s; the events are %q", what, w.events.all())
	}
}

// refuse makes the cloud refuse a request of the product.
func (w *world) refuse(match string, status int) {
	w.refusals = append(w.refusals, simulator.Fault{Match: match, Status: status})
	w.cloud.AddFault(w.refusals[len(w.refusals)-1])
}

// run runs a command as the operator.
func (w *world) run(command string) {
	w.t.Helper()
	w.t.Log("$", command)
	defer w.checkHealthy()
	if arguments, found := strings.CutPrefix(command, "kubectl "); found {
		w.kubectl(arguments)
		return
	}
	w.cloud.ClearFaults()
	w.must(w.cloud.Run(w.t, command))
	for _, fault := range w.refusals {
		w.cloud.AddFault(fault)
	}
}

var (
	cinder   = session.Service{Kind: "block-storage", Version: "v3", Scoped: true}
	neutron  = session.Service{Kind: "network", Version: "v2.0"}
	barbican = session.Service{Kind: "key-manager", Version: "v1"}
)

// send makes a request as another client of the project. into may be nil.
func (w *world) send(service session.Service, method, path string, body, into any) error {
	return cloudtest.Client(w.t, w.cloud, session.New, session.Options{}).Send(w.t.Context(), session.Request{
		Op: session.Operation{Name: "test", Method: method}, Service: service, Path: strings.Split(path, "/"), Body: body, Into: into,
	})
}
