package rights

import (
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Feature is a part of a component that needs rights.
type Feature string

// The features.
const (
	Nodes          Feature = "nodes"
	Routes         Feature = "pod routes"
	LoadBalancers  Feature = "load balancers"
	PodMembers     Feature = "load balancers that send straight to pods"
	Metrics        Feature = "metrics"
	LeaderElection Feature = "leader election"
	Volumes        Feature = "volumes"
	Snapshots      Feature = "snapshots"
	Events         Feature = "events"
)

// OwnNamespace as a Right's namespace means the namespace of the account; kube-system for a User.
const OwnNamespace = "."

// Right is one rule that a component needs.
type Right struct {
	// Name identifies the right within its component. A role with only this right is named
	// "underlay:" and the name.
	Name string
	// Namespace is where the rule applies; "" means the whole cluster.
	Namespace string
	Rule      rbacv1.PolicyRule
	// Feature is the feature that needs the right.
	Feature Feature
	// Without is what does not work without the right, as a sentence.
	Without string
}

// Component is a program with an account of its own.
type Component string

// The components.
const (
	CloudControllerManager Component = "cloud-controller-manager"
	CinderCSI              Component = "cinder-csi-controller"
)

// Of returns the rights of a component.
func Of(c Component) []Right {
	if c == CinderCSI {
		return Driver()
	}
	return ControllerManager()
}

func rule(group string, resources []string, verbs ...string) rbacv1.PolicyRule {
	return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: resources, Verbs: verbs}
}

func named(name string, r rbacv1.PolicyRule) rbacv1.PolicyRule {
	r.ResourceNames = []string{name}
	return r
}

// The rights that the controller manager's code names in its messages.
var (
	// ClusterIdentity is the right to read the UID of kube-system.
	ClusterIdentity = Right{
		Name: "cluster-identity", Namespace: metav1.NamespaceSystem, Feature: LoadBalancers,
		Rule:    named(metav1.NamespaceSystem, rule("", []string{"namespaces"}, "get")),
		Without: "Load balancers are not marked with the cluster's identity, so underlay cleanup finds them by name only.",
	}
	// EndpointSlices is the right to see which pods are behind a Service.
	EndpointSlices = Right{
		Name: "pod-members", Feature: LoadBalancers,
		Rule:    rule("discovery.k8s.io", []string{"endpointslices"}, "list", "watch"),
		Without: "Services without NodePorts get no load balancer, and with the provider ovn, externalTrafficPolicy Local sends traffic to nodes without a pod.",
	}
	// GatedPods is the right to see which pods wait for their load balancers, and PodStatus the right to set their
	// readiness gate.
	GatedPods = Right{
		Name: "gated-pods", Feature: PodMembers, Rule: rule("", []string{"pods"}, "list", "watch"),
		Without: "Pods with the readiness gate loadbalancer.openstack.org/member stay unready; those without it do not need this.",
	}
	PodStatus = Right{
		Name: "pod-status", Feature: PodMembers, Rule: rule("", []string{"pods/status"}, "patch"), Without: GatedPods.Without,
	}
	// RouteLedger and NewRouteLedger are the rights to store the list of routes that belong to this
	// cluster.
	RouteLedger = Right{
		Name: "route-ledger", Namespace: metav1.NamespaceSystem, Feature: Routes,
		Rule:    named("underlay-routes", rule("", []string{"configmaps"}, "get", "update")),
		Without: "If a node and its server are both deleted while no controller is running, the node's route stays on the router.",
	}
	// NewRouteLedger is separate because a "create" cannot be restricted to a name.
	NewRouteLedger = Right{
		Name: "new-route-ledger", Namespace: metav1.NamespaceSystem, Feature: Routes,
		Rule: rule("", []string{"configmaps"}, "create"), Without: RouteLedger.Without,
	}
	// AccountTokens is the right to act as the accounts of the controllers. No role here has it:
	// only --use-service-account-credentials asks for it.
	AccountTokens = Right{
		Name: "account-tokens", Namespace: metav1.NamespaceSystem, Feature: Nodes,
		Rule: rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"serviceaccounts/token"}, Verbs: []string{"create"},
			ResourceNames: []string{"node-controller", "route-controller", "service-controller"},
		},
		Without: "The controllers use the account of the controller manager.",
	}
	// ServiceStatus is the right to publish the addresses of load balancers.
	ServiceStatus = Right{
		Name: "service-status", Feature: LoadBalancers,
		Rule:    rule("", []string{"services/status"}, "patch"),
		Without: "Services get no load balancer: neither its finalizer nor its address can be written.",
	}
)

// ControllerManager returns the rights of the controller manager, in the order of the manifests.
func ControllerManager() []Right {
	return []Right{
		{
			Name: "nodes", Feature: Nodes, Rule: rule("", []string{"nodes"}, "get", "list", "watch", "update", "patch", "delete"),
			Without: "New nodes stay tainted, and nodes whose server is deleted are not removed.",
		},
		{
			Name: "node-status", Feature: Nodes, Rule: rule("", []string{"nodes/status"}, "patch"),
			Without: "Nodes get no addresses, and no condition that shows whether their route exists.",
		},
		{
			Name: "services", Feature: LoadBalancers, Rule: rule("", []string{"services"}, "list", "watch"),
			Without: "Services of type LoadBalancer get no load balancer.",
		},
		ServiceStatus,
		EndpointSlices,
		GatedPods,
		PodStatus,
		ClusterIdentity,
		{
			Name: "events", Feature: Events, Rule: rule("", []string{"events"}, "create", "patch", "update"),
			Without: "Problems are not reported as events on Nodes and Services, only in the log.",
		},
		{
			Name: "token-reviews", Feature: Metrics, Rule: rule("authentication.k8s.io", []string{"tokenreviews"}, "create"),
			Without: "Nobody can read /metrics.",
		},
		{
			Name: "access-reviews", Feature: Metrics, Rule: rule("authorization.k8s.io", []string{"subjectaccessreviews"}, "create"),
			Without: "Nobody can read /metrics.",
		},
		{
			Name: "client-authority", Namespace: metav1.NamespaceSystem, Feature: Metrics,
			Rule:    named("extension-apiserver-authentication", rule("", []string{"configmaps"}, "get", "list", "watch")),
			Without: "/metrics accepts tokens but not client certificates.",
		},
		{
			Name: "leader-lease", Namespace: metav1.NamespaceSystem, Feature: LeaderElection,
			Rule:    named("cloud-controller-manager", rule("coordination.k8s.io", []string{"leases"}, "get", "update")),
			Without: "No replica can become the leader, so nothing is reconciled.",
		},
		{ // A "create" cannot be restricted to a name.
			Name: "new-leader-lease", Namespace: metav1.NamespaceSystem, Feature: LeaderElection,
			Rule:    rule("coordination.k8s.io", []string{"leases"}, "create"),
			Without: "In a new cluster no replica can become the leader, so nothing is reconciled.",
		},
		RouteLedger,
		NewRouteLedger,
	}
}
