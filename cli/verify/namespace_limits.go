package verify

import (
	"context"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// listQuotas returns the ResourceQuotas of a namespace, or nil if they cannot be read.
func (r *run) listQuotas(ctx context.Context, namespace string) []v1.ResourceQuota {
	list, err := r.Kubernetes.CoreV1().ResourceQuotas(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil
	}
	return list.Items
}

// readNamespaceLimits returns the LimitRanges and ResourceQuotas of the namespace in which the probes run, and omits
// any that cannot be read. The usage in the quotas must not include the probes. If the run has created the namespace,
// nothing else uses it, so the usage is cleared. If the namespace already existed, the function returns the quotas as
// they were before the first probe started.
func (r *run) readNamespaceLimits(ctx context.Context) namespaceLimits {
	l := namespaceLimits{quotas: r.quotasBeforeRun}
	if !r.scope.shared() {
		l.quotas = r.listQuotas(ctx, r.scope.namespace)
		for i := range l.quotas {
			l.quotas[i].Status.Used = nil
		}
	}
	if list, err := r.Kubernetes.CoreV1().LimitRanges(r.scope.namespace).List(ctx, metav1.ListOptions{}); err == nil {
		l.limitRanges = list.Items
	}
	return l
}

// noteNetworkPolicies adds a note that names the NetworkPolicies that select the probes, and reports whether there are
// any. The note is needed because a probe cannot tell whether a policy or a fault has dropped its packets.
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
