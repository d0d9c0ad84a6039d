package verify

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/verify/probe"
)

// The checks DNS and Keystone run unasked. A cluster may lack either on purpose, so they fail only where that is ruled
// out, and otherwise warn.

const (
	// knownService is in every cluster. The pod's search domains add the cluster's domain.
	knownService = "kubernetes.default.svc"
	// dnsLabel is on the Service and the pods of the cluster's DNS, whichever program that is.
	dnsLabel = "k8s-app=kube-dns"
)

// clusterDNS is what the API server says of the cluster's DNS.
type clusterDNS int

const (
	dnsUnknown clusterDNS = iota
	// dnsAbsent: there is no Service, or the Deployment is scaled to zero.
	dnsAbsent
	// dnsStarting: no pod of the Deployment is available.
	dnsStarting
	dnsPresent
)

// outward is what the pod on one node saw of names and of Keystone.
type outward struct {
	from *node
	probe.Outward
}

func (w outward) lacksService() bool  { return w.Service != "" }
func (w outward) lacksKeystone() bool { return w.Keystone.TCP != "" }

// triedKeystone is false if the pod has got no further than to a cluster DNS that does not work.
func (w outward) triedKeystone() bool { return !w.lacksService() || w.KeystoneName == "" }

// cutOffBeyondNode reports whether the pod fails to reach Keystone for a cause that no policy on its node can be: such a
// policy drops packets before the router, or refuses a lookup.
func (w outward) cutOffBeyondNode() bool {
	if w.KeystoneName != "" {
		return w.KeystoneName != probe.Refused
	}
	trace := w.Keystone.Trace
	beyondNode := trace.Hops[min(1, len(trace.Hops)):]
	routerRefuses := trace.NoRoute.IsValid() && len(trace.Hops) > 0 && trace.NoRoute != trace.Hops[0]
	return routerRefuses || slices.ContainsFunc(beyondNode, netip.Addr.IsValid)
}

// addOutward asks a sender for the checks that the run has.
func (o *Options) addOutward(task *probe.Task) {
	if o.DNS {
		task.Service = knownService
	}
	if o.Keystone != nil {
		task.Keystone = o.Keystone.Address
	}
}

// awaitDNS gives the DNS of a cluster that was just installed as much time to start as the probes have.
func (r *run) awaitDNS(ctx context.Context) {
	r.pollUntil(ctx, r.PodTimeout, func(ctx context.Context) bool {
		state := r.readDNS(ctx)
		if ctx.Err() == nil {
			r.observed.dns = state
		}
		if state == dnsStarting {
			r.setState(CheckDNS, Running, "waiting for the pods of the cluster's DNS")
		}
		return state != dnsStarting
	})
}

func (r *run) readDNS(ctx context.Context) clusterDNS {
	labelled := metav1.ListOptions{LabelSelector: dnsLabel}
	services, err := r.Kubernetes.CoreV1().Services(metav1.NamespaceSystem).List(ctx, labelled)
	if err != nil {
		return dnsUnknown
	}
	if len(services.Items) == 0 {
		return dnsAbsent
	}
	deployments, err := r.Kubernetes.AppsV1().Deployments(metav1.NamespaceSystem).List(ctx, labelled)
	if err != nil || len(deployments.Items) == 0 {
		return dnsPresent
	}
	wanted := func(d appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) > 0 }
	available := func(d appsv1.Deployment) bool { return d.Status.AvailableReplicas > 0 }
	switch {
	case !slices.ContainsFunc(deployments.Items, wanted):
		return dnsAbsent
	case !slices.ContainsFunc(deployments.Items, available):
		return dnsStarting
	}
	return dnsPresent
}

// setClearChecks ends those of the two checks whose result needs no facts.
func (r *run) setClearChecks() {
	for _, c := range r.observed.outwardChecks(&facts{options: r.Options}) {
		if c.State == Failed || c.State == Warning {
			c.State = Running
		}
		r.setCheck(c)
	}
}

// outwardChecks judges DNS and Keystone. It is pure.
func (o *observation) outwardChecks(f *facts) []Check {
	checks := []Check{o.dnsCheck(f)}
	if keystone := f.options.Keystone; keystone != nil {
		checks = append(checks, o.keystoneCheck(f, keystone))
	}
	return checks
}

const olderProbe = "the image of the probes is older than this check"

func (o *observation) dnsCheck(f *facts) Check {
	failed := len(lists.Filter(o.outward, outward.lacksService))
	detail := fmt.Sprintf("no Service is resolved on %d of %s", failed, step.Count(len(o.outward), "node"))
	switch {
	case len(o.outward) == 0:
		return Check{CheckDNS, Skipped, olderProbe}
	case failed == 0:
		return Check{CheckDNS, Passed, "pods resolve " + knownService}
	case o.dns == dnsAbsent && failed == len(o.outward):
		return Check{CheckDNS, Skipped, "the cluster runs no DNS"}
	case o.dns == dnsUnknown || f.underPolicy:
		return Check{CheckDNS, Warning, detail}
	}
	return Check{CheckDNS, Failed, detail}
}

func (o *observation) keystoneCheck(f *facts, keystone *Keystone) Check {
	tried := lists.Filter(o.outward, outward.triedKeystone)
	failed := lists.Filter(tried, outward.lacksKeystone)
	switch {
	case keystone.Address == "":
		return Check{CheckKeystone, Skipped, keystone.Unchecked}
	case len(o.outward) == 0:
		return Check{CheckKeystone, Skipped, olderProbe}
	case len(tried) == 0:
		return Check{CheckKeystone, Skipped, "its name needs the cluster's DNS"}
	case len(failed) == 0:
		return Check{CheckKeystone, Passed, "pods reach " + keystone.Address}
	}
	detail := fmt.Sprintf("no connection from %d of %s", len(failed), step.Count(len(tried), "node"))
	wholeCluster := f.options.Selector == "" && len(lists.Filter(failed, outward.cutOffBeyondNode)) == len(o.nodes)
	if keystone.Needed && wholeCluster {
		return Check{CheckKeystone, Failed, detail}
	}
	return Check{CheckKeystone, Warning, detail}
}
