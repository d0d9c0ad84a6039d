package verify

import (
	"context"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// listQuotas returns the ResourceQuotas of a namespace; none if they cannot be read.
func (r *run) listQuotas(ctx context.Context, namespace string) []v1.ResourceQuota {
	list, err := r.Kubernetes.CoreV1().ResourceQuotas(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil
	}
	return list.Items
}

// readAllowance returns as much as can be read. Only probes use the quotas of the run's own namespace; those of a shared
// one were read before the first probe.
func (r *run) readAllowance(ctx context.Context) allowance {
	a := allowance{quotas: r.quotasBefore}
	if !r.scope.shared() {
		a.quotas = r.listQuotas(ctx, r.scope.namespace)
		for i := range a.quotas {
			a.quotas[i].Status.Used = nil
		}
	}
	if list, err := r.Kubernetes.CoreV1().LimitRanges(r.scope.namespace).List(ctx, metav1.ListOptions{}); err == nil {
		a.ranges = list.Items
	}
	return a
}

// noteNetworkPolicies names the policies that select the probes. No probe can tell their drops from a fault.
func (r *run) noteNetworkPolicies(policies []networking.NetworkPolicy) (applies bool) {
	var names []string
	for i := range policies {
		selector, err := metav1.LabelSelectorAsSelector(&policies[i].Spec.PodSelector)
		selects := func(podRole role) bool { return selector.Matches(labels.Set(r.podMeta(podRole, "").Labels)) }
		if err == nil && (selects(roleServer) || selects(roleSender)) {
			names = append(names, policies[i].Name)
		}
	}
	if len(names) > 0 {
		r.addNote("NetworkPolicy %s applies to the probes, and may be what drops their packets. Before any other fix, run them in a namespace without it: --namespace NAME.", Names(names))
	}
	return len(names) > 0
}
