# What the controllers do in the whole cluster. internal/rights says for each rule which feature
# needs it. The names are Underlay's own: a distribution that rewrites its roles takes nothing
# away, and applying this changes nobody else's binding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: underlay:cloud-controller-manager
rules:
  # Nodes: labels, provider ID and taints of new ones; removal of those whose server is gone.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch, update, patch, delete]
  # Addresses, and the NetworkUnavailable condition.
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  # Finalizer, annotations that name the load balancer, and addresses.
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  # Pods, which are the members of load balancers where a Service has no NodePorts. With the provider ovn and
  # externalTrafficPolicy: Local, their nodes are the members.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # Pods with a readiness gate, which opens when load balancers have them as members.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  # Events about nodes live in the namespace "default", those about Services in their own.
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch, update]
  # Whoever reads /metrics on port 10258 is authenticated and authorised by the API server.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: underlay:cloud-controller-manager:kube-system:cloud-controller-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: underlay:cloud-controller-manager
subjects:
  - kind: ServiceAccount
    name: cloud-controller-manager
    namespace: kube-system
