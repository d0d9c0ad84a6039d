package handover_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/uuid"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	cloudprovider "k8s.io/cloud-provider"
	servicecontroller "k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	"k8s.io/klog/v2"

	"underlay/cli/handover"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/secrets"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestMain(m *testing.M) {
	if flag.Parse(); !testing.Verbose() {
		klog.SetLogger(logr.Discard())
	}
	utilruntime.ErrorHandlers = nil // it sleeps by a clock that the bubbles do not share
	os.Exit(m.Run())
}

// fixture is one simulated cloud with two clusters, in a synctest bubble.
type fixture struct {
	*testing.T
	cloud     *cloudtest.Cloud
	config    *config.Config
	old, next *cluster
	// joining guards the servers of both clusters, which requests read meanwhile.
	joining sync.Mutex
}

// cluster is an API server's store with two nodes, and the controller manager's part for load balancers.
type cluster struct {
	*fixture
	kube      *fake.Clientset
	name, uid string
	servers   []simulator.Server
	cidrs     []netip.Prefix // --cluster-cidr
	// uidErr is the answer to the controller manager's request for the UID.
	uidErr error
	stop   func()
}

// withClusters runs a test with an old cluster named blue and a new one. No controller runs yet.
func withClusters(t *testing.T, newName string, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{T: t, cloud: cloudtest.New(simulator.Options{})}
		w.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
		w.config = cloudtest.Config(t, w.cloud, "[LoadBalancer]", "manage-security-groups=true")
		w.old, w.next = w.newCluster("blue"), w.newCluster(newName)
		defer func() {
			w.old.stop()
			w.next.stop()
			pass(3 * time.Minute)
		}()
		test(w)
	})
}

func (fx *fixture) newCluster(name string) *cluster {
	c := &cluster{fixture: fx, name: name, uid: uuid.NewString(), stop: func() {}}
	c.kube = kubetest.NewAPI(
		&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: types.UID(c.uid)}},
		&v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "kubernetes", UID: types.UID(uuid.NewString())}},
	)
	c.join()
	c.join()
	return c
}

func (c *cluster) join() {
	server := c.cloud.Boot(fmt.Sprintf("node-%s-%d", c.uid[:4], len(c.servers)))
	node := kubetest.Node(server)
	node.Labels = map[string]string{block.TopologyZone: "nova"}
	c.joining.Lock()
	c.servers = append(c.servers, server)
	c.joining.Unlock()
	kubetest.Create(c.T, c.kube.CoreV1().Nodes(), node)
}

// lose stops the cluster and deletes its servers.
func (c *cluster) lose() {
	c.stop()
	for _, server := range c.servers {
		c.cloud.DeleteServer(server.ID)
	}
}

func (fx *fixture) client(through http.RoundTripper) *openstack.Client {
	client, err := openstack.New(fx.config.Global, openstack.Options{Transport: through})
	fx.check(err)
	return client
}

func (fx *fixture) check(err error) {
	if fx.Helper(); err != nil {
		fx.Fatal(err)
	}
}

func (c *cluster) controller(api cloudapi.Cloud, uidErr error, nodes func() []*v1.Node, services func() []*v1.Service) *loadbalancer.Controller {
	readUID := func(context.Context) (string, error) {
		if uidErr != nil {
			return "", uidErr
		}
		return c.uid, nil
	}
	return loadbalancer.New(api, c.kube, readUID, nodes, services, c.options())
}

func (c *cluster) options() loadbalancer.Options {
	return loadbalancer.Options{
		Config: c.config.LoadBalancer, ClusterName: c.name, ClusterCIDRs: c.cidrs, Events: record.NewFakeRecorder(10000), Certificates: c.client(c.cloud.Transport()),
		Secrets: func(ctx context.Context, namespace, name string) (*v1.Secret, error) {
			return secrets.Get(ctx, c.kube, namespace, name)
		},
	}
}

type provider struct {
	cloudprovider.Interface
	balancers cloudprovider.LoadBalancer
}

func (p provider) LoadBalancer() (cloudprovider.LoadBalancer, bool) { return p.balancers, true }
func (p provider) ProviderName() string                             { return "openstack" }

// start runs the controller manager under the framework's service controller.
func (c *cluster) start() {
	ctx, cancel := context.WithCancel(c.Context())
	factory := informers.NewSharedInformerFactory(c.kube, 0)
	nodes, services := factory.Core().V1().Nodes(), factory.Core().V1().Services()
	controller := c.controller(c.client(c.cloud.Transport()), c.uidErr,
		func() []*v1.Node { all, _ := nodes.Lister().List(labels.Everything()); return all },
		func() []*v1.Service { all, _ := services.Lister().List(labels.Everything()); return all })
	_, err := nodes.Informer().AddEventHandler(controller.NodeHandler())
	c.check(err)
	framework, err := servicecontroller.New(provider{balancers: controller}, c.kube, kubetest.LateServices(services), nodes, c.name, utilfeature.DefaultFeatureGate)
	c.check(err)
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	var running sync.WaitGroup
	running.Go(func() { controller.Run(ctx) })
	running.Go(func() { framework.Run(ctx, 4, controllersmetrics.NewControllerManagerMetrics("test")) })
	c.stop = func() {
		cancel()
		factory.Shutdown()
		running.Wait()
	}
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// process is one run of the command. It is killed after a number of writes, the last of which gets no answer.
type process struct {
	*fixture
	mu            sync.Mutex
	writes, limit int
	kill          context.CancelFunc
}

var errKilled = errors.New("killed")

// call makes a call, unless the process is dead.
func (p *process) call(writes bool, do func()) error {
	p.mu.Lock()
	dead := p.limit > 0 && p.writes >= p.limit
	if writes {
		p.writes++
	}
	last := p.limit > 0 && p.writes >= p.limit
	p.mu.Unlock()
	if !dead {
		do()
	}
	if last {
		p.kill()
		return errKilled
	}
	return nil
}

func (p *process) RoundTrip(r *http.Request) (response *http.Response, err error) {
	writes := r.Method != http.MethodGet && !strings.HasSuffix(r.URL.Path, "/auth/tokens")
	if killed := p.call(writes, func() { response, err = p.cloud.Transport().RoundTrip(r) }); killed != nil {
		return nil, killed
	}
	return response, err
}

func (p *process) connect(c *cluster) kubernetes.Interface {
	client := fake.NewSimpleClientset()
	client.PrependReactor("*", "*", func(action clienttesting.Action) (_ bool, object runtime.Object, err error) {
		writes := !slices.Contains([]string{"get", "list"}, action.GetVerb())
		if killed := p.call(writes, func() { object, err = c.kube.Invokes(action, nil) }); killed != nil {
			return true, nil, killed
		}
		return true, object, err
	})
	return client
}

// command is a command line.
type command struct {
	handover.Request
	// from is the old cluster if it lives, to the new one; nil for w.next.
	from, to *cluster
	// dry shows only. killAfter is a number of writes. between runs after the plan.
	dry       bool
	killAfter int
	between   func()
	// edit changes the observed state before the plan, for cases that are hard to simulate.
	edit func(*handover.State)
	// afterStep runs after each step.
	afterStep func(handover.Step)
}

// after makes the command call change after the step whose text has this prefix or, if the prefix is "", after the plan.
func (c command) after(prefix string, change func()) command {
	if prefix == "" {
		c.between = change
		return c
	}
	c.afterStep = func(s handover.Step) {
		if strings.HasPrefix(s.String(), prefix) {
			change()
		}
	}
	return c
}

// outcome is a plan, and what became of it.
type outcome struct {
	handover.Moves
	err    error
	writes int
}

// String has the steps, notes and refusals.
func (o outcome) String() string {
	var text strings.Builder
	for _, m := range o.All {
		fmt.Fprintf(&text, "%v %s: %v %q refused: %q\n", m.To, m.What, m.Steps, m.Notes, m.Refused)
	}
	return fmt.Sprintf("%s%q missing: %v error: %v", &text, o.Notes, o.Missing, o.err)
}

func (fx *fixture) run(c command) outcome {
	fx.Helper()
	ctx, cancel := context.WithTimeout(fx.Context(), 10*time.Minute)
	defer cancel()
	p, to := &process{fixture: fx, limit: c.killAfter, kill: cancel}, fx.next
	if c.to != nil {
		to = c.to
	}
	client := fx.client(p)
	clients := &handover.Clients{Cloud: client, Storage: storage.New(client.Session(), storage.Options{}), New: p.connect(to), Preview: to.preview}
	clients.Name, clients.ClusterCIDRs = to.name, to.cidrs
	if c.from != nil {
		clients.Old = p.connect(c.from)
	}
	state, err := clients.Observe(ctx, &c.Request)
	if err != nil {
		return outcome{err: err}
	}
	if c.edit != nil {
		c.edit(state)
	}
	o := outcome{Moves: handover.Plan(state, &c.Request)}
	if p.writes > 0 {
		fx.Errorf("the plan made %d writes", p.writes)
	}
	if c.between != nil {
		c.between()
	}
	if !c.dry {
		o.err = errors.Join(clients.Apply(ctx, o.All, func(_ *handover.Move, s handover.Step, _ error) {
			if c.afterStep != nil {
				c.afterStep(s)
			}
		})...)
	}
	o.writes = p.writes
	return o
}

func (c *cluster) preview(ctx context.Context, api cloudapi.Reader) ([]loadbalancer.Preview, error) {
	nodes, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	c.check(err)
	services, err := c.kube.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	c.check(err)
	return loadbalancer.NewPreviewer(loadbalancer.PreviewSources{
		Cloud: api, Certificates: c.client(c.cloud.Transport()), Kubernetes: c.kube,
		ReadUID:  func(context.Context) (string, error) { return c.uid, nil },
		Nodes:    func() []*v1.Node { return pointers(nodes.Items) },
		Services: func() []*v1.Service { return pointers(services.Items) },
	}, c.options()).Plan(ctx)
}

func pointers[T any](items []T) (all []*T) {
	for i := range items {
		all = append(all, &items[i])
	}
	return all
}

// move runs a command that must move something, and then have nothing left to do.
func (fx *fixture) move(c command, words ...string) {
	fx.Helper()
	o := fx.run(c)
	if o.err != nil || len(o.All) == 0 || slices.ContainsFunc(o.All, func(m handover.Move) bool { return m.Refused != "" }) {
		fx.Fatalf("got %s", o)
	}
	fx.wantWords(o, words...)
	if again := fx.run(c); again.err != nil || slices.ContainsFunc(again.All, func(m handover.Move) bool { return m.Refused != "" || len(m.Steps) > 0 }) {
		fx.Fatalf("run again: got %s", again)
	}
}

// refuse runs a command that must write nothing, and say why.
func (fx *fixture) refuse(c command, words ...string) {
	fx.Helper()
	o := fx.run(c)
	if fx.wantWords(o, words...); o.writes > 0 {
		fx.Errorf("got %d writes by %s", o.writes, o)
	}
}

func (fx *fixture) wantWords(o outcome, words ...string) {
	fx.Helper()
	for _, word := range words {
		if !strings.Contains(o.String(), word) {
			fx.Errorf("want %q in %s", word, o)
		}
	}
}

func from(names ...string) command { return command{Request: handover.Request{From: names}} }

// only chooses objects in the namespace shop.
func (fx *fixture) only(c command, args ...string) command {
	for _, arg := range args {
		o, err := handover.ParseObject(arg, "shop")
		fx.check(err)
		c.Objects = append(c.Objects, o)
	}
	return c
}
