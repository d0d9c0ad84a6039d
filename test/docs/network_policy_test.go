package docs_test

import (
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/test/internal/manual"
)

// TestNetworkPolicy_AllowsServicesOfItsPage: a reader applies the policy to the pods behind the page's Services.
func TestNetworkPolicy_AllowsServicesOfItsPage(t *testing.T) {
	const page = "docs/how-to/expose-a-service.md"
	policies, services := objectsOf[networking.NetworkPolicy](t, page, "NetworkPolicy"), objectsOf[v1.Service](t, page, "Service")
	checked := 0
	for _, policy := range policies {
		selector := labels.SelectorFromSet(policy.Spec.PodSelector.MatchLabels)
		for _, service := range services {
			if !selector.Matches(labels.Set(service.Spec.Selector)) {
				continue
			}
			for _, port := range service.Spec.Ports {
				checked++
				if !allowsAllClients(policy, port) {
					t.Errorf("NetworkPolicy %s blocks the targetPort %s of Service %s", policy.Name, &port.TargetPort, service.Name)
				}
			}
		}
	}
	if checked == 0 {
		t.Errorf("no NetworkPolicy of %s selects the pods of a Service", page)
	}
}

func allowsAllClients(policy networking.NetworkPolicy, port v1.ServicePort) bool {
	isTarget := func(allowed networking.NetworkPolicyPort) bool {
		return allowed.Port != nil && *allowed.Port == port.TargetPort
	}
	return slices.ContainsFunc(policy.Spec.Ingress, func(rule networking.NetworkPolicyIngressRule) bool {
		return len(rule.From) == 0 && slices.ContainsFunc(rule.Ports, isTarget)
	})
}

// objectsOf returns the manifests of one kind on a page.
func objectsOf[T any](t *testing.T, page, kind string) []T {
	t.Helper()
	var all []T
	for _, m := range manual.Manifests(t, root) {
		if m.GetKind() != kind || !strings.HasPrefix(m.Place, page) {
			continue
		}
		var object T
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(m.Object, &object); err != nil {
			t.Fatal(err)
		}
		all = append(all, object)
	}
	return all
}
