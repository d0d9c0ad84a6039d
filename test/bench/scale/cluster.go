package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"underlay/internal/testing/cloudtest"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
)

// patience bounds every wait.
const patience = time.Hour

// pollInterval is the time between two checks of a condition.
const pollInterval = 500 * time.Millisecond

// maxNodes is the number of pod CIDRs in clusterCIDR.
const maxNodes = 8192

// heartbeatsPerSecond bounds the heartbeats of all nodes together.
const heartbeatsPerSecond = 10

// registerAtOnce bounds the nodes that wait for their pod CIDRs, because each of them polls the API server.
const registerAtOnce = 100

var clusterCIDR = netip.MustParsePrefix("10.224.0.0/11")

// cluster is one on a cloud without limits.
type cluster struct {
	*sandbox.Cluster
	settings settings
	began    time.Time
	ccm      *sandbox.Controller
	pages    *http.Client // of the administrator
	port     int          // of the controller's pages
	left     int          // nodes that are gone
	joined   int
	nodes    *nodeWatch
	// departure is set by a phase in which nodes leave.
	departure *departure
}

func (c *cluster) say(what string) {
	fmt.Fprintf(os.Stderr, "%4ds  %s\n", int(time.Since(c.began).Seconds()), what)
}

// open starts a cluster whose nodes are registered, and wait for a controller manager.
func open(ctx context.Context, s settings, dir string) (*cluster, error) {
	binaries, err := kube.Build(ctx, kube.LogProgress(os.Stderr))
	if err != nil {
		return nil, err
	}
	controller := s.controller
	if controller == "" {
		if controller, err = sandbox.BuildController(ctx, dir, "-ldflags=-s -w"); err != nil {
			return nil, err
		}
	}
	// The control plane shares the CPU with the controller manager, which does not see heartbeats.
	heartbeat := max(20*time.Second, time.Duration(s.nodes)*time.Second/heartbeatsPerSecond)
	p, err := sandbox.OpenCloud(ctx, sandbox.Options{
		Dir: dir, Binaries: binaries, Controller: controller, Heartbeat: heartbeat, NodeGrace: 6 * heartbeat, ControllerQPS: 200,
		Cloud: simulator.Options{MaxRoutes: maxNodes}, Subnets: []string{"10.42.0.0/16"}, ExternalSubnet: "198.18.0.0/16",
		ClusterCIDRs: []netip.Prefix{clusterCIDR},
	})
	if err != nil {
		return nil, err
	}
	w := &cluster{Cluster: p, settings: s, began: time.Now()}
	if err := w.start(ctx); err != nil {
		return nil, errors.Join(err, p.Close(ctx))
	}
	return w, nil
}

func (c *cluster) start(ctx context.Context) error {
	for _, resource := range []string{"floatingip", "security_group", "security_group_rule", "port"} {
		c.Cloud.SetQuota("", resource, -1)
	}
	if c.settings.others != (cloudtest.Crowd{}) {
		c.settings.others.Add(c.Cloud)
	}
	if err := c.configure(); err != nil {
		return err
	}
	c.Cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
	c.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: c.settings.create, Update: c.settings.update, Delete: 5 * time.Second})
	if err := c.StartCluster(ctx); err != nil {
		return err
	}
	if err := c.administrate(); err != nil {
		return err
	}
	var err error
	if c.nodes, err = c.watchNodes(ctx); err != nil {
		return err
	}
	c.say(fmt.Sprintf("%d nodes register", c.settings.nodes))
	for c.joined < c.settings.nodes {
		if err := c.add(ctx, min(registerAtOnce, c.settings.nodes-c.joined)); err != nil {
			return err
		}
		if err := c.nodes.await(ctx, c.joined, "registered", registered); err != nil {
			return err
		}
	}
	return nil
}

// initialize starts the first controller manager, and waits until all nodes have their routes.
func (c *cluster) initialize(ctx context.Context) error {
	if err := c.lead(ctx); err != nil {
		return err
	}
	return c.settle(ctx)
}

// configure adds the settings to cloud.conf.
func (c *cluster) configure() error {
	text, err := os.ReadFile(c.CloudConfPath())
	if err != nil {
		return err
	}
	if c.settings.allowClusterCIDR { // [Route] is the last section
		text = append(text, "address-pairs-only=true\nallow-cluster-cidr=true\n"...)
	}
	text = fmt.Appendf(text, "\n[LoadBalancer]\nmanage-security-groups=%t\ncreate-monitor=%t\n", c.settings.groups, c.settings.monitors)
	text = fmt.Appendf(text, "max-member-nodes=%d\n", c.settings.memberNodes)
	return os.WriteFile(c.CloudConfPath(), text, 0o600)
}

// administrate makes the client that may read the controller's pages.
func (c *cluster) administrate() error {
	config, err := kube.RESTConfig(c.Kubeconfig())
	if err != nil {
		return err
	}
	config.Insecure, config.CAFile, config.CAData = true, "", nil // its certificate is of its own making
	c.pages, err = rest.HTTPClientFor(config)
	return err
}

// lead starts the controller manager and waits until it leads.
func (c *cluster) lead(ctx context.Context) error {
	ports, err := kube.FreePorts(ctx, 1)
	if err != nil {
		return err
	}
	c.port = ports[0]
	c.ccm, err = c.StartController(ctx, sandbox.ControllerSpec{
		Name: fmt.Sprintf("ccm-%d", len(c.Controllers())+1), Args: []string{fmt.Sprintf("--secure-port=%d", c.port)},
	})
	if err != nil {
		return err
	}
	_, err = c.AwaitLeader(ctx, c.ccm, "")
	return err
}

func (c *cluster) add(ctx context.Context, nodes int) error {
	for range nodes {
		c.joined++
		if _, err := c.Join(ctx, nodeName(c.joined)); err != nil {
			return err
		}
	}
	return nil
}

// settle waits until all nodes are usable, and the cloud has what they need.
func (c *cluster) settle(ctx context.Context) error {
	if err := c.nodes.await(ctx, c.joined-c.left, "usable", usable); err != nil {
		return err
	}
	if c.settings.allowClusterCIDR {
		return c.checkPairs(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// Each observation lists all nodes and ports, and competes with the controller manager for the CPU.
	return c.Settle(ctx, func(sandbox.Observation) { time.Sleep(time.Second) })
}

// checkPairs returns an error unless the port of each node allows the cluster CIDR.
func (c *cluster) checkPairs(ctx context.Context) error {
	seen, err := c.Observe(ctx)
	if err != nil {
		return err
	}
	for i := range seen.Nodes {
		if node := &seen.Nodes[i]; !slices.Equal(node.Pairs, []string{clusterCIDR.String()}) {
			return fmt.Errorf("the port of %s has the allowed address pairs %q", node.Name, node.Pairs)
		}
	}
	return nil
}

// until polls a condition.
func until(ctx context.Context, what string, good func(ctx context.Context) (bool, error)) error {
	if err := wait.PollUntilContextTimeout(ctx, pollInterval, patience, true, good); err != nil {
		return fmt.Errorf("wait until %s: %w", what, err)
	}
	return nil
}

// serveAll makes all Services at once, and waits until all have an address.
func (c *cluster) serveAll(ctx context.Context) error {
	services := c.Client.CoreV1().Services(metav1.NamespaceDefault)
	for i := range c.settings.services {
		s := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: serviceName(i)},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"}},
		}
		for p := range c.settings.ports {
			s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: fmt.Sprintf("port-%d", p), Port: int32(80 + p)})
		}
		if _, err := services.Create(ctx, s, metav1.CreateOptions{}); err != nil {
			return fmt.Errorf("create Service: %w", err)
		}
	}
	return until(ctx, "all Services have an address", func(ctx context.Context) (bool, error) {
		list, err := services.List(ctx, metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			return false, fmt.Errorf("list Services: %w", err)
		}
		for i := range list.Items {
			if list.Items[i].Spec.Type == corev1.ServiceTypeLoadBalancer && len(list.Items[i].Status.LoadBalancer.Ingress) == 0 {
				return false, nil
			}
		}
		return true, nil
	})
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i) }

func serviceName(i int) string { return fmt.Sprintf("web-%03d", i) }

func (c *cluster) deleteService(ctx context.Context) error {
	services := c.Client.CoreV1().Services(metav1.NamespaceDefault)
	if err := services.Delete(ctx, serviceName(0), metav1.DeleteOptions{}); err != nil {
		return fmt.Errorf("delete Service: %w", err)
	}
	return until(ctx, "the Service is gone", func(ctx context.Context) (bool, error) {
		_, err := services.Get(ctx, serviceName(0), metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return true, nil
		}
		return false, err
	})
}

func (c *cluster) rest(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(c.settings.rest):
		return nil
	}
}

// restart restarts the controller manager and waits until it has asked Octavia.
func (c *cluster) restart(ctx context.Context) error {
	if err := c.ccm.Stop(sandbox.StopGrace); err != nil {
		return err
	}
	c.Cloud.ResetCalls()
	if err := c.lead(ctx); err != nil {
		return err
	}
	return until(ctx, "the load balancers are read", func(context.Context) (bool, error) {
		return c.Cloud.Count("GET */lbaas/*") > 0, nil
	})
}

// awaitQuiet waits until the cloud has had no work for a while.
func (c *cluster) awaitQuiet(ctx context.Context, began time.Time) error {
	return until(ctx, "the cloud is quiet", func(context.Context) (bool, error) {
		return time.Since(began)-ended(c.Cloud.Calls(), began) >= c.settings.quiet, nil
	})
}

// page reads one of the controller's pages into a file.
func (c *cluster) page(ctx context.Context, path, file string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d%s", c.port, path), nil)
	if err != nil {
		return err
	}
	response, err := c.pages.Do(request)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("read %s: %s", path, response.Status)
	}
	out, err := os.Create(filepath.Join(c.settings.profiles, file))
	if err != nil {
		return err
	}
	_, err = out.ReadFrom(response.Body)
	return errors.Join(err, out.Close())
}
