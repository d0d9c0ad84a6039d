package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

const (
	serviceName = "probe"
	// servingTimeout is how long a load balancer may take to answer reliably after it got its address. Its members and
	// security groups may be set up later than the address.
	servingTimeout = time.Minute
	// addressAnnotation holds the IP address of a load balancer whose Service has a host name in its status.
	addressAnnotation = "loadbalancer.openstack.org/load-balancer-address"
)

// checkBalancer tests a load balancer by sending requests through it to the server pods. The requests come from the
// host that runs this command. Requests from a pod would prove nothing, because kube-proxy would deliver them without
// the load balancer.
func (r *run) checkBalancer(ctx context.Context) {
	r.setState(CheckBalancer, Running, "waiting for an address")
	address, err := r.createService(ctx)
	// Require several successes in a row, so that a single node that always fails is noticed.
	requests := max(6, 2*len(r.observed.nodes))
	if err == nil {
		r.setState(CheckBalancer, Running, "sending requests to %s", address)
		err = r.requestRepeatedly(ctx, address, requests)
	}
	switch {
	case ctx.Err() != nil:
	case address == "":
		r.observed.balancer.recordFailure(err, objectService)
		r.setState(CheckBalancer, Failed, "it has no address")
	case err != nil:
		r.observed.balancer = checkOutcome{failure: err.Error(), provisioned: true}
		r.setState(CheckBalancer, Failed, "%s does not answer every request", address)
	default:
		r.setState(CheckBalancer, Passed, "%s answered %d requests in a row", address, requests)
	}
}

// createService creates the Service and returns its address.
func (r *run) createService(ctx context.Context) (address string, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout+requestTimeout)
	defer cancel()
	services := r.Kubernetes.CoreV1().Services(r.scope.namespace)
	meta := r.objectMeta(r.scope.serviceName())
	meta.Annotations = labels.Merge(meta.Annotations, r.BalancerAnnotations)
	_, err = createWithRetry(ctx, services.Create, &v1.Service{
		ObjectMeta: meta,
		Spec: v1.ServiceSpec{
			Type:     v1.ServiceTypeLoadBalancer,
			Selector: r.scope.podLabels(roleServer),
			Ports:    []v1.ServicePort{{Port: 80, Protocol: v1.ProtocolTCP, TargetPort: intstr.FromInt32(serverPort)}},
		},
	})
	if err != nil {
		return "", fmt.Errorf("create the Service: %w", err)
	}
	var warning string
	if r.pollUntil(ctx, r.Timeout, func(ctx context.Context) bool {
		if service, err := services.Get(ctx, meta.Name, metav1.GetOptions{}); err == nil && len(service.Status.LoadBalancer.Ingress) > 0 {
			ingress := service.Status.LoadBalancer.Ingress[0]
			address = cmp.Or(ingress.IP, service.Annotations[addressAnnotation], ingress.Hostname)
		}
		if warning = cmp.Or(r.latestWarnings(ctx)[meta.Name], warning); warning != "" {
			r.setState(CheckBalancer, Running, "waiting for an address: %s", warning)
		}
		return address != ""
	}) {
		return address, nil
	}
	return "", fmt.Errorf("no address after %s: %s", r.Timeout, cmp.Or(warning, "the Service has no warning"))
}

func (r *run) requestRepeatedly(ctx context.Context, address string, times int) error {
	answered, sent := 0, 0
	var last error
	once := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		greeting, err := r.greet(ctx, net.JoinHostPort(address, "80"))
		if err == nil && greeting.Run != r.scope.id {
			return errors.New("the answer is not from a probe of this run")
		}
		return err
	}
	// Allow one more second for each request, because a large cluster needs many requests and may be far away.
	if r.pollUntil(ctx, min(r.Timeout, servingTimeout)+time.Duration(times)*time.Second, func(ctx context.Context) bool {
		for range times {
			sent++
			if err := once(ctx); err != nil {
				if last == nil || ctx.Err() == nil {
					last = err
				}
				return false
			}
			answered++
		}
		return true
	}) {
		return nil
	}
	return fmt.Errorf("%s answered %d of %d requests from this machine: %w", address, answered, sent, last)
}
