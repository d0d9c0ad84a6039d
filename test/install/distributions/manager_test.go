//go:build linux

package distributions

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	cloudproviderapi "k8s.io/cloud-provider/api"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
)

// startManager runs the controller manager of a distribution.
func (te *testbed) startManager(ctx context.Context, d *distribution) (c *container, port int, err error) {
	which, err := d.find(controllerManager)
	if err != nil {
		return nil, 0, err
	}
	ports, err := kube.FreePorts(ctx, 2) // the usual ones may be somebody's on this machine
	if err != nil {
		return nil, 0, err
	}
	if d.Allow != "" {
		which.container.Args = append(slices.Clone(which.container.Args), "--allow-cluster-cidr="+d.Allow)
	}
	// Nodes whose servers are gone are looked for more often, so that the test takes less time.
	c, err = te.run(ctx, d, which, "", "--node-monitor-period=1s", fmt.Sprintf("--secure-port=%d", ports[0]), fmt.Sprintf("--cloud-check-bind-address=127.0.0.1:%d", ports[1]))
	return c, ports[0], err
}

// initialized waits for the node to be what Kubernetes lets pods on.
func (te *testbed) initialized(ctx context.Context, c *container, member *sandbox.Member) error {
	return until(ctx, "the node is initialized", c, func() (string, error) {
		node, err := te.Client.CoreV1().Nodes().Get(ctx, member.Name, metav1.GetOptions{})
		if err != nil {
			return "", err
		}
		tainted := slices.ContainsFunc(node.Spec.Taints, func(taint v1.Taint) bool { return taint.Key == cloudproviderapi.TaintExternalCloudProvider })
		region := ""
		if c.environment["OS_CCM_REGIONAL"] == "true" {
			region = te.facts["REGION"]
		}
		if tainted || node.Spec.ProviderID != "openstack://"+region+"/"+member.ServerID || node.Labels[v1.LabelTopologyZone] == "" {
			return fmt.Sprintf("taints %v, provider ID %q, labels %v", node.Spec.Taints, node.Spec.ProviderID, node.Labels), nil
		}
		return "", nil
	})
}

// routed looks at the router, the server's port and the node. With an overlay all of them stay as they are,
// from the first moment on. With --allow-cluster-cidr, the port has that range as soon as the node is initialized.
func (te *testbed) routed(ctx context.Context, d *distribution, c *container, member *sandbox.Member) error {
	if d.Router {
		return until(ctx, "the node is routed", c, func() (string, error) {
			seen, err := te.Observe(ctx)
			return strings.Join(seen.Problems(1), ", "), err
		})
	}
	node, err := te.Client.CoreV1().Nodes().Get(ctx, member.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	var problems []error
	for _, condition := range node.Status.Conditions {
		if condition.Type == v1.NodeNetworkUnavailable {
			problems = append(problems, fmt.Errorf("the node's network is the overlay's, and has the condition %s=%s %s", condition.Type, condition.Status, condition.Reason))
		}
	}
	if routes := te.Cloud.Router(te.RouterID).Routes; len(routes) > 0 {
		problems = append(problems, fmt.Errorf("the pods have an overlay, and the router has %v", routes))
	}
	var allowed []string
	for _, pair := range te.Cloud.Port(member.PortID).AllowedAddressPairs {
		allowed = append(allowed, pair.IPAddress)
	}
	if strings.Join(allowed, ",") != d.Allow {
		problems = append(problems, fmt.Errorf("the node's port allows %q, want %q", allowed, d.Allow))
	}
	return errors.Join(problems...)
}

// served makes a Service of type LoadBalancer, and waits for its address.
func (te *testbed) served(ctx context.Context, c *container, name string) error {
	services := te.Client.CoreV1().Services(metav1.NamespaceDefault)
	if _, err := services.Create(ctx, &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": name}, Ports: []v1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{}); err != nil {
		return err
	}
	return until(ctx, "the Service has an address", c, func() (string, error) {
		service, err := services.Get(ctx, name, metav1.GetOptions{})
		if err != nil || len(service.Status.LoadBalancer.Ingress) > 0 {
			return "", err
		}
		return "it has none", nil
	})
}

// emptied deletes the Service and the node's server, and waits until nothing is left, in the cluster or in the cloud.
func (te *testbed) emptied(ctx context.Context, c *container, service string, member *sandbox.Member) error {
	services, nodes := te.Client.CoreV1().Services(metav1.NamespaceDefault), te.Client.CoreV1().Nodes()
	if err := errors.Join(services.Delete(ctx, service, metav1.DeleteOptions{}), te.Leave(ctx, member.Name)); err != nil {
		return err
	}
	return until(ctx, "nothing is left", c, func() (string, error) {
		var left []string
		if _, err := services.Get(ctx, service, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			left = append(left, "the Service")
		}
		if _, err := nodes.Get(ctx, member.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			left = append(left, "the Node")
		}
		return strings.Join(append(left, te.leftInCloud()...), ", "), nil
	})
}

// forget lets a Service go whose load balancer could not be removed: the next distribution has nothing to do with it.
func (te *testbed) forget(ctx context.Context, service string) error {
	_, err := te.Client.CoreV1().Services(metav1.NamespaceDefault).Patch(ctx, service, types.MergePatchType, []byte(`{"metadata": {"finalizers": null}}`), metav1.PatchOptions{})
	for _, balancer := range te.Cloud.LoadBalancers() {
		te.Cloud.DeleteLoadBalancer(balancer.ID)
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// leftInCloud lists what only a controller can have made.
func (te *testbed) leftInCloud() []string {
	var left []string
	for _, balancer := range te.Cloud.LoadBalancers() {
		left = append(left, "load balancer "+balancer.Name)
	}
	for _, address := range te.Cloud.FloatingIPs() {
		left = append(left, "floating IP "+address.Address)
	}
	for _, group := range te.Cloud.SecurityGroups() {
		if strings.HasPrefix(group.Name, "lb-sg-") {
			left = append(left, "security group "+group.Name)
		}
	}
	for _, route := range te.Cloud.Router(te.RouterID).Routes {
		left = append(left, "route "+route.Destination)
	}
	for _, volume := range te.Cloud.Volumes() {
		left = append(left, "volume "+volume.Name)
	}
	return left
}

// alive asks as the kubelet's probes do, which do not verify the certificate.
func alive(ctx context.Context, port int) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d/healthz", port), nil)
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET /healthz: %s", response.Status)
	}
	return nil
}
