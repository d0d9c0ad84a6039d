package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"underlay/internal/testing/cloudtest"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
)

// patience bounds every wait.
const patience = 15 * time.Minute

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
}

func (w *cluster) say(what string) {
	fmt.Fprintf(os.Stderr, "%4ds  %s\n", int(time.Since(w.began).Seconds()), what)
}

// open starts a cluster with all its nodes routed.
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
	p, err := sandbox.OpenCloud(ctx, sandbox.Options{
		Dir: dir, Binaries: binaries, Controller: controller, Heartbeat: 20 * time.Second, NodeGrace: 2 * time.Minute,
		Cloud: simulator.Options{MaxRoutes: 500}, Subnets: []string{"10.42.0.0/16"}, ExternalSubnet: "198.18.0.0/16",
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

func (w *cluster) start(ctx context.Context) error {
	for _, resource := range []string{"floatingip", "security_group", "security_group_rule", "port"} {
		w.Cloud.SetQuota("", resource, -1)
	}
	if w.settings.others != (cloudtest.Crowd{}) {
		w.settings.others.Add(w.Cloud)
	}
	if err := w.configure(); err != nil {
		return err
	}
	w.Cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
	w.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: w.settings.create, Update: w.settings.update, Delete: 5 * time.Second})
	if err := w.StartCluster(ctx); err != nil {
		return err
	}
	if err := w.administrate(); err != nil {
		return err
	}
	if err := w.lead(ctx); err != nil {
		return err
	}
	w.say(fmt.Sprintf("%d nodes join", w.settings.nodes))
	for range w.settings.nodes {
		if err := w.add(ctx); err != nil {
			return err
		}
	}
	return w.settle(ctx)
}

// configure adds the settings to cloud.conf.
func (w *cluster) configure() error {
	text, err := os.ReadFile(w.CloudConfPath())
	if err != nil {
		return err
	}
	text = fmt.Appendf(text, "\n[LoadBalancer]\nmanage-security-groups=%t\ncreate-monitor=%t\n", w.settings.groups, w.settings.monitors)
	return os.WriteFile(w.CloudConfPath(), text, 0o600)
}

// administrate makes the client that may read the controller's pages.
func (w *cluster) administrate() error {
	config, err := kube.RESTConfig(w.Kubeconfig())
	if err != nil {
		return err
	}
	config.Insecure, config.CAFile, config.CAData = true, "", nil // its certificate is of its own making
	w.pages, err = rest.HTTPClientFor(config)
	return err
}

// lead starts the controller manager and waits until it leads.
func (w *cluster) lead(ctx context.Context) error {
	ports, err := kube.FreePorts(ctx, 1)
	if err != nil {
		return err
	}
	w.port = ports[0]
	w.ccm, err = w.StartController(ctx, sandbox.ControllerSpec{
		Name: fmt.Sprintf("ccm-%d", len(w.Controllers())+1), Args: []string{fmt.Sprintf("--secure-port=%d", w.port)},
	})
	if err != nil {
		return err
	}
	_, err = w.AwaitLeader(ctx, w.ccm, "")
	return err
}

func (w *cluster) add(ctx context.Context) error {
	w.joined++
	_, err := w.Join(ctx, fmt.Sprintf("node-%d", w.joined))
	return err
}

func (w *cluster) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return w.Settle(ctx, nil)
}

// until polls a condition twice a second.
func until(ctx context.Context, what string, good func(ctx context.Context) (bool, error)) error {
	if err := wait.PollUntilContextTimeout(ctx, 500*time.Millisecond, patience, true, good); err != nil {
		return fmt.Errorf("wait until %s: %w", what, err)
	}
	return nil
}

// serveAll makes all Services at once, and waits until all have an address.
func (w *cluster) serveAll(ctx context.Context) error {
	services := w.Client.CoreV1().Services(metav1.NamespaceDefault)
	for i := range w.settings.services {
		s := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("web-%03d", i)},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"}},
		}
		for p := range w.settings.ports {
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

func (w *cluster) rest(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(w.settings.rest):
		return nil
	}
}

func (w *cluster) join(ctx context.Context) error {
	if err := w.add(ctx); err != nil {
		return err
	}
	return w.members(ctx)
}

func (w *cluster) leave(ctx context.Context) error {
	w.left++
	if err := w.Leave(ctx, fmt.Sprintf("node-%d", w.left)); err != nil {
		return err
	}
	return w.members(ctx)
}

// members waits until all nodes are routed, and members of every pool.
func (w *cluster) members(ctx context.Context) error {
	if err := w.settle(ctx); err != nil {
		return err
	}
	w.say("the routes are right")
	return until(ctx, "every pool has the nodes", func(context.Context) (bool, error) {
		for _, b := range w.Cloud.LoadBalancers() {
			if !strings.HasPrefix(b.Name, "kube_service_") {
				continue
			}
			for _, pool := range b.Pools {
				if b.ProvisioningStatus != "ACTIVE" || len(pool.Members) != w.joined-w.left {
					return false, nil
				}
			}
		}
		return true, nil
	})
}

// restart restarts the controller manager and waits until it has asked Octavia.
func (w *cluster) restart(ctx context.Context) error {
	if err := w.ccm.Stop(sandbox.StopGrace); err != nil {
		return err
	}
	w.Cloud.ResetCalls()
	if err := w.lead(ctx); err != nil {
		return err
	}
	return until(ctx, "the load balancers are read", func(context.Context) (bool, error) {
		return w.Cloud.Count("GET */lbaas/*") > 0, nil
	})
}

// awaitQuiet waits until the cloud has had no work for a while.
func (w *cluster) awaitQuiet(ctx context.Context, began time.Time) error {
	return until(ctx, "the cloud is quiet", func(context.Context) (bool, error) {
		return time.Since(began)-ended(w.Cloud.Calls(), began) >= w.settings.quiet, nil
	})
}

// page reads one of the controller's pages into a file.
func (w *cluster) page(ctx context.Context, path, file string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d%s", w.port, path), nil)
	if err != nil {
		return err
	}
	response, err := w.pages.Do(request)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("read %s: %s", path, response.Status)
	}
	out, err := os.Create(filepath.Join(w.settings.profiles, file))
	if err != nil {
		return err
	}
	_, err = out.ReadFrom(response.Body)
	return errors.Join(err, out.Close())
}
