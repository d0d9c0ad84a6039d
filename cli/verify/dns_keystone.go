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
	"underlay/pkg/probe"
)

// The DNS and Keystone checks run by default. A cluster may deliberately have no DNS, or block access to Keystone. So
// these checks fail only if the failure cannot be deliberate, and otherwise give a warning.

const (
	// knownService is the name of a Service that every cluster has. The pod's search domains add the cluster's domain.
	knownService = "kubernetes.default.svc"
	// dnsLabel is on the Service and the pods of the cluster's DNS, whichever program that is.
	dnsLabel = "k8s-app=kube-dns"
)

// clusterDNS is the state of the cluster's DNS according to the API server.
type clusterDNS int

const (
	dnsUnknown clusterDNS = iota
	// dnsAbsent means that there is no DNS Service, or that its Deployment is scaled to zero.
	dnsAbsent
	// dnsStarting means that no pod of the DNS Deployment is available.
	dnsStarting
	dnsPresent
)

// lookupResult holds the results of the DNS and Keystone checks on one node.
type lookupResult struct {
	from *node
	probe.Outward
}

func (result lookupResult) serviceLookupFailed() bool { return result.Service != "" }
func (result lookupResult) keystoneFailed() bool      { return result.Keystone.TCP != "" }

// triedKeystone reports whether the result says anything about Keystone. If the pod could resolve neither a Service nor
// Keystone's name, the result shows only that the cluster's DNS does not work.
func (result lookupResult) triedKeystone() bool {
	return !result.serviceLookupFailed() || result.KeystoneName == ""
}

// cutOffBeyondNode reports whether the pod's failure to reach Keystone has a cause outside its node. That rules out a
// network policy, which would drop packets before they reach the router, or refuse the lookup.
func (result lookupResult) cutOffBeyondNode() bool {
	if result.KeystoneName != "" {
		return result.KeystoneName != probe.Refused
	}
	trace := result.Keystone.Trace
	beyondNode := trace.Hops[min(1, len(trace.Hops)):]
	routerRefuses := trace.NoRoute.IsValid() && len(trace.Hops) > 0 && trace.NoRoute != trace.Hops[0]
	return routerRefuses || slices.ContainsFunc(beyondNode, netip.Addr.IsValid)
}

// addDNSAndKeystone adds the DNS and Keystone checks to a sender's task, if they are enabled.
func (o *Options) addDNSAndKeystone(task *probe.Task) {
	if o.DNS {
		task.Service = knownService
	}
	if o.Keystone != nil {
		task.Keystone = o.Keystone.Address
	}
}

// awaitDNS waits up to PodTimeout for the cluster's DNS to become available, because it may still be starting in a new
// cluster.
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
	scaledUp := func(d appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) > 0 }
	available := func(d appsv1.Deployment) bool { return d.Status.AvailableReplicas > 0 }
	switch {
	case !slices.ContainsFunc(deployments.Items, scaledUp):
		return dnsAbsent
	case !slices.ContainsFunc(deployments.Items, available):
		return dnsStarting
	}
	return dnsPresent
}

// setPassedOrSkippedLookupChecks sets the final state of the DNS and Keystone checks if they have passed or are
// skipped. Otherwise they stay Running, because the choice between Failed and Warning depends on facts that the
// diagnosis reads later.
func (r *run) setPassedOrSkippedLookupChecks() {
	for _, c := range r.observed.dnsAndKeystoneChecks(&facts{options: r.Options}) {
		if c.State == Failed || c.State == Warning {
			c.State = Running
		}
		r.setCheck(c)
	}
}

// dnsAndKeystoneChecks returns the results of the DNS and Keystone checks. It has no side effects.
func (o *observation) dnsAndKeystoneChecks(f *facts) []Check {
	checks := []Check{o.dnsCheck(f)}
	if keystone := f.options.Keystone; keystone != nil {
		checks = append(checks, o.keystoneCheck(f, keystone))
	}
	return checks
}

func (o *observation) dnsCheck(f *facts) Check {
	failed := len(lists.Filter(o.lookups, lookupResult.serviceLookupFailed))
	detail := fmt.Sprintf("no Service is resolved on %d of %s", failed, step.Count(len(o.lookups), "node"))
	switch {
	case failed == 0:
		return Check{CheckDNS, Passed, "pods resolve " + knownService}
	case o.dns == dnsAbsent && failed == len(o.lookups):
		return Check{CheckDNS, Skipped, "the cluster runs no DNS"}
	case o.dns == dnsUnknown || f.hasNetworkPolicy:
		return Check{CheckDNS, Warning, detail}
	}
	return Check{CheckDNS, Failed, detail}
}

func (o *observation) keystoneCheck(f *facts, keystone *Keystone) Check {
	tried := lists.Filter(o.lookups, lookupResult.triedKeystone)
	failed := lists.Filter(tried, lookupResult.keystoneFailed)
	switch {
	case keystone.Address == "":
		return Check{CheckKeystone, Skipped, keystone.Unchecked}
	case len(tried) == 0:
		return Check{CheckKeystone, Skipped, "its name needs the cluster's DNS"}
	case len(failed) == 0:
		return Check{CheckKeystone, Passed, "pods reach " + keystone.Address}
	}
	detail := fmt.Sprintf("no connection from %d of %s", len(failed), step.Count(len(tried), "node"))
	wholeCluster := f.options.Selector == "" && len(lists.Filter(failed, lookupResult.cutOffBeyondNode)) == len(o.nodes)
	if keystone.Needed && wholeCluster {
		return Check{CheckKeystone, Failed, detail}
	}
	return Check{CheckKeystone, Warning, detail}
}
