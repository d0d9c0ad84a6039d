package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/report"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
)

// The demo's Service, in the namespace default.
const (
	serviceName = "web"
	portName    = "http"
	servicePort = 80
)

// serviceState is the observed state of the demo's Service.
type serviceState struct {
	// balancer is the load balancer's name, status its provisioning status.
	balancer, status string
	// addresses are those in the Service's status.
	addresses string
	// members are the addresses of the first pool's members, by node.
	members map[string]string
	// url is where the Service's address can be reached on this machine.
	url string
}

// serve creates the Service. An existing one belongs to the user, and is an error.
func (d *demo) serve(ctx context.Context) error {
	_, err := d.cluster.Client.CoreV1().Services(metav1.NamespaceDefault).Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: serviceName},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Name: portName, Port: servicePort}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create Service %s: %w", serviceName, err)
	}
	d.serving = true
	d.cluster.ProxyTraffic(ctx)
	return nil
}

// readService returns the state of the Service, empty if there is none.
func (d *demo) readService(ctx context.Context) (serviceState, error) {
	now := serviceState{members: map[string]string{}}
	if !d.serving {
		return now, nil
	}
	s, err := d.cluster.Client.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, serviceName, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return now, fmt.Errorf("read Service %s: %w", serviceName, err)
	}
	var addresses []string
	if err == nil {
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			addresses = append(addresses, ingress.IP)
		}
		now.addresses = strings.Join(addresses, " ")
	}
	for _, b := range d.cluster.Cloud.LoadBalancers() {
		if strings.HasSuffix(b.Name, "_"+metav1.NamespaceDefault+"_"+serviceName) {
			now.add(b, d.cluster)
		}
		if len(b.Listeners) > 0 && d.hasAddress(b, addresses) {
			if local := d.cluster.LocalAddress(b.Listeners[0].ID); local != "" {
				now.url = "http://" + local + "/"
			}
		}
	}
	return now, nil
}

// hasAddress reports whether one of the addresses is the VIP or the floating IP of a load balancer.
func (d *demo) hasAddress(b simulator.LoadBalancerState, addresses []string) bool {
	return slices.Contains(addresses, b.VIPAddress) || slices.ContainsFunc(d.cluster.Cloud.FloatingIPs(), func(ip simulator.FloatingIPState) bool {
		return ip.PortID == b.VIPPortID && slices.Contains(addresses, ip.Address)
	})
}

func (s *serviceState) add(b simulator.LoadBalancerState, world *sandbox.Cluster) {
	s.balancer, s.status = b.Name, b.ProvisioningStatus
	if len(b.Pools) > 0 {
		for _, m := range b.Pools[0].Members {
			s.members[world.NodeAt(m.Address)] = fmt.Sprintf("%s:%d", m.Address, m.Port)
		}
	}
}

// problem returns what is wrong, or "". The members must be the nodes.
func (s *serviceState) problem(o sandbox.Observation) string {
	var nodes []string
	for _, node := range o.Nodes {
		nodes = append(nodes, node.Name)
	}
	slices.Sort(nodes)
	switch members := slices.Sorted(maps.Keys(s.members)); {
	case s.addresses == "":
		return "Service " + serviceName + " has no address"
	case s.status != "ACTIVE":
		return "load balancer " + s.balancer + " is " + s.status
	case s.url == "":
		return "load balancer " + s.balancer + " does not accept connections yet"
	case !slices.Equal(members, nodes):
		return fmt.Sprintf("the members of load balancer %s are %v, not %v", s.balancer, members, nodes)
	}
	return ""
}

// serviceChanges returns the changes of the Service between two observations.
func serviceChanges(before, after serviceState) []change {
	var all []change
	say := func(what, old, now string) {
		switch {
		case old == now:
		case now == "":
			all = append(all, change{node: serviceName, gone: true, what: what + " removed", detail: old})
		default:
			all = append(all, change{node: serviceName, what: what, detail: now})
		}
	}
	say("load balancer", before.balancer, after.balancer)
	nodes := maps.Clone(before.members)
	maps.Copy(nodes, after.members)
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		say("member", withNode(before.members[node], node), withNode(after.members[node], node))
	}
	say("address", before.addresses, after.addresses)
	say("URL", before.url, after.url)
	return all
}

func withNode(address, node string) string {
	if address == "" {
		return ""
	}
	return address + " on " + node
}

// settleService waits until the load balancer serves all nodes, and has a page
// fetched through it.
func (d *demo) settleService(ctx context.Context, began time.Time) error {
	for {
		o, err := d.cluster.Observe(ctx)
		if err == nil {
			err = errors.Join(d.publishEndpoints(ctx, o), d.showServiceChanges(ctx, began))
		}
		problem := d.shownService.problem(o)
		if err == nil && problem == "" {
			break
		}
		d.screen.Status("waiting: " + problem)
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("the expected state was not reached: %s: %w", problem, ctx.Err()), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
	d.screen.Status("")
	return d.fetchPage(ctx)
}

// showServiceChanges prints the changes of the Service since the last call.
func (d *demo) showServiceChanges(ctx context.Context, began time.Time) error {
	now, err := d.readService(ctx)
	if err != nil {
		return err
	}
	d.screen.events(time.Since(began), serviceChanges(d.shownService, now))
	d.shownService = now
	return nil
}

// fetchPage fetches the page from the load balancer, like a user.
func (d *demo) fetchPage(ctx context.Context) error {
	url := d.shownService.url
	d.screen.Line("")
	d.screen.Note("# " + d.shownService.addresses + ":80 is forwarded to a local port")
	d.screen.Line("   " + d.screen.Paint(report.InkFaint, "$ curl "+url))
	var page string
	var err error
	for {
		if page, err = fetch(ctx, url); err == nil && page != "" {
			break
		}
		select { // the local port opens within a moment
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("fetch the page of Service %s: %w", serviceName, ctx.Err()), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
	d.screen.Line("     " + strings.TrimSpace(page))
	return nil
}

func fetch(ctx context.Context, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", fmt.Errorf("make request: %w", err)
	}
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return "", fmt.Errorf("send request: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	page, err := io.ReadAll(response.Body)
	return string(page), err
}

// stopService deletes the Service and waits until nothing of it is left in the
// cloud, while there is still a controller that removes it.
func (d *demo) stopService(ctx context.Context) error {
	return d.screen.Step("Service "+serviceName, func(say func(string)) (string, error) {
		say("deleting it with its load balancer")
		ctx, cancel := context.WithTimeout(ctx, sandbox.StopGrace)
		defer cancel()
		services := d.cluster.Client.CoreV1().Services(metav1.NamespaceDefault)
		if err := services.Delete(ctx, serviceName, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return "", fmt.Errorf("delete Service %s: %w", serviceName, err)
		}
		err := d.cluster.Client.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).Delete(ctx, serviceName, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return "", fmt.Errorf("delete the endpoints of Service %s: %w", serviceName, err)
		}
		for {
			_, err := services.Get(ctx, serviceName, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				break
			}
			select {
			case <-ctx.Done():
				return "", fmt.Errorf("wait for the deletion of Service %s: %w", serviceName, ctx.Err())
			case <-time.After(100 * time.Millisecond):
			}
		}
		now, err := d.readService(ctx)
		if err == nil && (now.balancer != "" || d.floatingIP() != "") {
			err = fmt.Errorf("the Service was deleted, but load balancer %q or floating IP %q remains", now.balancer, d.floatingIP())
		}
		return "deleted with its load balancer and floating IP", err
	})
}

// floatingIP is the address of a floating IP that was made for the Service; "" for none.
func (d *demo) floatingIP() string {
	for _, ip := range d.cluster.Cloud.FloatingIPs() {
		if strings.Contains(ip.Description, " "+metav1.NamespaceDefault+"/"+serviceName+" ") {
			return ip.Address
		}
	}
	return ""
}
